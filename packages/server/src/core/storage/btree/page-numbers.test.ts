import { expect, test } from "vitest";
import { PageCounter } from "./page-numbers.ts";

const MAX = 2 ** 32 - 1;
const FIRST = 2 ** 28;

function take(next: number, hasWrapped: boolean, count: number, isUsed: (number: number) => boolean) {
  const counter = new PageCounter(next, hasWrapped, Uint8Array.of(1));
  const lookups: number[] = [];
  const first = counter.take(count, { isFree: (number) => lookups.push(number) > 0 && !isUsed(number) });
  return { first, lookups: lookups.length, hasWrapped: counter.hasWrapped };
}

test("nothing is looked up before the first wrap", () => {
  expect(take(MAX - 3, false, 3, () => true)).toEqual({ first: MAX - 3, lookups: 0, hasWrapped: false });
});

test("a run of numbers wraps as a whole, and avoids reserved numbers and those of shared ids", () => {
  expect(take(MAX - 2, false, 3, () => false)).toEqual({ first: FIRST, lookups: 3, hasWrapped: true });
});

test("all numbers of a run are free", () => {
  expect(take(FIRST, true, 3, (number) => number === FIRST + 2).first).toBe(FIRST + 3);
});

test("a few lookups get past billions of consecutive pages", () => {
  const { first, lookups } = take(MAX, false, 1, (number) => number < 3.9e9);
  expect(first).toBeGreaterThanOrEqual(3.9e9);
  expect(lookups).toBeLessThan(30);
});

test("the search is bounded", () => {
  expect(take(MAX, false, 1, () => true)).toMatchObject({ first: undefined, lookups: 1_024 });
});
