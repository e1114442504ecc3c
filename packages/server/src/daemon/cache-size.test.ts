import { expect, test } from "vitest";
import { cacheMibFor } from "./cache-size.ts";

const GIB = 1024 ** 3;

test("nodes share a quarter of the host's memory, within the cache's limits", () => {
  expect(cacheMibFor(1, 8 * GIB)).toBe(2_048);
  expect(cacheMibFor(3, 24 * GIB)).toBe(2_048);
  expect(cacheMibFor(3, GIB / 2)).toBe(64);
  expect(cacheMibFor(1, 1_024 * GIB)).toBe(12_288);
  expect(cacheMibFor(1)).toBeGreaterThanOrEqual(64);
});
