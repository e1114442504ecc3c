import { expect, test } from "vitest";
import type { Source } from "../reading/source.ts";
import { type Command, textOf } from "../store/replies.ts";
import type { ChunkedValue } from "../values/value.ts";
import { hashType } from "./hash.ts";

test("the field TTLs of a hash in the listpack encoding are read", async () => {
  const [field, value] = [Buffer.from("f"), Buffer.from("v")];
  const replies: Record<string, unknown> = {
    OBJECT: "listpack",
    HKEYS: [field],
    HGETALL: [field, value],
    HPEXPIRETIME: [5],
  };
  const readAtomically = async (_keys: unknown, reads: () => readonly Command[]) => [
    { exists: true, replies: reads().map(([name]) => replies[textOf(name)]) },
  ];
  const read = await hashType.readWhole(
    { hasFieldExpiry: true, readAtomically } as unknown as Source,
    Buffer.from("k"),
  );
  expect(Array.from((read as { value: ChunkedValue }).value.items(), (item) => item.map(textOf))).toEqual([
    ["f", "v", "5"],
  ]);
});
