import { expect, test } from "vitest";
import { DurationHistogram } from "../../base/index.ts";
import { decodeMessage, encodeDiskReport } from "../../replication/messages/index.ts";
import { LeadershipBackoff } from "./leadership-backoff.ts";
import { OperationAges } from "./operation-ages.ts";
import { SyncLatency } from "./sync-latency.ts";

test("neither a long compaction nor a long command makes an operation old", () => {
  const ages = new OperationAges();
  for (let id = 1; id <= 1_000; id += 1) ages.tick(50 * id, [{ id, kind: "store write" }]);
  expect(ages.oldest?.ageMs).toBe(0);
  ages.tick(90_000, [{ id: 1_000, kind: "store write" }]);
  expect(ages.oldest?.ageMs).toBe(300);
});

test.each([
  ["slow writes", [300, 300, 300, 300, 300], [], 300],
  ["a burst", [1, 1, 1, 900, 900], [], 1],
  ["a busy main thread", [300, 300, 300, 300, 300], [299], 1],
  ["slow writes among many short reads", [300, 300, 300, 300, 300], new Array<number>(500).fill(1), 298],
  ["too few writes", [300, 300], [], undefined],
])("the sync latency with %s", (_name, writesMs, iterationsMs, expected) => {
  const latency = new SyncLatency();
  const iterations = new DurationHistogram();
  const syncs = { count: 0, sumUs: 0 };
  for (const ms of writesMs) {
    syncs.count += 1;
    syncs.sumUs += 1_000 * ms;
    for (const busyMs of iterationsMs) iterations.recordMs(busyMs);
    latency.tick(1_000 * syncs.count, syncs, iterations);
  }
  expect(latency.ms).toBe(expected);
  latency.tick(70_000, syncs, iterations);
  expect(latency.ms).toBeUndefined();
});

test("the backoff doubles up to a limit, and starts again after a healthy hour", () => {
  const backoff = new LeadershipBackoff();
  const seconds = [0, 20, 40, 60, 80, 100, 120, 140, 200].map((minute) => {
    for (const isFaulty of [false, true, true]) backoff.tick(60_000 * minute, isFaulty);
    return backoff.remainingMs / 1_000;
  });
  expect(seconds).toEqual([15, 30, 60, 120, 240, 480, 960, 960, 15]);
});

test("a disk report has a fixed format", () => {
  expect([...encodeDiskReport({ state: "slow", syncMs: 0.258, isFallback: false })]).toEqual([83, 1, 2, 1, 0, 0, 0]);
  const report = { state: "ok", syncMs: undefined, isFallback: true } as const;
  expect(decodeMessage(encodeDiskReport(report))).toEqual({ tag: 83, report });
  expect(() => decodeMessage(Uint8Array.of(83, 4, 0, 0, 0, 0, 0))).toThrow(RangeError);
});
