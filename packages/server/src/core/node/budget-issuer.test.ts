import { expect, test } from "vitest";
import { LEVEL_NEWEST } from "../base/index.ts";
import { ADMISSION_LIMITS } from "../execution/admission/index.ts";
import { BudgetIssuer } from "./budget-issuer.ts";

/** Returns the budget of the only node, whose commits take no time. */
function budgetOf(writeMs: number, hasRecentMisses: boolean): number | undefined {
  let budget: number | undefined;
  const applyRate = { tick: () => true, commandsPerMs: 1 / writeMs, commitMs: 0, writers: 1 };
  const issuer = new BudgetIssuer({
    map: { current: { shards: [{ group: 1 }], nodes: new Map() } },
    replicas: new Map([[1, { group: 1, leads: true, unappliedBytes: 0, hasRecentMisses, requests: { applyRate } }]]),
    admission: { limits: ADMISSION_LIMITS },
    writeBudgets: { keepOnly: () => {}, of: () => ({ limit: (writesMax: number) => (budget = writesMax) }) },
    upgrade: { levels: { inForce: LEVEL_NEWEST } },
  } as never);
  issuer.tick(0);
  return budget;
}

test.each([
  ["cheap writes get 10 ms", 0.125, false, 80],
  ["writes that wait for the disk get 50 ms", 0.125, true, 400],
  ["slow writes still fill an entry", 1, false, 32],
  ["very slow writes get only 50 ms", 2.5, false, 20],
  ["the slowest writes get the smallest budget", 100, false, ADMISSION_LIMITS.budgetWritesMin],
])("%s", (_, writeMs, hasRecentMisses, expected) => {
  expect(budgetOf(writeMs, hasRecentMisses)).toBe(expected);
});
