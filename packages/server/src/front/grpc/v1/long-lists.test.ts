import { expect, test } from "vitest";
import { loadProto } from "../protos.ts";
import { withListLimit } from "./long-lists.ts";

const command = loadProto("sherd.proto").services.get("sherd.v1.Store")!["Command"]!;
const once = { session: Buffer.from("session"), number: "2", done_below: "1" };
const decoded = (count: number): { words: Buffer[]; once: unknown } =>
  withListLimit(command, 3).requestDeserialize(
    command.requestSerialize({ words: Array.from({ length: count }, () => Buffer.alloc(200)), once }),
  );

test("a list is decoded only up to the first element too many", () => {
  expect([3, 4, 1_000].map((count) => decoded(count).words.length)).toEqual([3, 4, 4]);
  expect(decoded(3).once).toEqual(once);
});
