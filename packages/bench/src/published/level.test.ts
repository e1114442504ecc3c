import { expect, test } from "vitest";
import { untilLevel } from "./level.ts";

test.each([
  ["ends when the rate is level", [10, 50, 100, 100, 100, 101, 100, 100], 6, true],
  ["is not ended by one slow sample", [50, 60, 10, 80, 80, 80, 80, 80], 7, true],
  ["reports a rate that still rises at the limit", [1, 2, 3, 4, 5, 6, 7, 8, 9], 8, false],
])("a warm-up %s", async (_name, rates, taken, isLevel) => {
  const left = [...rates];
  expect(await untilLevel(async () => left.shift()!, 2, 8)).toEqual({ rates: rates.slice(0, taken), isLevel });
});
