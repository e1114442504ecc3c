import { expect, test } from "vitest";
import type { Source } from "../reading/source.ts";
import { streamType } from "./stream.ts";

test("a stream is read incrementally if XINFO STREAM FULL says nothing about its groups, as in Kvrocks", async () => {
  const info = ["last-generated-id", "1-1", "entries", [["1-1", [Buffer.from("f"), Buffer.from("v")]]]];
  const read = (reply: unknown) => {
    const source = { readAtomically: async () => [{ exists: true, replies: [reply] }] };
    return streamType.readWhole(source as unknown as Source, Buffer.from("s"));
  };
  expect(await read([...info, "groups", []])).toMatchObject({ status: "read" });
  expect(await read(info)).toEqual({ status: "too-large" });
});
