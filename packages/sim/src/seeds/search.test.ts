import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { goalOfRegression } from "../regressions/runs.ts";
import type { RunResult } from "../run.ts";
import { Coverage, Violation } from "../world/index.ts";
import { releasedSeedOf } from "./cache.ts";
import { type Goal, measureHitRate, SeedCache, search } from "./index.ts";

const coverage = new Coverage();
coverage.count("the case");
const REACHED = { coverage };
const PASSED = { hash: "", violation: undefined, virtualMs: 0, operations: 0, undecided: 0 };
const MISSED = { ...PASSED, coverage: new Coverage(), faults: [], pauses: [], lastEvents: [], history: [] };

/** A regression run whose seeds have the given results. All other seeds pass without reaching the case. */
const goalWith = (results: Record<number, Partial<RunResult>>): Goal => ({
  ...goalOfRegression({ name: "goal", what: "", run: { profile: "default" }, reaches: ["the case"] }),
  run: (seed) => ({ ...MISSED, seed, ...results[Number(seed)] }),
});

test("a search begins at the cached seed, and goes on if that seed has drifted", () => {
  const goal = goalWith({ 2: REACHED, 5: REACHED, 9: REACHED });
  expect(search(goal).result.seed).toBe(2n);
  expect(search(goal, 5).result.seed).toBe(5n);
  expect(search(goal, 6)).toMatchObject({ result: { seed: 9n }, failure: undefined });
});

test("runs that pass without reaching the case are a failure", () => {
  expect(search(goalWith({})).failure).toBe('not found by the seeds 1 to 40: "the case" was not reached');
});

test("no later seed hides a violation or an undecided history", () => {
  const violation = new Violation("linearizability", "key k");
  expect(search(goalWith({ 2: { violation }, 3: REACHED })).failure).toMatch(/^seed 2: linearizability/);
  expect(search(goalWith({ 2: { ...REACHED, undecided: 1 }, 3: REACHED })).failure).toMatch(/^seed 2: a history/);
});

test("a cache prefers its own seeds to the release's, and drops unknown names", () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-seeds-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "seeds.json");
  const cache = new SeedCache(path, ["torn-batch", "removed"]);
  cache.save("torn-batch", 7_777);
  cache.save("removed", 4);
  new SeedCache(path, ["torn-batch", "flushdb-all", "added"]).save("added", 3);
  const expected = { added: 3, "flushdb-all": releasedSeedOf("flushdb-all"), "torn-batch": 7_777 };
  expect(JSON.parse(readFileSync(path, "utf8"))).toEqual(expected);
});

test("a hit rate counts every seed of its range, and ends at a failing one", () => {
  const goal = goalWith({ 1: REACHED, 2: REACHED, 6: REACHED, 7: { undecided: 1 }, 8: REACHED });
  const misses = new Map([['"the case" was not reached', 3]]);
  expect(measureHitRate(goal, 2n, 5)).toEqual({ hits: [2n, 6n], misses, failure: undefined });
  expect(measureHitRate(goal, 6n, 3).failure).toMatch(/^seed 7: a history/);
});
