import { expect, test } from "vitest";
import { slot, withMultiSlotFlag } from "../../base/index.ts";
import { commandsOf } from "../../execution/acl/index.ts";
import { type CommandSpec, proxyCommands } from "../../execution/commands/index.ts";
import { SlotLoad } from "../../replication/replica/index.ts";
import { FakeNode } from "../connection/testing/fake-node.ts";
import { CommandStatistics } from "../statistics/index.ts";
import { HISTORY_SAMPLE_MS, History } from "./history.ts";

const [GET, BLPOP] = ["get", "blpop"].map((name) => commandsOf(name)?.[0]) as [CommandSpec, CommandSpec];

function start() {
  const sources = {
    node: new FakeNode(),
    statistics: new CommandStatistics(),
    slotLoad: new SlotLoad(),
    calls: new Map(),
  };
  const history = new History(sources);
  const sample = (wallMs: number): void => {
    sources.node.nowMs += HISTORY_SAMPLE_MS;
    history.sample(wallMs);
  };
  return { ...sources, history, sample };
}

test("a sample has the rates and latencies of its own interval, without the time that clients chose to block", () => {
  const { statistics, slotLoad, history, sample } = start();
  statistics.record(GET, "ok", 900_000);
  sample(10_003);
  for (let calls = 0; calls < 40; calls += 1) {
    statistics.record(GET, "ok", 3);
    slotLoad.countRequest({ spec: GET, slot: 130 as never }, []);
  }
  for (let calls = 0; calls < 10; calls += 1)
    statistics.record(calls < 5 ? BLPOP : proxyCommands.await, "ok", 5_000_000);
  statistics.recordError("MOVED");
  statistics.recordError("WRONGTYPE");
  sample(19_999);
  sample(30_000);
  const [busy, idle] = history.samplesAfter(10_000);
  expect(busy).toMatchObject({ atMs: 20_000, requestsPerSecond: 5, errorsPerSecond: 0.1, medianUs: 3, p99Us: 3 });
  expect([idle?.requestsPerSecond, idle?.p99Us]).toEqual([0, undefined]);
  expect(history.loadAfter(10_000).map(({ ranges }) => ranges.slice(0, 3))).toEqual([[0, 4, 0], []]);
});

test("one hour is kept, in order even if the clock is set back", () => {
  const { history, sample } = start();
  for (let at = 1; at <= 400; at += 1) sample(at * HISTORY_SAMPLE_MS);
  expect(history.samplesAfter(0)).toHaveLength(360);
  sample(42 * HISTORY_SAMPLE_MS);
  expect(history.samplesAfter(0).map(({ atMs }) => atMs)).toEqual([410_000, 420_000]);
});

test("the last ten minutes are counted, with the coordinator's requests and the atomic reads", () => {
  const { node, statistics, slotLoad, history, sample } = start();
  const idle = node.inspect();
  for (let at = 1; at <= 12 * 6 + 1; at += 1) {
    const counts = { coordinator: { ...idle.coordinator, requests: 2 * at }, atomicReads: { reads: at, conflicts: 0 } };
    for (const one of [slot(1), withMultiSlotFlag(slot(1))]) slotLoad.countRequest({ spec: GET, slot: one }, []);
    const stalls = { ...idle.pathCounts.stalls, saturated: at };
    Object.assign(idle.pathCounts.order, { proxiedCommands: at, directCommands: 2 * at, clusterStalls: 3 * at });
    const pathCounts = { ...idle.pathCounts, stalls, joinedByDefault: 4 * at, splittableRounds: 5 * at };
    node.inspect = () => ({ ...idle, ...counts, pathCounts });
    for (let calls = 0; calls < 5; calls += 1) statistics.record(GET, "ok", 3);
    sample(at * HISTORY_SAMPLE_MS);
  }
  expect(history.minutes).toEqual(
    Array.from({ length: 10 }, (_, at) => ({
      endMs: (at + 3) * 60_000,
      requests: 30,
      crossShard: 18,
      multiSlot: 6,
      joined: 24,
      saturatedStalls: 6,
      proxiedCommands: 6,
      directCommands: 12,
      clusterStalls: 18,
      splittableRounds: 30,
    })),
  );
  sample(4 * 60_000);
  expect(history.minutes.map(({ endMs }) => endMs)).toEqual([180_000, 240_000]);
});
