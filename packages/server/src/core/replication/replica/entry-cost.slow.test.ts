import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  ENTRY_COST_MAX,
  groupId,
  INFLIGHT_COST_MAX,
  index,
  LCS_CELL_WORK_BYTES,
  LEVEL_1_TRANSACTION_WORK_MAX,
  LEVEL_2_REPLY_BYTES_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  type Level,
  latin1,
  latin1Bytes,
  replicaId,
  type Slot,
  slot,
  WORK_PER_ARGUMENT_BYTES,
} from "../../base/index.ts";
import {
  type CommandContext,
  type CommandSpec,
  commandByName,
  commandByOpcode,
  type Handler,
  level1,
  type QueuedCommand,
  type Reply,
  runHandler,
  TransactionEncoder,
  transactions,
} from "../../execution/commands/index.ts";
import { Overlay } from "../../execution/commands/machinery/runtime/overlay.ts";
import { initialSystemRows, ShardStateMachine } from "../../execution/state-machine/index.ts";
import { applyEntry } from "../../execution/state-machine/testing/apply.ts";
import { BOOTSTRAP, type Entry, EntryKind } from "../../raft/index.ts";
import type { Keyspace, Pins, Row } from "../../storage/store/index.ts";
import { World } from "../../storage/store/testing/world.ts";
import type { Proposal } from "./proposal-builder.ts";
import { ENTRY_BYTES_TARGET } from "./proposal-builder.ts";
import { Proposals } from "./proposals.ts";
import type { Request } from "./types.ts";

const SLOTS: readonly [Slot, Slot] = [slot(3), slot(4)];
const TERM = BOOTSTRAP.term;

interface Write {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Slot;
}

function write(line: string, at: Slot = SLOTS[0]): Write {
  const [name = "", ...texts] = line.split(" ");
  return { spec: commandByName(latin1Bytes(name)) as CommandSpec, args: texts.map(latin1Bytes), slot: at };
}

function exec(lines: readonly string[], at: Slot = SLOTS[0]): Write {
  const encoder = new TransactionEncoder();
  for (const line of lines) {
    const { spec, args } = write(line);
    encoder.add(spec.opcode, args);
  }
  return { spec: transactions.grow, args: [encoder.finish([])], slot: at };
}

/** The measured cost of applying one entry. */
class Cost {
  /** The size of the values that were loaded for the entry, measured before it was applied. */
  held = 0;
  /** The size of the values that its commands accessed, including repeats. Transactions count in `work` instead. */
  looked = 0;
  made = 0;
  /** The work of its transactions. */
  work = 0;
  /** The work of its other commands, and the part of it that was for their arguments. */
  plainWork = 0;
  argumentWork = 0;
}

/** A context that counts the bytes that commands write. */
class Counting implements CommandContext {
  readonly missCount = 0;
  readonly nowMs: number;
  readonly version: number;
  readonly level: Level;
  readonly workLeft: number;
  readonly replyBytesMax: number = LEVEL_2_REPLY_BYTES_MAX;
  readonly scripts: CommandContext["scripts"];
  readonly #under: CommandContext;
  readonly #cost: Cost;

  constructor(under: CommandContext, cost: Cost) {
    this.nowMs = under.nowMs;
    this.version = under.version;
    this.level = under.level;
    this.workLeft = under.workLeft;
    this.scripts = under.scripts;
    this.#under = under;
    this.pages = under.pages;
    this.#cost = cost;
  }

  readonly pages: CommandContext["pages"];

  get: CommandContext["get"] = (at, key) => this.#under.get(at, key);
  metadata: CommandContext["metadata"] = (at, key) => this.#under.metadata(at, key);
  accessCountOf: CommandContext["accessCountOf"] = (key) => this.#under.accessCountOf(key);
  exists: CommandContext["exists"] = (at, key) => this.#under.exists(at, key);
  delete: CommandContext["delete"] = (at, key) => this.#under.delete(at, key);
  isUnexpired: CommandContext["isUnexpired"] = (...args) => this.#under.isUnexpired(...args);
  expiryCutoffMs: CommandContext["expiryCutoffMs"] = (slot) => this.#under.expiryCutoffMs(slot);
  slotIn: CommandContext["slotIn"] = (database, at) => this.#under.slotIn(database, at);
  lastSwapOf: CommandContext["lastSwapOf"] = (at) => this.#under.lastSwapOf(at);
  latin1: CommandContext["latin1"] = (bytes) => this.#under.latin1(bytes);
  keyPage: CommandContext["keyPage"] = (from, count) => this.#under.keyPage(from, count);
  keysOf: CommandContext["keysOf"] = (at) => this.#under.keysOf(at);
  keyCount: CommandContext["keyCount"] = (at) => this.#under.keyCount(at);
  lengthOf: CommandContext["lengthOf"] = (at, key) => this.#under.lengthOf(at, key);
  charge: CommandContext["charge"] = (bytes) => this.#under.charge(bytes);

  put(at: Slot, key: Uint8Array, row: Row): void {
    this.change([{ slot: at, key, row }]);
  }

  change: CommandContext["change"] = (changes) => {
    for (const { row } of changes) this.#cost.made += row?.payload.length ?? 0;
    this.#under.change(changes);
  };
}

/** Measures a transaction's work up to the command that would exceed the limit, by running it without effect. */
function workDone(context: CommandContext, at: Slot, commands: Iterable<QueuedCommand>): number {
  const overlay = new Overlay(context);
  let work = 0;
  for (const { spec, args } of commands) {
    const next = level1.workOf(overlay, at, spec, args) as number;
    if (work + next > LEVEL_1_TRANSACTION_WORK_MAX) break;
    work += next;
    runHandler(spec.run as Handler, overlay, at, args);
  }
  return work;
}

/** A leader's writes and its state, with a log that commits when the test says so. */
class Leader {
  readonly world: World = new World();
  readonly keyspace: Keyspace;
  readonly machine: ShardStateMachine;
  readonly proposals: Proposals;
  readonly costMax: number;
  readonly log: Entry[] = [];
  /** The cost of the entry that is being applied. */
  cost: Cost = new Cost();
  readonly #counted: Map<number, CommandSpec> = new Map();
  #applying: Proposal | undefined;
  #last = BOOTSTRAP.index as number;
  #proposalId = 0;
  #nowMs = 1_000;

  constructor(costMax: number = ENTRY_COST_MAX, inFlightCostMax: number = Number.POSITIVE_INFINITY) {
    this.costMax = costMax;
    const store = this.world.open(0);
    this.keyspace = this.world.get<Keyspace>((done) =>
      store.createKeyspace(groupId(1), replicaId(1), initialSystemRows([replicaId(1)]), done),
    );
    this.machine = new ShardStateMachine(this.world.env, this.keyspace, (opcode) => this.#counting(opcode));
    this.keyspace.setOwner({
      hasRows: true,
      isOnlyCopy: false,
      onFreeze: () => this.machine.saveSystemRows(),
      onDurable: () => undefined,
      onFlushedToTables: () => undefined,
      onCorruption: (error) => {
        throw error;
      },
    });
    this.proposals = new Proposals(
      (at, key, hasPendingRename) => (hasPendingRename ? undefined : this.machine.keyspace.lengthOf(at, key)),
      costMax,
      inFlightCostMax,
    );
  }

  #counting(opcode: number): CommandSpec | undefined {
    const known = this.#counted.get(opcode) ?? commandByOpcode(opcode);
    if (known?.run === undefined || this.#counted.has(opcode)) return known;
    const { run } = known;
    const counting: CommandSpec = {
      ...known,
      run: (context, at, args) => {
        // All rows of the entry are in memory, and none of its commands has run.
        if (this.machine.applied.commandsApplied === 0) this.cost.held = this.#held(this.#applying as Proposal);
        if (known.commandsIn === undefined) {
          for (const key of level1.valuesOf(known, args)) this.cost.looked += context.lengthOf(at, key) as number;
          this.cost.plainWork += level1.workOf(context, at, known, args) as number;
          this.cost.argumentWork += args.length * WORK_PER_ARGUMENT_BYTES;
        } else this.cost.work += workDone(context, at, known.commandsIn(args));
        return run(new Counting(context, this.cost), at, args);
      },
    };
    this.#counted.set(opcode, counting);
    return counting;
  }

  readonly #clocks = { monotonicMs: () => this.#nowMs, timeMs: () => this.#nowMs };

  gather(...writes: readonly Write[]): void {
    for (const { spec, args, slot: at } of writes) {
      const request: Request = { spec, args, slot: at, redirect: false, allowStale: false, complete: () => undefined };
      this.proposals.add(request, args, this.#clocks, 1, false, false);
    }
  }

  /** The Raft core accepts the next proposal. */
  propose(): void {
    if (!this.proposals.canPropose(TERM)) return;
    const data = this.proposals.next(++this.#proposalId, TERM, this.#clocks);
    this.#last += 1;
    this.log.push({ index: index(this.#last), term: TERM, kind: EntryKind.normal, data });
    this.proposals.accepted(this.#proposalId, TERM, index(this.#last));
  }

  /** The Raft core drops the next proposal. Its writes and all later ones are submitted again. */
  refuse(): void {
    if (!this.proposals.canPropose(TERM)) return;
    this.proposals.next(++this.#proposalId, TERM, this.#clocks);
    const lost = this.proposals.dropped(this.#proposalId);
    this.gather(...lost.map(({ request, args }) => ({ spec: request.spec, slot: request.slot, args })));
  }

  /** Lets the waiting writes time out. */
  expire(): void {
    this.#nowMs += 1;
    this.proposals.expire(this.#nowMs);
  }

  /** Commits and applies the next entry. Returns undefined if there is none. */
  apply(): { readonly proposal: Proposal; readonly cost: Cost } | undefined {
    const entry = this.log.shift();
    if (entry === undefined) return undefined;
    const proposal = this.proposals.matchCommitted(entry).own as Proposal;
    this.#applying = proposal;
    const replies = { reply: (at: number, reply: Reply): void => proposal.reply(at, reply) };
    this.cost = new Cost();
    applyEntry(this.machine, this.keyspace, entry, replies, (rows) =>
      this.world.get<Pins>((done) => this.keyspace.fetch(rows, done)),
    );
    this.proposals.onEntryApplied();
    return { proposal, cost: this.cost };
  }

  #held({ requests }: Proposal): number {
    const keys = new Set(
      requests.flatMap(({ spec, args, slot: at }) => level1.valuesOf(spec, args).map((key) => `${at} ${latin1(key)}`)),
    );
    let bytes = 0;
    for (const name of keys) {
      const [at, key = ""] = name.split(" ");
      bytes += this.machine.keyspace.lengthOf(slot(Number(at)), latin1Bytes(key)) as number;
    }
    return bytes;
  }

  /** Empties the cache, so that nothing is known about a row until it is read again. */
  forget(): void {
    this.world.done((done) => this.world.store?.flush(done));
    this.world.runUntilIdle();
  }

  /** Applies all waiting writes, and checks that no entry costs more than the leader estimated. */
  finish(): Proposal[] {
    const proposals: Proposal[] = [];
    while (!this.proposals.empty) this.propose();
    for (let applied = this.applyWithin(); applied !== undefined; applied = this.applyWithin()) proposals.push(applied);
    return proposals;
  }

  applyWithin(): Proposal | undefined {
    const applied = this.apply();
    if (applied === undefined) return undefined;
    const { proposal, cost } = applied;
    const weighed = proposal.requests.filter(({ spec, args }) => level1.valuesOf(spec, args).length > 0).length;
    if (weighed > 1) expect(proposal.cost).toBeLessThanOrEqual(this.costMax);
    expect(cost.held).toBeLessThanOrEqual(proposal.cost);
    expect(cost.looked).toBeLessThanOrEqual(proposal.cost);
    expect(cost.work).toBeLessThanOrEqual(proposal.cost);
    expect(cost.made).toBeLessThanOrEqual(proposal.cost + proposal.bytes);
    expect(cost.plainWork).toBeLessThanOrEqual(2 * proposal.cost + proposal.bytes + cost.argumentWork);
    return proposal;
  }
}

/** Most texts are short, so that the estimates for other writes do not hide an error for a long one. */
const text: fc.Arbitrary<string> = fc
  .oneof({ weight: 5, arbitrary: fc.nat(10) }, { weight: 1, arbitrary: fc.nat(10_000) })
  .map((bytes) => "7".repeat(bytes));
const offset = fc.oneof({ weight: 5, arbitrary: fc.nat(10) }, { weight: 1, arbitrary: fc.nat(10_000) });
const key = fc.constantFrom("a", "b", "c");
const line: fc.Arbitrary<string> = fc.oneof(
  fc.tuple(key, text).map(([k, value]) => `set ${k} ${value}`),
  fc.tuple(key, text).map(([k, value]) => `append ${k} ${value}`),
  fc.tuple(key, offset).map(([k, at]) => `setrange ${k} ${at} x`),
  fc.tuple(key, offset).map(([k, at]) => `setbit ${k} ${8 * at} 1`),
  fc.tuple(key, offset).map(([k, at]) => `bitfield ${k} set u8 ${8 * at} 1 get u4 1`),
  fc.tuple(key, key).map(([k, to]) => `copy ${k} ${to} replace`),
  fc.tuple(key, key).map(([k, to]) => `rename ${k} ${to}`),
  fc.tuple(key, key, key).map(([k, other, to]) => `bitop or ${to} ${k} ${other}`),
  fc
    .tuple(key, fc.constantFrom("set % 1e300", "incrbyfloat % 1", "incr %", "set % 1 get", "getdel %", "del %"))
    .map(([k, form]) => form.replace("%", k)),
);
const queued = fc.oneof(
  { weight: 3, arbitrary: line },
  fc.tuple(key, key).map(([k, other]) => `lcs ${k} ${other} len`),
  key.map((k) => `bitcount ${k}`),
);
const at = fc.constantFrom(...SLOTS);
const step: fc.Arbitrary<(leader: Leader) => void> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.tuple(line, at).map(
      ([one, where]) =>
        (leader: Leader) =>
          leader.gather(write(one, where)),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(fc.array(queued, { minLength: 1, maxLength: 5 }), at).map(
      ([lines, where]) =>
        (leader: Leader) =>
          leader.gather(exec(lines, where)),
    ),
  },
  { weight: 4, arbitrary: fc.constant((leader: Leader) => leader.propose()) },
  { weight: 4, arbitrary: fc.constant((leader: Leader) => void leader.applyWithin()) },
  fc.constant((leader: Leader) => void leader.finish()),
  fc.constant((leader: Leader) => leader.refuse()),
  fc.constant((leader: Leader) => leader.expire()),
  fc.constant((leader: Leader) => leader.forget()),
);

// With a limit of 0, each command that has a cost gets its own entry, and so is checked alone.
test.each([0, 50_000])(
  "no entry exceeds its leader's cost estimate, whatever is in flight: with a limit of %i bytes",
  (costMax) => {
    fc.assert(
      fc.property(fc.array(step, { minLength: 50, maxLength: 150, size: "max" }), (steps) => {
        const leader = new Leader(costMax);
        for (const take of steps) take(leader);
        leader.finish();
      }),
      { numRuns: 50 },
    );
  },
  60_000,
);

describe("commands on values that grow through writes in flight", () => {
  const MIB = 1 << 20;
  const COUNT = 40;
  const LIMIT = 8 * MIB;
  const grow = (n: number): Write => write(`setrange k${n} ${MIB - 1} x`);

  test("are divided into entries as if the values were already long", () => {
    const leader = new Leader(LIMIT);
    for (let n = 0; n < COUNT; n += 1) leader.gather(write(`set k${n} 1`));
    leader.finish();
    for (let n = 0; n < COUNT; n += 1) leader.gather(grow(n));
    for (let n = 0; n < COUNT; n += 1) leader.gather(write(`append k${n} x`));
    const appends = leader.finish().filter(({ requests }) => requests[0]?.spec.name === "append");
    expect(appends.length).toBeGreaterThanOrEqual((COUNT * MIB) / LIMIT);
  });

  test("also if the length comes from another key", () => {
    const leader = new Leader(LIMIT);
    leader.gather(grow(0));
    leader.finish();
    for (let n = 1; n < COUNT; n += 1) leader.gather(write(`copy k0 k${n}`));
    for (let n = 1; n < COUNT; n += 1) leader.gather(write(`append k${n} x`));
    for (const { requests } of leader.finish()) expect(requests.length).toBeLessThanOrEqual(LIMIT / MIB);
  });

  test("an entry has at most as many values of the maximum size as one engine read fetches", () => {
    const leader = new Leader();
    for (let n = 0; n < COUNT; n += 1) leader.gather(write(`setrange k${n} ${LEVEL_2_VALUE_BYTES_MAX - 1} x`));
    for (let n = 0; n < COUNT; n += 1) leader.gather(write(`append k${n} x`));
    while (!leader.proposals.empty) leader.propose();
    // None of the writes has been applied yet.
    const counts = leader.log.map(({ data }) => new DataView(data.buffer, data.byteOffset).getUint16(9, true));
    expect(counts).toEqual([...Array.from({ length: COUNT }, () => 1), 32, 8]);
  });
});

test("a transaction's estimate includes the values that its commands create for each other", () => {
  const leader = new Leader();
  leader.gather(write("setrange long 1000000 x"));
  leader.finish();
  const counts = Array.from({ length: 50 }, () => "bitcount short");
  leader.gather(exec(["copy long short", ...counts]), exec(["setrange short 1000000 x", ...counts]));
  leader.finish();
  expect(leader.cost.work).toBeGreaterThan(50_000_000);
});

test("applied writes are forgotten, so a value that was briefly long is cheap again", () => {
  const leader = new Leader();
  leader.gather(write(`setrange k ${LEVEL_2_VALUE_BYTES_MAX - 1} x`), write("copy k l"), write("del k l"));
  leader.finish();
  leader.gather(write("append k x"), write("append l x"));
  const [proposal] = leader.finish();
  expect(proposal?.cost).toBeLessThan(1_000);
});

test("each transaction at the work limit has an entry of its own", () => {
  const leader = new Leader();
  leader.gather(write(`set a ${"1".repeat(1_400)}`), write(`set b ${"2".repeat(1_400)}`));
  leader.finish();
  const costly = exec(["set c 1", ...Array.from({ length: 8 }, () => "lcs a b len")]);
  for (let n = 0; n < 300; n += 1) leader.gather(costly);
  while (!leader.proposals.empty) leader.propose();
  expect(leader.log).toHaveLength(300);
  const proposal = leader.applyWithin();
  // The transaction ends before the LCS whose table would exceed the limit.
  expect(leader.cost.work).toBeGreaterThan(LEVEL_1_TRANSACTION_WORK_MAX - 1_400 ** 2 * LCS_CELL_WORK_BYTES);
  expect(leader.cost.work).toBeLessThanOrEqual(proposal?.cost as number);
});

test("a leader with a backlog of work stops proposing until it has applied some of it", () => {
  const leader = new Leader(ENTRY_COST_MAX, INFLIGHT_COST_MAX);
  // The value's length is unknown.
  leader.gather(write("set k x"));
  leader.finish();
  leader.forget();
  const commands = (4 * INFLIGHT_COST_MAX) / LEVEL_2_VALUE_BYTES_MAX;
  for (let n = 0; n < commands; n += 1) leader.gather(write("append k x"));
  const entries = INFLIGHT_COST_MAX / ENTRY_COST_MAX;
  for (let n = 0; n < 4 * entries; n += 1) leader.propose();
  expect(leader.log).toHaveLength(entries);
  leader.applyWithin();
  for (let n = 0; n < 4 * entries; n += 1) leader.propose();
  expect(leader.log).toHaveLength(entries);
  // All writes complete.
  while (!leader.proposals.empty) {
    leader.propose();
    leader.applyWithin();
  }
});

test("ordinary transactions share an entry up to its size limit", () => {
  const leader = new Leader();
  const ordinary = (n: number): Write =>
    exec([`set s${n} ${"v".repeat(50)}`, `incr n${n}`, `append l${n} more`, `get s${n}`, `expire s${n} 100`]);
  const clients = 200;
  for (let n = 0; n < clients; n += 1) leader.gather(ordinary(n));
  leader.finish();
  for (let n = 0; n < clients; n += 1) leader.gather(ordinary(n));
  const [proposal, ...others] = leader.finish();
  expect(others).toEqual([]);
  expect(proposal?.requests).toHaveLength(clients);
  // The cost is far from its limit, so an entry would reach its size limit first.
  expect((proposal as Proposal).cost / ENTRY_COST_MAX).toBeLessThan(1);
  expect((proposal as Proposal).bytes).toBeLessThan(ENTRY_BYTES_TARGET);
});
