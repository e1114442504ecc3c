import { expect, test } from "vitest";
import type { Operation } from "./history.ts";
import { checkFaultFreeLiveness } from "./quiescence.ts";
import { never, set } from "./testing/operations.ts";

const check =
  (...operations: readonly Operation[]): (() => void) =>
  (): void =>
    checkFaultFreeLiveness(operations, 4_000);

test("every command gets a prompt, definite outcome once the cluster has started", () => {
  expect(check(set(100, 4_900, "a"), set(6_000, 7_000, "b"), set(6_000, 6_010, "c", "refused"))).not.toThrow();
  expect(check(set(6_000, never, "a", "unknown"))).toThrow("its outcome is unknown");
  expect(check(set(6_000, 7_600, "a"))).toThrow("it took 1600 ms");
  expect(check(set(100, 5_600, "a"))).toThrow("it took 5500 ms");
});

test("a slow bootstrap is no excuse for late replies", () => {
  expect(() => checkFaultFreeLiveness([set(100, 9_000, "a")], 9_000)).toThrow("the bootstrap took 9000 ms");
});
