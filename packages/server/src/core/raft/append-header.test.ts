import { expect, test } from "vitest";
import { ByteWriter, replicaId } from "../base/index.ts";
import { previousTermOf } from "./append-header.ts";
import { writeVarint } from "./varint.ts";

test.each([0, 1, 128, 2 ** 40 + 1])("an append follows term %d", (previous) => {
  const out = new ByteWriter(64);
  for (const [at, value] of [3, 300, 40, previous + 1, previous, 77].entries()) {
    // Protobuf omits a field that is 0.
    if (value === 0) continue;
    out.u8((at + 1) << 3);
    writeVarint(out, value);
  }
  expect(previousTermOf({ to: replicaId(300), type: 3, bytes: out.view() })).toBe(previous);
});
