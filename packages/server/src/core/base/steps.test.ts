import { expect, test } from "vitest";
import { runToEnd, SeededRandom, sortedInSteps } from "./index.ts";

test.each([0, 1, 256, 257, 5_000])("a sort of %i items in steps is stable, and pauses if they are many", (length) => {
  const random = new SeededRandom(length);
  const items = Array.from({ length }, (_, at) => ({ at, value: random.below(50) }));
  const compare = (one: { value: number }, other: { value: number }): number => one.value - other.value;
  expect(JSON.stringify(runToEnd(sortedInSteps(items, compare)))).toBe(JSON.stringify(items.toSorted(compare)));
  expect([...sortedInSteps(items, compare)].length).toBeGreaterThanOrEqual(Math.floor(length / 512));
});
