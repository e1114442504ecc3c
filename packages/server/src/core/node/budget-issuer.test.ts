import { expect, test } from "vitest";
import { ADMISSION_LIMITS, BUDGET_TICKS } from "../execution/admission/index.ts";
import { BudgetIssuer } from "./budget-issuer.ts";

/** The only node of a cluster. Its shard always has entries to apply, and its commits take no time. */
class Leader {
  readonly budgets: number[] = [];
  readonly #issuer: BudgetIssuer;
  #hasApplied = false;

  constructor(writeMs: number, hasRecentMisses: boolean) {
    const applyRate = { tick: () => this.#hasApplied, commandsPerMs: 1 / writeMs, commitMs: 0, writers: 1 };
    this.#issuer = new BudgetIssuer({
      map: { current: { shards: [{ group: 1 }], nodes: new Map() } },
      replicas: new Map([[1, { group: 1, leads: true, unappliedBytes: 1, hasRecentMisses, requests: { applyRate } }]]),
      admission: { limits: ADMISSION_LIMITS },
      writeBudgets: { keepOnly: () => {}, of: () => ({ limit: (writesMax: number) => this.budgets.push(writesMax) }) },
    } as never);
  }

  tick(hasApplied: boolean): void {
    this.#hasApplied = hasApplied;
    this.#issuer.tick(0);
  }
}

test.each([
  ["cheap writes get 10 ms", 0.125, false, 80],
  ["writes that wait for the disk get 50 ms", 0.125, true, 400],
  ["slow writes still fill an entry", 1, false, 32],
  ["very slow writes get only 50 ms", 2.5, false, 20],
  ["the slowest writes get the smallest budget", 100, false, ADMISSION_LIMITS.budgetWritesMin],
])("%s", (_, writeMs, hasRecentMisses, expected) => {
  const leader = new Leader(writeMs, hasRecentMisses);
  leader.tick(true);
  expect(leader.budgets).toEqual([expected]);
});

test("the first write after a long command renews the budget, but the wait for it does not", () => {
  const leader = new Leader(1, false);
  leader.tick(true);
  for (let left = BUDGET_TICKS / 2; left > 0; left -= 1) leader.tick(false);
  expect(leader.budgets).toHaveLength(1);
  leader.tick(true);
  expect(leader.budgets).toHaveLength(2);
});
