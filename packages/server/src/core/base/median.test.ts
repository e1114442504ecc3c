import { expect, test } from "vitest";
import { median } from "./median.ts";

test("the median sorts numerically, and is the mean of two middle values", () => {
  expect(median([100, 9, 20])).toBe(20);
  expect(median([100, 9, 20, 3])).toBe(14.5);
  expect(median([])).toBe(0);
});
