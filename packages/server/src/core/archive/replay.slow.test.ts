import { describe, expect, test } from "vitest";
import {
  groupId,
  index,
  latin1Bytes,
  positionInEntry,
  SLOT_COUNT,
  slot,
  term,
  withDatabaseNumber,
  withMultiSlotFlag,
} from "../base/index.ts";
import { wholeKeyspace } from "../execution/commands/index.ts";
import {
  CommandSplitter,
  DECIDE,
  DECISION_CODEC,
  EntryEncoder,
  FINISH,
  LOCK_CODEC,
  NO_CHANGES,
  Opcode,
  PREPARE_CODEC,
} from "../execution/state-machine/index.ts";
import { EntryKind } from "../raft/index.ts";
import { type Job, type Parsed, parse } from "../replication/coordinator/testing/cluster.ts";
import { newRow, RowKind } from "../storage/store/index.ts";
import { RecordedCluster } from "./testing/recorded-cluster.ts";

const SKEWS = [
  [0, 9, 18, 18],
  [18, 9, 18, 0],
  [9, 0, 9, 30],
];
const FLUSHALL: Parsed = { spec: wholeKeyspace.flushall, slot: slot(0), args: [] };
const parsed = (job: Job | string): Parsed => parse(typeof job === "string" ? job.split(" ") : job)!;
const submit = (cluster: RecordedCluster, ...jobs: Parsed[]): void => {
  for (const job of jobs) cluster.submit(job, () => undefined);
};

/** Restores to every time at which something changes, and returns the series of different states. */
function statesOf(cluster: RecordedCluster): string[] {
  const times = [...new Set(cluster.runs.flatMap(({ timesMs }) => timesMs))].sort((one, other) => one - other);
  return [0, ...times].map((atMs) => cluster.restore({ atMs })).filter((state, at, all) => state !== all[at - 1]);
}

describe("a restore to a time", () => {
  test.each(SKEWS)("has the first committed batches, with skews of %i, %i, %i and %i ms", (...skewsMs) => {
    const cluster = new RecordedCluster(skewsMs);
    cluster.run("mset a 1 b 1");
    cluster.run("mset b 2 c 2");
    submit(cluster, parsed("mset a 3 c 3"));
    cluster.runUntilIdle(DECIDE);
    cluster.failOver();
    cluster.runUntilIdle();
    cluster.reshard([
      { from: 0, to: 3_299, group: groupId(1) },
      { from: 3_300, to: 10_922, group: groupId(2) },
      { from: 10_923, to: SLOT_COUNT - 1, group: groupId(3) },
    ]);
    cluster.finishMoves();
    cluster.run("mset a 4 b 4");
    const history = ["- - -", "1 1 -", "1 2 2", "3 2 3", "4 4 3"];
    const states = statesOf(cluster);
    expect(states).toEqual(history.filter((state) => states.includes(state)));
    expect(states.length).toBeGreaterThanOrEqual(4);
    expect(states.at(-1)).toBe("4 4 3");
  });

  test("applies a batch that is prepared in the base and that no shard has finished", () => {
    const cluster = new RecordedCluster();
    submit(cluster, parsed("mset a 1 b 1"));
    cluster.runUntilIdle(FINISH);
    cluster.base = cluster.copy();
    expect(cluster.restore({ atMs: cluster.clock.nowMs })).toBe("1 1 -");
  });

  test("completes a prepare whose first part is in the base, and stops a lock-only participant at its lock", () => {
    const cluster = new RecordedCluster([100, 100, 0, 0]);
    const [first, second] = [cluster.shards[0]!, cluster.shards[1]!];
    const batch = { term: 1, counter: 50 };
    const lock = [LOCK_CODEC.encode({ batch, keys: [], isWholeShard: false, listed: [] })];
    const rows = [
      { slot: parsed("get b").slot, key: latin1Bytes("b"), row: newRow(RowKind.string, 0, 0, latin1Bytes("1")) },
    ];
    const prepare = PREPARE_CODEC.encode({
      batch,
      timeMs: 0,
      validUntilMs: 2 ** 50,
      reads: [],
      changes: { ...NO_CHANGES, rows },
    });
    const parts = new CommandSplitter(Opcode.prepare, [prepare], 1, 1);
    first.apply(Opcode.lock, slot(0), lock);
    first.apply(Opcode.stagePart, slot(0), parts.next(16));
    cluster.base = cluster.copy();
    cluster.runs = [];
    while (!parts.isDone) first.apply(Opcode.stagePart, slot(0), parts.next(16));
    first.apply(Opcode.runStaged, slot(0), [parts.id]);
    second.apply(Opcode.lock, slot(0), lock);
    const decision = { batch, participants: [first.group, second.group], nextValueId: 0, replies: [] };
    cluster.own.apply(Opcode.decide, slot(0), [DECISION_CODEC.encode(decision)]);
    cluster.direct("set c late");
    expect(cluster.restore({ atMs: cluster.clock.nowMs })).toBe("- 1 -");
  });

  test("continues inside the entry in which the base was taken, and can stop inside it", () => {
    const cluster = new RecordedCluster();
    const { machine, keyspace, group } = cluster.shards[0]!;
    const incr = parsed("incr b");
    const encoder = new EntryEncoder();
    for (const isFlush of [false, false, false, true, false])
      encoder.add(isFlush ? Opcode.clearKeys : incr.spec.opcode, incr.slot, undefined, isFlush ? [] : incr.args);
    const entry = {
      index: index(machine.applied.index + 1),
      term: term(1),
      kind: EntryKind.normal,
      data: encoder.finish(1),
    };
    machine.apply(entry, undefined, undefined, (lsn) => (positionInEntry(lsn) < 2 ? "run" : "stop"));
    keyspace.setAppliedIndex(machine.applied.index);
    expect(machine.applied.commandsApplied).toBe(2);
    cluster.base = cluster.copy();
    cluster.runs = [{ group, entries: [entry], timesMs: [1] }];
    expect([cluster.restore({ before: cluster.markers[0]! }), cluster.restore({ atMs: 1 })]).toEqual([
      "- 3 -",
      "- 1 -",
    ]);
  });

  test("does without the last entries of a shard that was emptied and removed", () => {
    const cluster = new RecordedCluster();
    cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(2) }]);
    cluster.finishMoves();
    const archived = cluster.runs.length;
    submit(cluster, FLUSHALL, parsed("mset a 1 b 1"));
    cluster.runUntilIdle();
    cluster.runs = cluster.runs.filter(({ group }, at) => group !== 1 || at < archived);
    cluster.map = { ...cluster.map, slotlessShards: [] };
    expect(cluster.restore({ atMs: cluster.clock.nowMs })).toBe("1 1 -");
  });

  test("fails if anything that it needs is missing", () => {
    const cluster = new RecordedCluster();
    cluster.run("mset a 1 b 1");
    const { runs, base, clock } = cluster;
    const restore = (): string => cluster.restore({ atMs: clock.nowMs });
    cluster.runs = runs.filter(({ group }) => group !== 1);
    expect(restore).toThrow("shard 1 lacks its part of cross-shard batch");
    cluster.runs = runs.filter(({ group }) => group !== cluster.own.group);
    expect(restore).toThrow("the commit record of cross-shard batch");
    cluster.runs = runs.slice(1);
    expect(restore).toThrow("has a gap");
    cluster.runs = runs;
    cluster.base = base.slice(1);
    expect(restore).toThrow("slot 0 has no owner");
    cluster.base = cluster.copy();
    expect(() => cluster.restore({ atMs: clock.nowMs - 1 })).toThrow("is newer than the restore point");
  });
});

describe("a restore to before a flush", () => {
  const script = parsed(["eval", "redis.call('flushall') redis.call('set', 'c', 'x')", "0"]);

  test.each(SKEWS)("has the requests that were queued ahead, with skews of %i, %i, %i and %i ms", (...skewsMs) => {
    const cluster = new RecordedCluster(skewsMs);
    cluster.direct("set c 1");
    submit(cluster, parsed("mset a 1 b 1"), FLUSHALL, parsed("mset a 2 b 2"), script, parsed("mset a 3 b 3"));
    cluster.runUntilIdle();
    expect(cluster.markers.map((before) => cluster.restore({ before }))).toEqual(["1 1 1", "2 2 -"]);
    expect(cluster.restore({ atMs: cluster.clock.nowMs + 30 })).toBe("3 3 x");
  });

  test("of one shard drops that shard's later batches everywhere, even if its clock is ahead", () => {
    const cluster = new RecordedCluster([100]);
    cluster.run("mset a 1 b 1 c 1");
    cluster.shards[0]!.apply(Opcode.clearKeys, slot(0), []);
    cluster.run("mset a 2 b 2");
    cluster.run("mset a 3 c 3");
    expect(cluster.restore({ before: cluster.markers[0]! })).toBe("1 1 1");
  });

  test("finds each flush and swap once, although a batch is aborted or its record is repeated", () => {
    const cluster = new RecordedCluster();
    submit(cluster, FLUSHALL);
    cluster.runUntilIdle(DECIDE);
    const outdated = cluster.messages[0]!.request.args;
    cluster.failOver();
    cluster.own.apply(Opcode.decide, slot(0), outdated);
    submit(cluster, parsed(["eval", "redis.call('swapdb', 5, 2)", "0"]));
    cluster.runUntilIdle(DECIDE);
    cluster.own.apply(Opcode.decide, slot(0), cluster.messages[0]!.request.args);
    cluster.runUntilIdle();
    cluster.shards[1]!.apply(Opcode.clearKeys, withMultiSlotFlag(withDatabaseNumber(7, slot(0))), []);
    expect(cluster.markers).toMatchObject([
      { command: "FLUSHALL", group: 4 },
      { command: "SWAPDB", databases: [2, 5], group: 4 },
      { command: "FLUSHDB", databases: [7], group: 2 },
    ]);
  });
});
