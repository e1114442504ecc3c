import { expect, test } from "vitest";
import { TICK_MS } from "../../base/index.ts";
import { APPLY_LAG_MS, ApplyLag } from "./apply-lag.ts";

/** A replica with entries of 1,000 bytes. Each call of `run` returns the estimates of its ticks. */
function replica(length: number) {
  const lag = new ApplyLag();
  const entries = { length, bytes: 1_000 * length, appliedBytes: 0 };
  let nowMs = 0;
  const run = (ticks: number, appliedPerTick: number, addedPerTick = 0): number[] =>
    Array.from({ length: ticks }, () => {
      const applied = Math.min(appliedPerTick, entries.length);
      entries.length += addedPerTick - applied;
      entries.bytes = 1_000 * entries.length;
      entries.appliedBytes += 1_000 * applied;
      nowMs += TICK_MS;
      lag.tick(entries, nowMs);
      return lag.ms;
    });
  return run;
}

test("the estimate is the time that the entries need at the measured rate, and it ends at a lower value than it begins", () => {
  const estimates = replica(200)(200, 1);
  expect(estimates.slice(0, 4)).toEqual([0, 0, 0, 0]);
  expect(estimates[99]).toBeCloseTo(100 * TICK_MS, -1);
  const least = Math.min(...estimates.filter((ms) => ms > 0));
  expect(least).toBeGreaterThan(APPLY_LAG_MS.end);
  expect(least).toBeLessThanOrEqual(APPLY_LAG_MS.end + 2 * TICK_MS);
});

test("a replica that always has entries does not lag while they take less than the limit", () => {
  const queued = (0.9 * APPLY_LAG_MS.begin) / TICK_MS;
  expect(new Set(replica(100 * queued)(400, 100, 100))).toEqual(new Set([0]));
});

test("a single command counts as a lag once it has run for the limit, and no longer when it has ended", () => {
  const run = replica(1);
  expect(run(APPLY_LAG_MS.begin / TICK_MS, 0).at(-1)).toBe(0);
  expect(run(APPLY_LAG_MS.begin / TICK_MS, 0).at(-1)).toBeGreaterThan(APPLY_LAG_MS.begin);
  expect(run(1, 1)).toEqual([0]);
});

test("the estimate follows a rate that has fallen", () => {
  const run = replica(1_000);
  expect(run(1_000, 100, 100).at(-1)).toBe(0);
  expect(run(300, 1, 1).at(-1)).toBeGreaterThan(0.9 * 1_000 * TICK_MS);
});
