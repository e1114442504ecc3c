import { expect, test } from "vitest";
import { ExecutionLoad, OVERLOADED_MS } from "./execution-load.ts";

test("a node is overloaded after three full seconds in a row, and stays so for minutes", () => {
  const load = new ExecutionLoad();
  let nowMs = 0;
  load.tick(nowMs);
  const after = (executingMs: number, elapsedMs = 1_000): boolean => {
    load.add(executingMs);
    nowMs += elapsedMs;
    load.tick(nowMs);
    return load.isOverloaded;
  };
  expect([900, 900, 700, 900, 900].map((ms) => after(ms))).not.toContain(true);
  expect(after(900)).toBe(true);
  expect(after(0, OVERLOADED_MS - 1_000)).toBe(true);
  expect(after(0)).toBe(false);
});
