import { expect, test } from "vitest";
import { groupId, latin1Bytes, SLOT_COUNT, slot } from "../../base/index.ts";
import {
  areUnchanged,
  decodeObservation,
  NEEDS_COORDINATOR,
  observing,
  slotOfKey,
  transactions,
} from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { DECIDE, encodeSessionNumber, FINISH, LOCK, Opcode } from "../../execution/state-machine/index.ts";
import { TestCluster } from "./testing/cluster.ts";

const SLOT_OF_A = slotOfKey(latin1Bytes("a"));
const members = (count: number, prefix = "m"): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const keyCounts = (cluster: TestCluster): number[] => cluster.shards.map(({ machine }) => machine.keyspace.keys);

/** Returns two shards with different seeds. The second has the key `a`, and has been told to give it to the first. */
function movingA(fill: (cluster: TestCluster) => void): TestCluster {
  const cluster = new TestCluster(2, (shard) => shard);
  fill(cluster);
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(1) }]);
  return cluster;
}

test("merging two shards moves keys, TTLs, collections and scripts, and leaves no rows behind", () => {
  const cluster = new TestCluster(2, (shard) => shard);
  const keys = members(3_000);
  for (const key of keys) cluster.direct(["set", key, key, "ex", "1000"]);
  cluster.direct(["sadd", "a", ...members(5_000)]);
  cluster.direct(["eval", "return 7", "1", "a"]);
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(1) }]);
  cluster.finishMoves();
  expect(cluster.map.shards).toMatchObject([{ group: 1, slots: [{ from: 0, to: SLOT_COUNT - 1 }] }]);
  for (const shard of cluster.shards) shard.restart();
  expect(keyCounts(cluster)).toEqual([3_001, 0]);
  expect(cluster.shards.map(({ machine }) => machine.keyspace.expiringKeys)).toEqual([3_000, 0]);
  expect(keys.filter((key) => cluster.direct(["get", key]) !== `"${key}"`)).toEqual([]);
  expect(cluster.direct("smismember a m0 m4999 x")).toBe("[1 1 0]");
  expect(cluster.direct("evalsha 59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9 1 a")).toBe("7");
  expect(cluster.shards[1]!.storedPages()).toBe(0);
});

test("changes during the copy arrive, and the destination collects the pages that were waiting for that", () => {
  const cluster = movingA((filled) => filled.direct(["rpush", "a", ...members(20_000)]));
  cluster.settle(LOCK);
  expect(keyCounts(cluster)).toEqual([0, 1]);
  cluster.direct("ltrim a 19000 -1");
  cluster.direct("set {a}new 1");
  cluster.finishMoves();
  expect([cluster.direct("llen a"), cluster.direct("lindex a 0"), cluster.direct("get {a}new")]).toEqual([
    "1000",
    '"m19000"',
    '"1"',
  ]);
  cluster.direct("del a");
  for (const shard of cluster.shards) {
    while (shard.machine.hasUnlinkedPages) shard.apply(Opcode.collectPages, slot(0), []);
    expect(shard.storedPages()).toBe(0);
  }
});

test("the former owner refuses reads and writes, and WATCH notices the move", () => {
  const cluster = movingA((filled) => filled.direct("set a 1"));
  const [source, args] = [cluster.shards[1]!, [latin1Bytes("a")]];
  const version = Number(shown(source.read(transactions.watch, SLOT_OF_A, args)!).slice(1, -1));
  const watching = { watched: { a: version }, exec: [["get", "a"]] };
  const before = cluster.map;
  cluster.finishMoves();
  expect(cluster.run(watching)).toBe("(nil)");
  cluster.map = before;
  expect([cluster.direct("get a"), cluster.direct("incr a")]).toEqual([
    shown(NEEDS_COORDINATOR),
    shown(NEEDS_COORDINATOR),
  ]);
});

test("a client's retry finds its reply at the new owner, under the id that the old one gave it", () => {
  const base = 2 ** 45;
  let origin = { session: 0, sequence: base + 1, ackedBelow: base + 1, isFromClient: true };
  const cluster = movingA((filled) => {
    origin = {
      ...origin,
      session: Number(shown(filled.shards[1]!.apply(Opcode.sessionOpen, slot(0), [encodeSessionNumber(base)]))),
    };
    filled.direct("incr a", origin);
  });
  cluster.finishMoves();
  cluster.shards[0]!.restart();
  expect([cluster.direct("incr a", origin), cluster.direct("incr a", { ...origin, sequence: base + 2 })]).toEqual([
    "1",
    "2",
  ]);
});

test.each([
  ["before the lock", LOCK],
  ["before the decision", DECIDE],
  ["after the decision", FINISH],
])("the next coordinator completes a move that was interrupted %s", (_, before) => {
  const cluster = movingA((filled) => filled.direct("set a 1"));
  cluster.settle(LOCK);
  cluster.settle(before);
  cluster.messages.splice(0, before === DECIDE ? 0 : 2);
  cluster.failOver();
  cluster.finishMoves();
  expect([cluster.direct("incr a"), keyCounts(cluster)]).toEqual(["2", [1, 0]]);
});

test("a flush of the destination alone makes the move start again", () => {
  const cluster = movingA((filled) => filled.direct("set a 1"));
  cluster.settle(LOCK);
  cluster.shards[0]!.apply(Opcode.flush, slot(0), []);
  cluster.finishMoves();
  expect(cluster.direct("get a")).toBe('"1"');
  expect(cluster.coordinator.counts.failedTransfers).toBe(1);
});

test("a cancelled move leaves no rows in the destination", () => {
  const cluster = movingA((filled) => filled.direct(["sadd", "a", ...members(20_000)]));
  while ((cluster.coordinator.transfer?.rows ?? 0) < 10) {
    cluster.work();
    cluster.deliver();
  }
  cluster.reshard([]);
  cluster.finishMoves();
  expect([cluster.direct("scard a"), keyCounts(cluster), cluster.shards[0]!.storedPages()]).toEqual([
    "20000",
    [0, 1],
    0,
  ]);
});

test("the coordinator's cache of a key that it has written works after a move as it did before", () => {
  const cluster = new TestCluster(2, (shard) => shard);
  const roundsOfRepeatedWrite = (): number => {
    cluster.run("incr a");
    cluster.settle();
    const { rounds, retries } = cluster.coordinator.counts;
    cluster.run("incr a");
    return cluster.coordinator.counts.rounds + cluster.coordinator.counts.retries - rounds - retries;
  };
  const before = roundsOfRepeatedWrite();
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(1) }]);
  cluster.finishMoves();
  expect(roundsOfRepeatedWrite()).toBe(before);
});

test("an atomic read notices a key that existed only while its slot was in another shard", () => {
  const cluster = movingA(() => {});
  const observe = () => decodeObservation(cluster.shards[1]!.read(observing.exists, SLOT_OF_A, [latin1Bytes("a")])!)!;
  const first = observe();
  cluster.finishMoves();
  cluster.direct("set a 1");
  cluster.direct("del a");
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(2) }]);
  cluster.finishMoves();
  expect(areUnchanged(first, observe())).toBe(false);
});
