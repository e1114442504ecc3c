import { expect, test } from "vitest";
import { defaultMemoryMib } from "./default-budget.ts";

const GIB = 1024 ** 3;
const host = (gib: number) => ({ bytes: gib * GIB, isLimit: false });

test("the nodes of a host share half of its memory, or three quarters of a container's limit", () => {
  expect(defaultMemoryMib(1, undefined, host(8))).toBe(4_096);
  expect(defaultMemoryMib(3, undefined, host(24))).toBe(4_096);
  expect(defaultMemoryMib(1, undefined, { bytes: GIB, isLimit: true })).toBe(768);
  expect(defaultMemoryMib(3, undefined, host(0.5))).toBe(384);
  expect(defaultMemoryMib(1, undefined)).toBeGreaterThanOrEqual(384);
});

test("the default budget grows to hold a row cache that was asked for", () => {
  expect(defaultMemoryMib(1, 64, host(8))).toBe(4_096);
  expect(defaultMemoryMib(1, 4_096, host(8))).toBe(7_552);
});
