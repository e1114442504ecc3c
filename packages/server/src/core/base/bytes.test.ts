import fc from "fast-check";
import { expect, test } from "vitest";
import { ByteReader, ByteWriter, ShortInput } from "./index.ts";

test("safe integers round-trip as u64", () => {
  fc.assert(
    fc.property(fc.nat({ max: Number.MAX_SAFE_INTEGER }), (value) => {
      const out = new ByteWriter(8);
      out.u64(value);
      expect(new ByteReader(out.view()).u64()).toBe(value);
    }),
  );
});

test("a u64 that is not a safe integer throws ShortInput, not InvariantViolation", () => {
  expect(() => new ByteReader(new Uint8Array(8).fill(0xff)).u64()).toThrow(ShortInput);
  expect(() => new ByteReader(new Uint8Array(7)).u64()).toThrow(ShortInput);
});
