import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { goalOfRegression } from "../regressions/runs.ts";
import type { RunResult } from "../run.ts";
import { Coverage, Violation } from "../world/index.ts";
import { readSeeds, writeSeeds } from "./cache.ts";
import { type Goal, search, updateSeeds } from "./index.ts";

const coverage = new Coverage();
coverage.count("the case");
const REACHED = { coverage };
const PASSED = { hash: "", violation: undefined, virtualMs: 0, operations: 0, undecided: 0 };
const MISSED = { ...PASSED, coverage: new Coverage(), faults: [], lastEvents: [], history: [] };

/** A regression run whose seeds have the given results. All other seeds pass without reaching the case. */
const goalWith = (results: Record<number, Partial<RunResult>>, name = "goal"): Goal => ({
  ...goalOfRegression({ name, what: "", run: { profile: "default" }, reaches: ["the case"] }),
  run: (seed) => ({ ...MISSED, seed, ...results[Number(seed)] }),
});

test("a search begins at the cached seed, and goes on if that seed has drifted", () => {
  const goal = goalWith({ 2: REACHED, 5: REACHED, 9: REACHED });
  expect(search(goal, new Map()).result.seed).toBe(2n);
  expect(search(goal, new Map([["goal", 5]])).result.seed).toBe(5n);
  expect(search(goal, new Map([["goal", 6]]))).toMatchObject({ result: { seed: 9n }, failure: undefined });
});

test("runs that pass without reaching the case are a failure", () => {
  expect(search(goalWith({})).failure).toBe('not found by the seeds 1 to 40: "the case" was not reached');
});

test("no later seed hides a violation or an undecided history", () => {
  const violation = new Violation("linearizability", "key k");
  expect(search(goalWith({ 2: { violation }, 3: REACHED })).failure).toMatch(/^seed 2: linearizability/);
  expect(search(goalWith({ 2: { ...REACHED, undecided: 1 }, 3: REACHED })).failure).toMatch(/^seed 2: a history/);
});

test("an update saves the found seeds, keeps a failing one, and drops unknown names", () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-seeds-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "seeds.json");
  writeSeeds(Object.entries({ drifted: 2, failing: 3, removed: 4, other: 5 }), path);
  const chosen = [goalWith({ 3: { undecided: 1 }, 4: REACHED }, "failing"), goalWith({ 7: REACHED }, "drifted")];
  expect(updateSeeds([...chosen, goalWith({}, "other")], chosen, () => {}, path)).toBe(false);
  expect(Object.fromEntries(readSeeds(path))).toEqual({ drifted: 7, failing: 3, other: 5 });
});
