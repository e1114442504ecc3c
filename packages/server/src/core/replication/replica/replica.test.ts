import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  groupId,
  index,
  LARGE_REQUEST_LIMITS,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  type Level,
  latin1,
  latin1Bytes,
  MIB,
  REQUEST_MS_MAX,
  replicaId,
  slot,
  term,
} from "../../base/index.ts";
import { ADMISSION_LIMITS, AdmissionControl, WorkMeter } from "../../execution/admission/index.ts";
import { type CommandSpec, commandByName, type Reply } from "../../execution/commands/index.ts";
import {
  type ApplyResult,
  ENTRY_APPLIED,
  EntryDecoder,
  RAISE_LEVEL,
  type StateMachine,
} from "../../execution/state-machine/index.ts";
import { DropReason, type Entry, EntryKind, type RaftCore, Role } from "../../raft/index.ts";
import { type Keyspace, type KeyspaceOwner } from "../../storage/store/index.ts";
import { FailureTracker } from "./failure-tracker.ts";
import { ENTRY_BYTES_TARGET } from "./proposal-builder.ts";
import { type HostingNode, Replica } from "./replica.ts";
import { REPLICA_PENDING_BYTES_MAX, REPLICA_PENDING_READS_MAX, THROTTLED_TICKS_MAX } from "./replica-requests.ts";
import { SlotLoad } from "./slot-load.ts";
import type { PendingRequest, Request } from "./types.ts";

const SET = commandByName(latin1Bytes("set")) as CommandSpec;

/**
 * A leader with a fake Raft core, which answers proposals when the test says so. Rerouted writes are submitted again,
 * in order.
 */
class World {
  readonly replica: Replica;
  owner!: KeyspaceOwner;
  nowMs = 0;
  full = false;
  allowanceBytes = Number.POSITIVE_INFINITY;
  /** The state machine's applied position. */
  readonly applied = { index: index(0), term: term(1) };
  level: Level = LEVEL_NEWEST;
  /** The time that applying one entry takes. */
  applyMs = 0;
  /** How often the replica asked for an iteration. */
  wakes = 0;
  /** The proposals that the Raft core has neither accepted nor dropped. */
  readonly asked: { readonly proposalId: number; readonly keys: readonly string[] }[] = [];
  /** Keys in the order of the log. */
  readonly log: string[] = [];
  readonly replies: Map<string, Reply> = new Map();
  readonly givenBack: string[] = [];
  /** The requests in the router's queue. */
  waiting: PendingRequest[] = [];
  /** What the router sent to another leader. */
  readonly forwarded: string[] = [];
  /** The index up to which the WAL may drop the entries. */
  released = 0;
  roleChanged: () => void = () => {};
  #last = 0;

  constructor() {
    const keyspace = {
      group: groupId(1),
      replica: replicaId(1),
      setOwner: (owner: KeyspaceOwner) => (this.owner = owner),
      setAppliedIndex: () => {},
    };
    const services = { disk: { readFile: () => undefined }, map: { current: {} } };
    const failures = new FailureTracker(services as never, { ...keyspace, applied: index(0), last: index(0) });
    this.replica = new Replica(this.#dependencies(), keyspace as unknown as Keyspace, failures);
    this.replica.onRole(Role.leader, replicaId(1), term(2));
  }

  #dependencies(): HostingNode {
    let number = 0;
    const apply = (entry: Entry): ApplyResult => {
      this.applied.index = entry.index;
      this.nowMs += this.applyMs;
      return ENTRY_APPLIED;
    };
    const level = (): Level => this.level;
    const machine = {
      applied: this.applied,
      get level() {
        return level();
      },
      keyspace: { lengthOf: () => 0 },
      leaderJobs: () => [],
      trackReadyKeys: () => undefined,
      apply,
    } as unknown as StateMachine;
    const raft = {
      propose: (_: unknown, proposalId: number, data: Uint8Array) =>
        this.asked.push({ proposalId, keys: keysOf(data) }),
      readIndex: () => {},
      applied: () => {},
      close: () => {},
    };
    const dependencies = {
      clock: { timeMs: () => this.nowMs, isFarAhead: () => false },
      env: { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs, setTimer: () => {}, log: () => {} },
      raft: raft as unknown as RaftCore,
      queuedEntryBytesMax: Number.POSITIVE_INFINITY,
      onLagChanged: () => {},
      log: { pin: () => {}, release: (_: unknown, at: number) => void (this.released = at) },
      store: { full: false, addApplyTime: () => undefined },
      largeRequests: LARGE_REQUEST_LIMITS,
      meter: new WorkMeter(),
      slotLoad: new SlotLoad(),
      isDiskNearlyFull: () => false,
      admission: new AdmissionControl({
        env: { monotonicMs: () => this.nowMs, requestIteration: () => {} },
        store: { memtableBytes: 0, flush: (done) => done() },
      }),
      nextNumber: () => (number += 1),
      wake: () => {
        this.wakes += 1;
      },
      reroute: (_: unknown, items: readonly PendingRequest[]) => {
        this.waiting = [...items, ...this.waiting];
      },
      roleChanged: () => this.roleChanged(),
      createStateMachine: () => machine,
    };
    Object.defineProperty(dependencies.store, "full", { get: () => this.full });
    Object.defineProperty(dependencies.store, "writeAllowanceBytes", { get: () => this.allowanceBytes });
    return dependencies as unknown as HostingNode;
  }

  /** Routes a new write. */
  write(
    key: string,
    options: { readonly bytes?: number; readonly forwarded?: boolean; readonly spec?: CommandSpec } = {},
  ): void {
    const args = [latin1Bytes(key), new Uint8Array(options.bytes ?? 1)];
    const request: Request = {
      spec: options.spec ?? SET,
      args,
      slot: slot(0),
      redirect: false,
      allowStale: false,
      complete: (reply) => {
        expect(this.replies.has(key)).toBe(false);
        this.replies.set(key, reply);
      },
      ...(options.forwarded === true ? { returnToSender: () => this.givenBack.push(key) } : {}),
    };
    this.waiting.push({ request, args, arrivedMs: this.nowMs });
    this.drain();
  }

  /** Submits the waiting requests, as the router would. */
  drain(): void {
    while (this.waiting.length > 0 && this.replica.requests.canSubmit) {
      const { request, args } = this.waiting.shift() as PendingRequest;
      this.replica.requests.submitWrite(request, args);
    }
    this.replica.submitToRaft();
  }

  /** Sends the waiting requests to another leader, as the router would. */
  forward(): void {
    while (this.waiting.length > 0 && !this.replica.requests.hasWritesInDoubt) {
      const { args } = this.waiting.shift() as PendingRequest;
      this.forwarded.push(latin1(args[0] as Uint8Array));
    }
  }

  tick(): void {
    this.replica.tick(this.nowMs);
    this.drain();
  }

  /** The Raft core accepts the oldest proposal. */
  takes(): void {
    const { proposalId, keys } = this.asked.shift() as (typeof this.asked)[number];
    this.log.push(...keys);
    this.#last += 1;
    this.replica.onProposed(proposalId, term(2), index(this.#last));
  }

  drops(reason: DropReason): void {
    const { proposalId } = this.asked.shift() as (typeof this.asked)[number];
    this.replica.onDropped(proposalId, reason);
  }
}

function keysOf(data: Uint8Array): string[] {
  const decoder = new EntryDecoder();
  decoder.open(data, "proposal");
  const keys: string[] = [];
  while (decoder.next()) keys.push(latin1(decoder.command.args[0] as Uint8Array));
  return keys;
}

test("a leader of an old level proposes only the raise, even if a job does not ask whether it may submit", () => {
  const world = new World();
  const { requests } = world.replica;
  world.level = LEVEL_SERVED_MIN - 1;
  world.write("job");
  world.write("raise", { spec: RAISE_LEVEL });
  expect(world.asked).toEqual([]);
  for (const { request, args } of world.waiting.splice(0)) requests.submitWrite(request, args);
  world.drain();
  expect(world.asked.map(({ keys }) => keys)).toEqual([["raise"]]);
  expect(world.replies.get("job")).toMatchObject({ kind: "LOADING" });
});

test("a replica knows that an election is in progress until there is a leader", () => {
  const { replica } = new World();
  const none = replicaId(0);
  expect(replica.electing).toBe(false);
  // The leader's process is gone.
  replica.onRole(Role.follower, none, term(2));
  expect(replica.electing).toBe(false);
  // Another replica asks for votes, ...
  replica.onRole(Role.follower, none, term(3));
  expect(replica.electing).toBe(true);
  replica.onRole(Role.preCandidate, none, term(3));
  expect(replica.electing).toBe(true);
  // ... and wins the election.
  replica.onRole(Role.follower, replicaId(2), term(3));
  expect(replica.electing).toBe(false);
});

const entry = (at: number): Entry => ({
  index: index(at),
  term: term(2),
  kind: EntryKind.normal,
  data: new Uint8Array([1]),
});

test("expensive entries are applied over several iterations, in order", () => {
  const world = new World();
  world.applyMs = ADMISSION_LIMITS.applyMs / 2;
  world.replica.onCommitted(Array.from({ length: 8 }, (_, n) => entry(n + 1)));
  const applied: number[] = [];
  while (world.applied.index < 8) {
    world.wakes = 0;
    world.replica.applyAndServe();
    applied.push(world.applied.index);
    expect(world.wakes > 0).toBe(world.applied.index < 8);
  }
  expect(applied).toEqual([2, 4, 6, 8]);
});

test("a new leader proposes nothing until it has applied the committed entries of earlier terms", () => {
  const world = new World();
  world.replica.onCommitted([{ ...entry(1), term: term(1) }]);
  world.write("a");
  expect(world.asked).toEqual([]);
  world.replica.applyAndServe();
  world.drain();
  expect(world.asked).toMatchObject([{ keys: ["a"] }]);
});

test("a replica that stops voting lets the WAL drop its unapplied entries too, which may be too many to rewrite", () => {
  const world = new World();
  world.replica.onCommitted([entry(1)]);
  world.replica.applyAndServe();
  world.replica.onCommitted([entry(2), entry(3)]);
  world.replica.stopVoting();
  expect(world.released).toBe(3);
});

test("a leader proposes only while its unapplied entries are within the store's allowance", () => {
  const world = new World();
  world.allowanceBytes = 1_000;
  world.write("a", { bytes: 1_000 });
  world.takes();
  world.write("b");
  expect(world.asked).toEqual([]);
  world.allowanceBytes = 2_000;
  world.drain();
  expect(world.asked.map(({ keys }) => keys)).toEqual([["b"]]);
});

test("a leader gets a turn although other replicas keep the store's allowance used up", () => {
  const world = new World();
  world.allowanceBytes = -1;
  world.write("a");
  for (let tick = 0; tick < THROTTLED_TICKS_MAX; tick += 1) {
    expect(world.asked).toEqual([]);
    world.tick();
    world.drain();
  }
  expect(world.asked.map(({ keys }) => keys)).toEqual([["a"]]);
  world.takes();
  world.write("b");
  expect(world.asked).toEqual([]);
});

describe("a full store", () => {
  test("waiting writes get a definite error in time, because none of them was proposed", () => {
    const world = new World();
    world.full = true;
    world.write("a");
    world.write("large", { bytes: ENTRY_BYTES_TARGET });
    world.nowMs = REQUEST_MS_MAX / 2;
    world.write("b");
    world.nowMs = REQUEST_MS_MAX;
    world.tick();
    expect(world.replies.size).toBe(0);
    world.nowMs += 1;
    world.tick();
    expect([...world.replies]).toEqual([
      ["a", expect.objectContaining({ kind: "CLUSTERDOWN" })],
      ["large", expect.objectContaining({ kind: "CLUSTERDOWN" })],
    ]);
    world.full = false;
    world.tick();
    expect(world.asked.map(({ keys }) => keys)).toEqual([["b"]]);
  });

  test("a forwarded write is returned to its node, which knows its deadline", () => {
    const world = new World();
    world.full = true;
    world.write("f", { forwarded: true });
    world.nowMs = REQUEST_MS_MAX + 1;
    world.tick();
    expect(world.givenBack).toEqual(["f"]);
    expect(world.replies.size).toBe(0);
    expect(world.asked).toEqual([]);
  });

  test("committed entries wait for a flush, because they may write much more than their own size", () => {
    const world = new World();
    world.replica.onCommitted([entry(1)]);
    world.replica.applyAndServe();
    expect(world.applied.index).toBe(1);

    world.full = true;
    world.replica.onCommitted([entry(2), entry(3)]);
    world.replica.applyAndServe();
    expect(world.applied.index).toBe(1);
    world.full = false;
    world.wakes = 0;
    world.owner.onDurable(index(1));
    expect(world.wakes).toBe(1);
    world.replica.applyAndServe();
    expect(world.applied.index).toBe(3);

    // If the flush wrote only other groups' rows, the next tick wakes the replica.
    world.full = true;
    world.replica.onCommitted([entry(4)]);
    world.replica.applyAndServe();
    world.full = false;
    world.wakes = 0;
    world.tick();
    expect(world.wakes).toBeGreaterThan(0);
    world.replica.applyAndServe();
    expect(world.applied.index).toBe(4);
    world.wakes = 0;
    world.owner.onDurable(index(4));
    world.tick();
    expect(world.wakes).toBe(0);
  });
});

describe("a full Raft core", () => {
  test("drops a proposal while others are queued: their order is kept, and nothing is proposed twice", () => {
    const world = new World();
    for (const key of ["1", "2", "3", "4"]) world.write(key, { bytes: ENTRY_BYTES_TARGET });
    world.takes();
    world.drops(DropReason.full);
    // Neither the queued writes nor a new one may overtake the dropped writes.
    world.write("5");
    expect(world.asked).toEqual([]);
    world.tick();
    while (world.asked.length > 0) world.takes();
    expect(world.log).toEqual(["1", "2", "3", "4", "5"]);
  });

  test("whichever proposals it drops, the log finally holds every write once, in order", () => {
    const step = fc.oneof(fc.constantFrom("small", "large", "takes", "tick"), fc.constantFrom("full", "transferring"));
    fc.assert(
      fc.property(fc.array(step, { minLength: 5, maxLength: 80 }), (steps) => {
        const world = new World();
        let writes = 0;
        for (const what of steps) {
          if (what === "small") world.write(`${(writes += 1)}`);
          else if (what === "large") world.write(`${(writes += 1)}`, { bytes: ENTRY_BYTES_TARGET });
          else if (what === "tick") world.tick();
          else if (world.asked.length === 0) continue;
          else if (what === "takes") world.takes();
          else world.drops(what === "full" ? DropReason.full : DropReason.transferring);
        }
        for (let at = 0; at <= writes && world.log.length < writes; at += 1) {
          world.tick();
          while (world.asked.length > 0) world.takes();
        }
        expect(world.log).toEqual(Array.from({ length: writes }, (_, at) => `${at + 1}`));
      }),
    );
  });
});

describe("during a leadership transfer, writes wait at the leader", () => {
  function transferring(): World {
    const world = new World();
    world.write("0");
    world.drops(DropReason.transferring);
    world.write("1");
    expect([world.waiting, world.asked]).toEqual([[], []]);
    return world;
  }

  test("and are proposed in order if the transfer fails", () => {
    const world = transferring();
    world.tick();
    while (world.asked.length > 0) world.takes();
    expect(world.log).toEqual(["0", "1"]);
  });

  test("and go to the successor in order if the transfer succeeds", () => {
    const world = transferring();
    world.replica.onRole(Role.follower, replicaId(2), term(3));
    world.forward();
    expect(world.forwarded).toEqual(["0", "1"]);
  });
});

test("a queued write does not overtake one that the Raft core drops after reporting a new leader", () => {
  const world = new World();
  world.write("0");
  world.drops(DropReason.full);
  const filling = new Array<string>(REPLICA_PENDING_BYTES_MAX / MIB).fill("1");
  for (const key of filling) world.write(key, { bytes: MIB });
  world.write("2");
  world.tick();
  expect(world.waiting).toHaveLength(1);
  world.roleChanged = () => world.forward();
  world.replica.onRole(Role.follower, replicaId(2), term(3));
  expect(world.forwarded).toEqual([]);
  world.drops(DropReason.notLeader);
  world.forward();
  expect(world.forwarded).toEqual(["0", ...filling, "2"]);
});

test("a leader that steps down can return more reads than a function call can take as arguments", () => {
  const world = new World();
  const args = [latin1Bytes("k")];
  const request: Request = { spec: SET, args, slot: slot(0), redirect: false, allowStale: false, complete: () => {} };
  const count = 300_000;
  for (let n = 0; n < count; n += 1) world.replica.requests.submitRead(request, args, 0);
  world.replica.onRole(Role.follower, replicaId(2), term(3));
  expect(world.waiting).toHaveLength(count);
});

test("a replica accepts a limited number of reads, and the others wait in a bounded queue", () => {
  const world = new World();
  const read = { spec: commandByName(latin1Bytes("get")) as CommandSpec, args: [], slot: slot(1) };
  for (let n = 0; n < REPLICA_PENDING_READS_MAX; n += 1) {
    expect(world.replica.requests.canSubmit).toBe(true);
    world.replica.requests.submitRead({ ...read, redirect: false, allowStale: false, complete: () => {} }, [], 0);
  }
  expect(world.replica.requests.canSubmit).toBe(false);
  world.replica.submitToRaft();
  expect(world.replica.requests.canSubmit).toBe(false);
});
