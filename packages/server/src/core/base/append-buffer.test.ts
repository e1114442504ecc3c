import fc from "fast-check";
import { expect, test } from "vitest";
import { appended } from "./append-buffer.ts";
import { concatBytes } from "./bytes.ts";
import { canRetainWithoutCopy, markImmutable } from "./immutable-buffers.ts";

test("a large value grows in place without changing views of the shorter value", () => {
  const first = appended(new Uint8Array(100_000).fill(1), Uint8Array.of(2));
  const second = appended(first, Uint8Array.of(3, 4));
  expect(second.buffer).toBe(first.buffer);
  expect([first.length, second.length, ...second.subarray(-4)]).toEqual([100_001, 100_003, 1, 2, 3, 4]);
  // The spare capacity after the first value is already in use.
  const other = appended(first, Uint8Array.of(5));
  expect(other.buffer).not.toBe(first.buffer);
  expect([second[100_001], other[100_001]]).toEqual([3, 5]);
  expect([first, second, other].every(canRetainWithoutCopy)).toBe(true);
  expect(canRetainWithoutCopy(second.subarray(1))).toBe(false);
});

test("a value that fills most of its entry is retained without a copy", () => {
  const entry = new Uint8Array(100_000);
  const [large, small] = [entry.subarray(60, 99_000), entry.subarray(60, 50_000)];
  expect(canRetainWithoutCopy(large)).toBe(false);
  markImmutable(entry);
  expect([large, small].map(canRetainWithoutCopy)).toEqual([true, false]);
  // The entry's buffer has no spare capacity.
  expect(appended(large, Uint8Array.of(1)).buffer).not.toBe(entry.buffer);
});

test("property: appending in place, in any order, gives the same values as copying", () => {
  const step = fc.record({ of: fc.nat(), part: fc.uint8Array({ maxLength: 8 }), large: fc.boolean() });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const values: Uint8Array[] = [new Uint8Array(65_530)];
      const copies: Uint8Array[] = [new Uint8Array(65_530)];
      for (const { of, part, large } of steps) {
        const at = of % values.length;
        const behind = large ? concatBytes([part, new Uint8Array(20_000)]) : part;
        values.push(appended(values[at] as Uint8Array, behind));
        copies.push(concatBytes([copies[at] as Uint8Array, behind]));
      }
      for (const [at, value] of values.entries()) expect(Buffer.compare(value, copies[at] as Uint8Array)).toBe(0);
    }),
    { numRuns: 200 },
  );
});
