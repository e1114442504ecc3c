import { expect, test } from "vitest";
import {
  type GroupId,
  groupId,
  type Index,
  InvariantViolation,
  index,
  replicaId,
  term,
  utf8,
  utf8Bytes,
} from "../base/index.ts";
import {
  BOOTSTRAP,
  createRaftCore,
  DropReason,
  type Entry,
  type GroupStart,
  type OutMessage,
  RAFT_CORE_OPTIONS,
  type RaftCore,
  type RaftEvents,
  type Ready,
} from "./index.ts";
import { encodeMessage } from "./testing/message.ts";
import { confStateOf, wasm } from "./testing/replica.ts";

const ALONE = replicaId(1);

/** Records every event. */
class Recorder implements RaftEvents {
  readonly calls: (readonly [keyof RaftEvents, ...unknown[]])[] = [];
  onProposed = this.#keep("onProposed");
  onDropped = this.#keep("onDropped");
  onMessage = this.#keep("onMessage");
  onReady = this.#keep("onReady");
  onCommitted = this.#keep("onCommitted");
  onReadReady = this.#keep("onReadReady");
  onReadDropped = this.#keep("onReadDropped");
  onRole = this.#keep("onRole");
  onEntriesNeeded = this.#keep("onEntriesNeeded");
  onSnapshotNeeded = this.#keep("onSnapshotNeeded");
  onConfState = this.#keep("onConfState");
  onLogFinding = this.#keep("onLogFinding");

  #keep(name: keyof RaftEvents) {
    return (...args: unknown[]): void => void this.calls.push([name, ...args]);
  }

  take(name: keyof RaftEvents): unknown[][] {
    return this.calls.filter(([called]) => called === name).map(([, ...args]) => args);
  }
}

function newCore(options = RAFT_CORE_OPTIONS): { core: RaftCore; log: string[] } {
  const log: string[] = [];
  const core = createRaftCore(wasm, options, { random: () => 4, log: (level, text) => log.push(`${level} ${text}`) });
  return { core, log };
}

function alone(group: number): GroupStart {
  return {
    group: groupId(group),
    replica: ALONE,
    hardState: { term: BOOTSTRAP.term, vote: replicaId(0), commit: BOOTSTRAP.index },
    confState: confStateOf([1]),
    applied: BOOTSTRAP.index,
    truncated: BOOTSTRAP,
    termRuns: [],
    last: BOOTSTRAP.index,
    entries: [],
  };
}

/** Opens a single-member group, elects the replica, and commits its first entry. */
function lead(core: RaftCore, group: number): void {
  const events = new Recorder();
  core.open(alone(group));
  core.campaign(groupId(group));
  core.exec(events);
  core.persisted(groupId(group), 1);
  core.exec(events);
  core.persisted(groupId(group), 2);
  core.applied(groupId(group), index(2));
}

test("the groups of one Raft core are isolated, and a closed group is unknown", () => {
  const { core } = newCore();
  lead(core, 1);
  lead(core, 7);
  core.propose(groupId(1), 10, utf8Bytes("one"));
  core.propose(groupId(7), 20, utf8Bytes("seven"));
  core.close(groupId(7));
  core.propose(groupId(7), 21, utf8Bytes("late"));
  core.readIndex(groupId(7), 3, false);
  core.tick(groupId(7));
  const events = new Recorder();
  core.exec(events);
  expect(events.take("onProposed")).toEqual([
    [1, 10, 2, 3],
    [7, 20, 2, 3],
  ]);
  expect(events.take("onDropped")).toEqual([[7, 21, 4]]);
  expect(events.take("onReadDropped")).toEqual([[7, 3, 4]]);
  expect(events.take("onReady").length).toBe(1);
});

test("a group with only heartbeats becomes quiescent, and any other activity wakes it", () => {
  const { core } = newCore();
  const group = groupId(1);
  lead(core, 1);
  const ticks = (count: number): boolean[] => Array.from({ length: count }, () => core.tick(group, 2));
  expect(ticks(4)).toEqual([true, true, false, false]);
  const MSG_TYPE = 0x08;
  const [MSG_HEARTBEAT, MSG_HEARTBEAT_RESPONSE, MSG_REQUEST_PRE_VOTE] = [8, 9, 17];
  for (const heartbeat of [MSG_HEARTBEAT, MSG_HEARTBEAT_RESPONSE]) core.step(group, Uint8Array.of(MSG_TYPE, heartbeat));
  expect(ticks(1)).toEqual([false]);
  core.step(group, Uint8Array.of(MSG_TYPE, MSG_REQUEST_PRE_VOTE));
  expect(ticks(3)).toEqual([true, true, false]);
  core.propose(group, 1, utf8Bytes("x"));
  expect(ticks(3)).toEqual([true, true, false]);
  core.wake(group);
  expect(ticks(1)).toEqual([true]);
  expect(core.tick(group)).toBe(true);
});

test("exec yields at most one Ready per group, and excess committed entries follow in the next call", () => {
  const { core } = newCore({ ...RAFT_CORE_OPTIONS, committedBytesMax: 1000 });
  lead(core, 1);
  for (let i = 0; i < 5; i += 1) core.propose(groupId(1), i, new Uint8Array(600).fill(i));
  const events = new Recorder();
  expect(core.exec(events)).toBe(false);
  core.persisted(groupId(1), 3);
  let execs = 1;
  while (core.exec(events)) execs += 1;
  expect(execs).toBe(5);
  const entries = events.take("onCommitted").map(([, committed]) => committed as Entry[]);
  expect(entries.map((committed) => committed.map((entry) => entry.data[0]))).toEqual([[0], [1], [2], [3], [4]]);
});

test("nodes whose leaders propose until memory is full still accept each other's appends", () => {
  const options = { ...RAFT_CORE_OPTIONS, nodeBytesMax: 64_000, uncommittedBytesMax: 16_000 };
  const cores = [1, 2, 3].map(() => newCore(options).core);
  const groups = Array.from({ length: 15 }, (_, at) => groupId(at + 1));
  const leaderOf = (group: number): RaftCore => cores[group % 3] as RaftCore;
  const events = new Recorder();
  const network: [GroupId, OutMessage][] = [];
  const runUntilIdle = (): void => {
    do {
      for (const [group, { to, bytes }] of network.splice(0)) cores[to - 1]?.step(group, bytes);
      for (const core of cores) {
        events.onMessage = (group, message) => void network.push([group as GroupId, message as OutMessage]);
        events.onReady = (ready) => {
          const { group, number, messagesAfterPersist } = ready as Ready;
          core.persisted(group, number);
          for (const message of messagesAfterPersist) network.push([group, message]);
        };
        events.onCommitted = (group, entries) =>
          core.applied(group as GroupId, (entries as Entry[]).at(-1)?.index as Index);
        while (core.exec(events));
      }
    } while (network.length > 0);
  };
  for (const group of groups) {
    for (const [at, core] of cores.entries()) {
      core.open({ ...alone(group), replica: replicaId(at + 1), confState: confStateOf([1, 2, 3]) });
    }
    leaderOf(group).campaign(group);
  }
  runUntilIdle();
  for (let id = 0; id < 4; id += 1)
    for (const group of groups) leaderOf(group).propose(group, id, new Uint8Array(3_900));
  for (let tick = 0; tick < 40; tick += 1) {
    runUntilIdle();
    for (const core of cores) for (const group of groups) core.tick(group);
  }
  expect(new Set(events.take("onDropped").map(([, , reason]) => reason))).toEqual(new Set([DropReason.full]));
  expect(events.take("onProposed").length).toBeGreaterThan(30);
  // Every entry has been committed and applied, so none is left in memory.
  expect(cores.map(({ counters }) => counters.heldBytes)).toEqual([0, 0, 0]);
});

test("a large payload stays outside the Raft core's memory, and is released when no log needs it", () => {
  const { core } = newCore();
  const group = groupId(1);
  lead(core, 1);
  const { memoryBytes } = core;
  const data = new Uint8Array(8 * 1024 * 1024).fill(7);
  core.propose(group, 1, data);
  const events = new Recorder();
  core.exec(events);
  const [ready] = events.take("onReady")[0] as [Ready];
  expect(ready.entries[0]?.data).toBe(data);
  expect(core.counters.heldBytes).toBeGreaterThanOrEqual(data.length);
  core.persisted(group, ready.number);
  core.exec(events);
  const [, committed] = events.take("onCommitted")[0] as [unknown, Entry[]];
  expect(committed[0]?.data).toBe(data);
  core.applied(group, (committed[0] as Entry).index);
  core.exec(events);
  expect(core.counters.heldBytes).toBeLessThan(data.length);
  expect(core.counters.externalPayloads).toBe(0);
  expect(core.memoryBytes).toBe(memoryBytes);
});

test("a large payload that the Raft core rejects is released immediately", () => {
  const { core } = newCore();
  lead(core, 1);
  const data = new Uint8Array(1024 * 1024);
  core.propose(groupId(9), 1, data);
  core.step(groupId(9), encodeMessage({ type: 3, entries: [{ type: 0, term: 2, index: 3, data }] }));
  core.exec(new Recorder());
  expect(core.counters.externalPayloads).toBe(0);
});

test("owned bytes stay unchanged while the Raft core runs and its memory grows", () => {
  const { core } = newCore({ ...RAFT_CORE_OPTIONS, externalPayloadBytesMin: Number.POSITIVE_INFINITY });
  lead(core, 1);
  core.propose(groupId(1), 1, utf8Bytes("kept"));
  const events = new Recorder();
  core.exec(events);
  const before = core.memoryBytes;
  core.propose(groupId(1), 2, new Uint8Array(8 * 1024 * 1024));
  core.exec(new Recorder());
  expect(core.memoryBytes).toBeGreaterThan(before);
  const ready = events.take("onReady")[0]?.[0] as { entries: Entry[] };
  expect(utf8(ready.entries[0]?.data as Uint8Array)).toBe("kept");
});

test("the same commands and the same random numbers give the same events", () => {
  const run = (): unknown => {
    const { core } = newCore();
    lead(core, 1);
    core.propose(groupId(1), 1, utf8Bytes("x"));
    const events = new Recorder();
    core.exec(events);
    return events.calls;
  };
  expect(run()).toEqual(run());
});

test("an event that queues a command makes exec ask for another call; applied alone does not", () => {
  const { core } = newCore();
  lead(core, 1);
  core.exec(new Recorder());
  const events = new Recorder();
  core.propose(groupId(1), 1, utf8Bytes("x"));
  events.onReady = () => core.persisted(groupId(1), 3);
  expect(core.exec(events)).toBe(true);
  events.onReady = () => undefined;
  events.onCommitted = () => core.applied(groupId(1), index(3));
  expect(core.exec(events)).toBe(false);
});

test("a contract violation throws a descriptive InvariantViolation and leaves the Raft core unusable", () => {
  const { core } = newCore();
  lead(core, 1);
  core.applied(groupId(1), index(99));
  let thrown: unknown;
  try {
    core.exec(new Recorder());
  } catch (error) {
    thrown = error;
  }
  expect(thrown).toBeInstanceOf(InvariantViolation);
  expect(String(thrown)).toMatch(/only what is committed and durable is applied/);
  expect(() => core.progress(groupId(1))).toThrow(/not used after it trapped/);
});

test.each([
  [
    "a log from index 0",
    { truncated: { index: index(0), term: term(0) }, termRuns: [{ first: index(1), term: term(1) }] },
  ],
  ["a commit index below the applied index", { hardState: { term: term(1), vote: replicaId(0), commit: index(0) } }],
  ["a commit index beyond the log", { hardState: { term: term(1), vote: replicaId(0), commit: index(2) } }],
  ["a gap between applied and the entries", { last: index(5) }],
])("a group does not start from %s", (_, wrong) => {
  const { core } = newCore();
  core.open({ ...alone(1), ...wrong });
  expect(() => core.exec(new Recorder())).toThrow(InvariantViolation);
});

test("an empty proposal is a bug of the caller", () => {
  expect(() => newCore().core.propose(groupId(1), 1, new Uint8Array(0))).toThrow(InvariantViolation);
});

test("the memory of applied entries is freed", () => {
  const { core } = newCore();
  lead(core, 1);
  core.propose(groupId(1), 1, new Uint8Array(100_000));
  core.exec(new Recorder());
  expect(core.counters.heldBytes).toBeGreaterThan(100_000);
  core.persisted(groupId(1), 3);
  core.exec(new Recorder());
  core.applied(groupId(1), index(3));
  core.exec(new Recorder());
  expect(core.counters.heldBytes).toBe(0);
});
