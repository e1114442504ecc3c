import fc from "fast-check";
import { expect, test } from "vitest";
import { fit, fitNarrow, NARROW_BITS_MAX, readField, readNarrow, writeField, writeNarrow } from "./bitfield-value.ts";

test("property: the fast path for narrow fields agrees with the bigint path", () => {
  const one = fc.record({
    bytes: fc.uint8Array({ minLength: 8, maxLength: 8 }),
    offset: fc.nat(8 * 8 - NARROW_BITS_MAX),
    type: fc.record({ signed: fc.boolean(), bits: fc.integer({ min: 1, max: NARROW_BITS_MAX }) }),
    by: fc.oneof(fc.integer({ min: -(10 ** 15) + 1, max: 10 ** 15 - 1 }), fc.integer({ min: -300, max: 300 })),
    overflow: fc.constantFrom("wrap", "sat", "fail"),
  });
  fc.assert(
    fc.property(one, ({ bytes, offset, type, by, overflow }) => {
      const before = readNarrow(bytes, offset, type);
      expect(BigInt(before)).toBe(readField(bytes, offset, type));
      const after = fitNarrow(before + by, type, overflow);
      expect(after === undefined ? undefined : BigInt(after)).toBe(fit(BigInt(before + by), type, overflow));
      if (after === undefined) return;
      const other = bytes.slice();
      writeNarrow(bytes, offset, type.bits, after);
      writeField(other, offset, type.bits, BigInt(after));
      expect(bytes).toEqual(other);
    }),
    { numRuns: 1_000 },
  );
});
