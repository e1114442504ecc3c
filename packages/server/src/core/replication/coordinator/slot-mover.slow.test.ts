import { expect, test } from "vitest";
import { groupId, latin1Bytes, SESSION_IDLE_MS, SESSION_STEP_MS_MAX, SLOT_COUNT, slot } from "../../base/index.ts";
import {
  areUnchanged,
  type CommandSpec,
  decodeObservation,
  NEEDS_COORDINATOR,
  observing,
  scripts,
  slotOfKey,
  transactions,
} from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import {
  DECIDE,
  EXPORT_ROWS,
  encodeSessionNumber,
  FINISH,
  IMPORT_ROWS_DENY_OOM,
  LOCK,
  Opcode,
  PREPARE,
  type SessionHeader,
  sessionIdOfBase,
} from "../../execution/state-machine/index.ts";
import { RangeScan } from "../replica/range-scan.ts";
import { parse, TestCluster } from "./testing/cluster.ts";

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

test("scripts that were flushed while a shard had no slots do not come back when it gets slots again", () => {
  const cluster = new TestCluster(2, (shard) => shard);
  const run = (spec: CommandSpec, ...args: string[]): void => {
    cluster.submit({ spec, slot: slot(0), args: args.map(latin1Bytes) }, () => undefined);
    cluster.runUntilIdle();
  };
  const sha = latin1Bytes("59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9");
  const exists = (): string[] => cluster.shards.map((shard) => shown(shard.read(scripts.exists, slot(0), [sha])!));
  run(scripts.load, "return 7");
  expect(exists()).toEqual(["[1]", "[1]"]);
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(1) }]);
  cluster.finishMoves();
  run(scripts.flush);
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(2) }]);
  cluster.finishMoves();
  expect(exists()).toEqual(["[0]", "[0]"]);
});

test("changes during the copy arrive, and the destination collects the pages that were waiting for that", () => {
  const cluster = movingA((filled) => filled.direct(["rpush", "a", ...members(20_000)]));
  cluster.runUntilIdle(LOCK);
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
  let sessionHeader = { session: 0, sequence: base + 1, ackedBelow: base + 1, isFromClient: true };
  const cluster = movingA((filled) => {
    sessionHeader = {
      ...sessionHeader,
      session: Number(shown(filled.shards[1]!.apply(Opcode.sessionOpen, slot(0), [encodeSessionNumber(base)]))),
    };
    filled.direct("incr a", sessionHeader);
  });
  cluster.finishMoves();
  cluster.shards[0]!.restart();
  expect([
    cluster.direct("incr a", sessionHeader),
    cluster.direct("incr a", { ...sessionHeader, sequence: base + 2 }),
  ]).toEqual(["1", "2"]);
});

test.each([
  ["before the lock", LOCK],
  ["before the decision", DECIDE],
  ["after the decision", FINISH],
])("the next coordinator completes a move that was interrupted %s", (_, before) => {
  const cluster = movingA((filled) => filled.direct("set a 1"));
  cluster.runUntilIdle(LOCK);
  cluster.runUntilIdle(before);
  cluster.messages.splice(0, before === DECIDE ? 0 : 2);
  cluster.failOver();
  cluster.finishMoves();
  expect([cluster.direct("incr a"), keyCounts(cluster)]).toEqual(["2", [1, 0]]);
});

test("clearing only the destination makes the move start again", () => {
  const cluster = movingA((filled) => filled.direct("set a 1"));
  cluster.runUntilIdle(LOCK);
  cluster.shards[0]!.apply(Opcode.clearKeys, slot(0), []);
  cluster.finishMoves();
  expect(cluster.direct("get a")).toBe('"1"');
  expect(cluster.coordinator.counts.failedTransfers).toBe(1);
});

test("a cancelled move leaves no rows in the destination", () => {
  const cluster = movingA((filled) => filled.direct(["sadd", "a", ...members(2_000)]));
  cluster.moveLimits.chunkRowsMax = 4;
  while ((cluster.coordinator.transfer?.rows ?? 0) < 10) {
    cluster.work();
    cluster.deliver();
  }
  cluster.reshard([]);
  cluster.finishMoves();
  expect([cluster.direct("scard a"), keyCounts(cluster), cluster.shards[0]!.storedPages()]).toEqual([
    "2000",
    [0, 1],
    0,
  ]);
});

test("the coordinator's cache of a key that it has written works after a move as it did before", () => {
  const cluster = new TestCluster(2, (shard) => shard);
  const roundsOfRepeatedWrite = (): number => {
    cluster.run("incr a");
    cluster.runUntilIdle();
    // After a pause, a batch always fetches.
    cluster.clock.nowMs += 2_000;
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

const moveA = (cluster: TestCluster, group: number): void => {
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(group) }]);
  cluster.finishMoves();
};

/** Opens a session in a shard. The result gives the session header of each write, which acknowledges no other write. */
function openSession(cluster: TestCluster, shard: number, base: number): (number: number) => SessionHeader {
  const session = Number(shown(cluster.shards[shard]!.apply(Opcode.sessionOpen, slot(0), [encodeSessionNumber(base)])));
  return (number) => ({ session, sequence: base + number, ackedBelow: base + 1, isFromClient: true });
}

/** Lets the idle sessions of both shards expire, while `keepAlive` is called every minute. */
function passIdleTime(cluster: TestCluster, keepAlive: () => void): void {
  for (let ms = 0; ms <= SESSION_IDLE_MS; ms += SESSION_STEP_MS_MAX) {
    cluster.clock.nowMs += SESSION_STEP_MS_MAX;
    for (const shard of cluster.shards) shard.apply(Opcode.time, slot(0), []);
    keepAlive();
  }
}

test("a retry does not run again after its session expires at the new owner and is copied there again", () => {
  const cluster = new TestCluster(2);
  const write = openSession(cluster, 1, 2 ** 45);
  moveA(cluster, 1);
  expect(cluster.direct("incr a", write(1))).toBe("1");
  passIdleTime(cluster, () => cluster.direct("incr d", write(2)));
  const other = slotOfKey(latin1Bytes("d"));
  cluster.reshard([{ from: other, to: other, group: groupId(1) }]);
  cluster.finishMoves();
  cluster.shards[0]!.restart();
  for (const run of [cluster.direct, cluster.run])
    expect(run.call(cluster, "incr a", write(1))).toMatch(/SESSIONUNKNOWN/);
  expect([2, 3].map((number) => cluster.direct("incr d", write(number)))).toEqual(["1", "2"]);
  expect(cluster.direct("get a")).toBe('"1"');
});

test("a retry does not run again in a session that has expired at the former owner, but not at the new one", () => {
  const [cluster, base] = [new TestCluster(2), 2 ** 45];
  const [atFirst, atSecond] = [openSession(cluster, 0, base), openSession(cluster, 1, base)];
  cluster.direct("incr a", atSecond(1));
  passIdleTime(cluster, () => cluster.direct("incr b", atFirst(2)));
  moveA(cluster, 1);
  expect(cluster.direct("incr a", atFirst(1))).toMatch(/SESSIONUNKNOWN/);
  expect(cluster.direct("incr b", atFirst(3))).toBe("2");
});

test("a recent session works for moved slots although the former owner did not have it yet", () => {
  const [cluster, base] = [new TestCluster(2), 2 ** 45];
  const write = openSession(cluster, 0, base);
  moveA(cluster, 1);
  expect(cluster.direct("incr a", { ...write(1), session: sessionIdOfBase(base) })).toBe("1");
  expect(cluster.direct("incr a", write(1))).toBe("1");
});

test("adopted sessions whose bases are close are not taken for each other", () => {
  const cluster = new TestCluster(2);
  const [lower, higher] = [openSession(cluster, 1, 2 ** 45), openSession(cluster, 1, 2 ** 45 + 1_000_000)];
  cluster.direct("incr a", higher(1));
  moveA(cluster, 1);
  expect([higher(1), lower(1), higher(2)].map((sessionHeader) => cluster.direct("incr a", sessionHeader))).toEqual([
    "1",
    "2",
    "3",
  ]);
});

test("two copies of a write in one batch run once, although they name their session differently", () => {
  const [cluster, base] = [new TestCluster(2), 2 ** 45];
  const sessionHeader = openSession(cluster, 1, base)(1);
  moveA(cluster, 1);
  cluster.submit(parse(["incr", "a"])!, () => {}, sessionHeader);
  expect(cluster.run("incr a", { ...sessionHeader, session: sessionIdOfBase(base) })).toBe("1");
});

test("the chunks of two leaders of the source are not mixed", () => {
  const cluster = movingA((filled) => {
    filled.moveLimits.chunkRowsMax = 16;
    filled.direct("set {a}1 old");
  });
  const source = cluster.shards[1]!;
  cluster.runUntilIdle(EXPORT_ROWS);
  // The first leader's reply is lost. It has the key that the second leader's chunk has no room for.
  source.exportRows(cluster.messages[0]!.request.args);
  const changeBack = source.changeExporter();
  cluster.direct(["mset", ...members(16, "{a}0").flatMap((key) => [key, "new"])]);
  cluster.deliver();
  changeBack();
  cluster.finishMoves();
  expect(cluster.direct("get {a}1")).toBe('"old"');
});

test("a prepare that overtakes the last import does not make the move start again", () => {
  const cluster = movingA(() => {});
  cluster.runUntilIdle(LOCK);
  cluster.direct("set a 1");
  cluster.runUntilIdle(IMPORT_ROWS_DENY_OOM);
  expect(cluster.messages.map(({ request }) => request.spec)).toEqual([IMPORT_ROWS_DENY_OOM, PREPARE, PREPARE]);
  cluster.deliver(2);
  cluster.finishMoves();
  expect([cluster.direct("get a"), cluster.coordinator.counts.failedTransfers]).toEqual(['"1"', 0]);
});

test("a range ends with the slot that reaches its size", () => {
  const cluster = new TestCluster(2);
  cluster.moveLimits.rangeBytes = 10_000;
  for (const key of ["b", "c"]) cluster.direct(["set", key, "x".repeat(20_000)]);
  cluster.reshard([{ from: 3_000, to: 4_000, group: groupId(2) }]);
  cluster.runUntilIdle(LOCK);
  expect(cluster.coordinator.transfer?.range).toEqual({ from: 3_000, to: slotOfKey(latin1Bytes("b")) });
  cluster.finishMoves();
  expect(keyCounts(cluster)).toEqual([1, 1]);
});

test("a move completes although its rate limit allows less than one row per minute", () => {
  const cluster = new TestCluster(2);
  for (const key of members(3, "{a}")) cluster.direct(["set", key, "x".repeat(8_000)]);
  cluster.moveLimits.chunkBytes = 1_000;
  // An 8 MiB row of format level 2 takes as long at 0.1 MiB/s.
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(1) }], 100);
  for (let seconds = 0; seconds < 300; seconds += 5) {
    cluster.clock.nowMs += 5_000;
    for (const shard of cluster.shards) shard.tick();
    cluster.runUntilIdle();
  }
  expect([keyCounts(cluster), cluster.coordinator.counts.failedTransfers]).toEqual([[3, 0], 0]);
});

test("a long garbage collection queue delays the handover without locking the range", () => {
  const cluster = movingA((filled) => {
    filled.moveLimits.gcItemsMax = 0;
    filled.direct(["rpush", "a", ...members(5_000)]);
    filled.direct("del a");
  });
  for (let tick = 1; tick <= 20; tick += 1) {
    cluster.clock.nowMs += 50;
    cluster.runUntilIdle(LOCK);
    expect([cluster.messages, cluster.direct("incr a")]).toEqual([[], `${tick}`]);
  }
  cluster.shards[1]!.apply(Opcode.collectPages, slot(0), []);
  cluster.finishMoves();
  expect(keyCounts(cluster)).toEqual([1, 0]);
});

test("a scan does not hold many large values", () => {
  const cluster = new TestCluster(1);
  const shard = cluster.shards[0]!;
  for (const key of members(7, "{a}")) cluster.direct(["set", key, "x".repeat(1_000_000)]);
  shard.restart();
  const scan = new RangeScan(shard.world.store!, shard.keyspace, { from: 0, to: SLOT_COUNT - 1 }, 4_096, true);
  for (const _ of [1, 2]) shard.world.get((done) => scan.fill(4_096, done));
  expect(scan.found.size).toBe(5);
});

test("a move reads each row from the engine once, and an older value never follows a newer one", () => {
  const keys = members(200, "{a}");
  const cluster = movingA((filled) => {
    Object.assign(filled.moveLimits, { interleavingBacklog: 1, chunkRowsMax: 16 });
    filled.direct(["mset", ...keys.flatMap((key) => [key, "old"])]);
    filled.shards[1]!.restart();
  });
  cluster.runUntilIdle(EXPORT_ROWS);
  cluster.deliver();
  cluster.direct("set {a}99 new");
  cluster.direct("del {a}98");
  cluster.runUntilIdle(LOCK);
  expect(cluster.shards[1]!.world.store!.stats.cacheMisses).toBeLessThan(10);
  cluster.finishMoves();
  expect(cluster.direct("mget {a}97 {a}98 {a}99")).toBe('["old" (nil) "new"]');
});

test("writers of long keys are paused when the names of the changed rows take much memory", () => {
  const cluster = movingA((filled) => {
    Object.assign(filled.moveLimits, { pausingBacklog: 100, chunkRowsMax: 16 });
    filled.direct(["mset", ...members(200, "{a}").flatMap((key) => [key, "0"])]);
  });
  cluster.runUntilIdle(EXPORT_ROWS);
  cluster.deliver();
  for (const key of members(10, `{a}${"x".repeat(2_000)}`)) cluster.direct(["set", key, "1"]);
  cluster.runUntilIdle(LOCK);
  expect(cluster.coordinator.transfer?.rows).toBeLessThan(200);
  cluster.finishMoves();
  expect(keyCounts(cluster)).toEqual([210, 0]);
});

/** Moves a slot while a client changes `perChunk` of its keys for each chunk, which takes 10 ms. Returns the pauses. */
function pausesWithWriter(perChunk: number): number[] {
  const keys = members(600, "{a}");
  const cluster = movingA((filled) => {
    Object.assign(filled.moveLimits, { chunkRowsMin: 4, chunkRowsMax: 4, handoverBacklog: 2 });
    filled.direct(["mset", ...keys.flatMap((key) => [key, "0"])]);
  });
  const pauses: number[] = [];
  let [written, lockedMs] = [0, 0];
  while (cluster.coordinator.counts.movedSlots === 0) {
    cluster.work();
    const spec = cluster.messages[0]?.request.spec;
    if (spec === undefined) continue;
    if (spec === LOCK) lockedMs = cluster.clock.nowMs;
    if (spec === FINISH) pauses.push(cluster.clock.nowMs - lockedMs);
    cluster.deliver();
    if (spec !== EXPORT_ROWS) continue;
    cluster.clock.nowMs += 10;
    cluster.direct(["mset", ...Array.from({ length: perChunk }, () => [keys[written++ % keys.length]!, "1"]).flat()]);
  }
  return pauses;
}

test("pauses stay short while they gain on the writers, and grow until the move ends if they do not", () => {
  expect(Math.max(...pausesWithWriter(8))).toBe(100);
  expect(Math.max(...pausesWithWriter(50))).toBeGreaterThan(100);
});

test("slots move to a shard that was added while a new coordinator waited for the other shards", () => {
  const cluster = new TestCluster(2, (shard) => shard);
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(1) }]);
  cluster.finishMoves();
  const withEmptyShard = cluster.map;
  cluster.map = { ...withEmptyShard, slotlessShards: [] };
  cluster.failOver();
  cluster.work();
  cluster.map = withEmptyShard;
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: groupId(2) }]);
  cluster.finishMoves();
  expect(cluster.shardOf(SLOT_OF_A).group).toBe(2);
});
