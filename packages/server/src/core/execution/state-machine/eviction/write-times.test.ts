import { expect, test } from "vitest";
import { LSNS_PER_ENTRY } from "../../../base/index.ts";
import { WriteTimes } from "./write-times.ts";

function timesOf(entriesMs: readonly number[]): (entry: number) => number {
  const applied = { countsVersions: false, nextVersion: 0, logTimeMs: 0 };
  const times = new WriteTimes(applied);
  for (const logTimeMs of entriesMs) {
    times.beginEntry(logTimeMs);
    Object.assign(applied, { nextVersion: applied.nextVersion + LSNS_PER_ENTRY, logTimeMs });
  }
  return (entry) => times.timeOf(entry * LSNS_PER_ENTRY);
}

test("a write never looks older than it is, and at most a sixteenth younger, also around pauses", () => {
  const entriesMs = Array.from({ length: 50_000 }, (_, at) => 20 * at + 3_600_000 * Math.floor(at / 10_000));
  const [timeOf, nowMs] = [timesOf(entriesMs), entriesMs.at(-1)!];
  expect(entriesMs.filter((ms, at) => timeOf(at) < ms || timeOf(at) > ms + 50 + (nowMs - ms) / 16)).toEqual([]);
});

test("writes under a clock that was ahead age again when log time has been lowered", () => {
  expect([0, 1, 2, 3].map(timesOf([1_000, 9e9, 9e9 + 100, 2_000]))).toEqual([1_000, 2_000, 2_000, 2_000]);
});
