import { expect, test } from "vitest";
import { LinkRecord, REPORT_INTERVAL_MS } from "./link-record.ts";
import { ProcessStalls } from "./process-stalls.ts";

/** Plays 50 delays for each pair, which outlast an earlier fault. */
function isFaultyAfter(...phases: readonly [lateMs: number, stallMs: number][]): boolean {
  const report = { bootCounter: 1, stalledMs: 0, quorumMs: 1, isFaulty: false, isLoaded: false };
  const stalls = new ProcessStalls();
  const record = new LinkRecord(stalls, report, 0);
  let nowMs = 0;
  for (const [lateMs, stallMs] of phases) {
    for (let delay = 0; delay < 50; delay += 1) {
      stalls.totalMs += stallMs;
      for (const addedMs of [lateMs, 0]) {
        nowMs += REPORT_INTERVAL_MS + addedMs;
        record.receive(report, nowMs);
        record.update(nowMs);
      }
    }
  }
  return record.isFaultyInbound(nowMs);
}

test("a short stall excuses only a short delay", () => {
  expect(isFaultyAfter([230, 0])).toBe(true);
  expect(isFaultyAfter([230, 50])).toBe(false);
  expect(isFaultyAfter([700, 50])).toBe(true);
  expect(isFaultyAfter([700, 300])).toBe(false);
});

test("a fault lasts while its delays go on beside short stalls", () => {
  expect(isFaultyAfter([230, 0], [230, 50])).toBe(true);
  expect(isFaultyAfter([230, 0], [0, 50])).toBe(false);
});

test("the stalls of a busy host do not hide outages, unless they can close the connection", () => {
  expect(isFaultyAfter([2_600, 950])).toBe(true);
  expect(isFaultyAfter([9_000, 3_300])).toBe(true);
  expect(isFaultyAfter([2_600, 2_200])).toBe(false);
  expect(isFaultyAfter([8_000, 5_000])).toBe(false);
});
