import { beforeEach, expect, test } from "vitest";
import { clusterId, groupId, term } from "../base/index.ts";
import type { ClusterMap } from "../replication/cluster/index.ts";
import { extendedTo, Rounds } from "./rounds.ts";
import { FakeLogs, shard } from "./testing/fake-logs.ts";

const START_MS = new FakeLogs().nowMs;
let logs: FakeLogs;
let rounds: Rounds;

/** Returns the times of the entries that the round has read. All times are relative to the start. */
function roundAt(timeMs: number, afterRead?: () => void): number[] {
  const times: number[] = [];
  logs.nowMs = START_MS + timeMs;
  rounds.begin(logs.map);
  for (let [next] = rounds.pending(); next !== undefined; [next] = rounds.pending()) {
    times.push(...(rounds.accept(next.group, logs.read(next.group, next.from))?.timesMs ?? []));
    afterRead?.();
  }
  rounds.end(logs.map);
  return times.map((one) => one - START_MS);
}

function changeMap(change: Partial<ClusterMap>): void {
  logs.map = { ...logs.map, ...change };
}

beforeEach(() => {
  [logs, rounds] = [new FakeLogs(), new Rounds()];
  roundAt(0);
});

test("the time of a round is restorable only after the next complete round", () => {
  expect(rounds.restorableToMs).toBe(0);
  roundAt(10);
  rounds.begin(logs.map);
  expect(rounds.end(logs.map)).toBe(false);
  expect(rounds.restorableToMs).toBe(START_MS);
  roundAt(20);
  expect(rounds.restorableToMs).toBe(START_MS + 10);
});

test("times keep their order, and never reach back to a confirmed time, also after a restart", () => {
  for (const timeMs of [-5, 7, 3, 30]) logs.append(1, { timeMs: START_MS + timeMs });
  expect(roundAt(10)).toEqual([1, 7, 7, 30]);
  expect(rounds.baseUsableFromMs()).toBe(START_MS + 30);
  rounds = new Rounds(extendedTo(rounds.state, START_MS + 50));
  logs.append(2);
  changeMap({ slotlessShards: [shard(3)] });
  logs.append(3);
  expect(roundAt(60)).toEqual([51, 51]);
});

test("a round ends although the log grows faster than it is read", () => {
  const grow = (): void => {
    for (let count = 0; count < 3; count += 1) logs.append(1, { timeMs: START_MS + 5 });
  };
  grow();
  expect(roundAt(10, grow)).toEqual([5, 5, 5, 11]);
});

const deferredAt = (timeMs: number): number[] => roundAt(timeMs, () => rounds.defer());

function append(entries: number): void {
  for (let count = 0; count < entries; count += 1) logs.append(1, { timeMs: START_MS + 5 });
}

test("the time of a deferred round is restorable once the targets of the next one have been read", () => {
  const steps = [10, 20, 30, 40, 50, 60].map((timeMs) => {
    append(3);
    return [...deferredAt(timeMs), rounds.restorableToMs - START_MS];
  });
  expect(steps).toEqual([
    [5, 5, -START_MS],
    [5, 11, 0],
    [11, 11, 10],
    [21, 21, 10],
    [21, 31, 20],
    [31, 31, 30],
  ]);
});

test("a deferred round does not count for a shard that it has not seen", () => {
  append(5);
  for (const timeMs of [10, 20]) deferredAt(timeMs);
  changeMap({ shards: [...logs.map.shards, shard(3)] });
  for (let count = 0; count < 3; count += 1) logs.append(3, { timeMs: START_MS + 5 });
  deferredAt(30);
  expect(rounds.restorableToMs).toBe(0);
});

test("the first round that sees a shard without slots is not deferred", () => {
  changeMap({ slotlessShards: [shard(3)] });
  for (const read of [5, 2]) {
    append(5);
    expect(deferredAt(10)).toHaveLength(read);
  }
});

const recovery = { number: 1, version: 1, term: 9, lost: [], forced: [], recreated: [], isRunning: false, emptied: [] };
const lastRemoval = { lastGroup: 3, lastReplica: 0, membershipVersion: 0 };

test.each<[string, Partial<ClusterMap>]>([
  ["another cluster", { clusterId: clusterId("b".repeat(40)) }],
  ["recovered", { recovery }],
  ["skipped", { skips: [{ id: 4, group: groupId(1), lsn: 1, state: "decided", kept: [], fenced: [] }] }],
])("a change during a round makes nothing more restorable: %s", (reason, change) => {
  roundAt(10, () => changeMap(change));
  expect(rounds.broken).toContain(reason);
  expect(rounds.restorableToMs).toBe(0);
});

test("a cluster with the same id and none of the data directories is another one", () => {
  rounds = new Rounds({ ...rounds.state, directories: ["lost"] });
  roundAt(10);
  expect(rounds.broken).toContain("another cluster");
});

test("another term ends the timeline", () => {
  rounds.begin(logs.map);
  rounds.accept(groupId(1), { ...logs.read(groupId(1), 2), previousTerm: term(2) });
  expect(rounds.broken).toContain("differs");
});

test("a time that goes back ends the timeline, but clock skew does not", () => {
  roundAt(-1_000);
  expect(rounds.broken).toBeUndefined();
  roundAt(-6_000);
  expect(rounds.broken).toContain("gone back");
});

test.each([
  { wasSeen: true, epoch: 2, continues: true },
  { wasSeen: true, epoch: 3, continues: false },
  { wasSeen: false, epoch: 1, continues: false },
])("a removed shard must have stayed empty since it was archived: %o", ({ wasSeen, epoch, continues }) => {
  changeMap({ slotlessShards: [shard(3)] });
  if (wasSeen) roundAt(10);
  changeMap({ slotlessShards: [], lastRemoval, layout: [{ from: 0, to: 16_383, group: groupId(1), epoch }] });
  roundAt(20);
  expect(rounds.broken === undefined).toBe(continues);
});
