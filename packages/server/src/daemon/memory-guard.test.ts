import { expect, test } from "vitest";
import { MemoryGuard } from "./memory-guard.ts";

/** Returns the peak RSS and the number of collections, for a load that leaves this much garbage between two checks. */
function run(liveMib: number, garbageMib: number): { peakMib: number; reclaims: number } {
  const result = { peakMib: 0, reclaims: 0 };
  let residentMib = liveMib;
  const reclaim = (): void => {
    residentMib = liveMib;
    result.reclaims += 1;
  };
  const guard = new MemoryGuard(384 << 20, { reclaim }, () => residentMib * 2 ** 20);
  for (let ms = 0; ms < 1_000; ms += 5) {
    residentMib += garbageMib;
    result.peakMib = Math.max(result.peakMib, residentMib);
    guard.check(ms);
  }
  return result;
}

test.for([1, 30, 90])("garbage of %i MiB per iteration is freed before it exceeds the budget", (garbageMib) => {
  expect(run(250, garbageMib).peakMib).toBeLessThanOrEqual(384);
});

test("memory that is in use causes ever fewer collections", () => {
  expect(run(380, 0).reclaims).toBe(2);
  expect(run(100, 1).reclaims).toBe(0);
});

test.for([
  [500, 10],
  [3_500, 200],
] as const)("with %i MiB of a budget of 4 GiB in use, RSS is read %i times a second", ([residentMib, expected]) => {
  let reads = 0;
  const residentBytes = (): number => {
    reads += 1;
    return residentMib * 2 ** 20;
  };
  const guard = new MemoryGuard(2 ** 32, { reclaim: () => {} }, residentBytes);
  reads = 0;
  for (let ms = 0; ms < 1_000; ms += 5) guard.check(ms);
  expect(reads).toBe(expected);
});
