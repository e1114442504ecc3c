import { beforeEach, describe, expect, test } from "vitest";
import {
  groupId,
  LEVEL_1_TRANSACTION_WORK_MAX,
  LEVEL_2_COMMAND_VALUES_BYTES_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  latin1Bytes,
  replicaId,
  type Slot,
  slot,
  WORK_PER_ARGUMENT_BYTES,
} from "../../../base/index.ts";
import { BOOTSTRAP, type Entry, EntryKind } from "../../../raft/index.ts";
import type { Keyspace, Pins, RowToFetch } from "../../../storage/store/index.ts";
import { World } from "../../../storage/store/testing/world.ts";
import {
  type CommandSpec,
  commandByName,
  commandByOpcode,
  estimatedCostOf,
  type Reply,
  TransactionEncoder,
  transactions,
} from "../../commands/index.ts";
import { initialSystemRows } from "../applied.ts";
import { EntryEncoder } from "../entry.ts";
import { ShardStateMachine } from "../shard-state-machine.ts";
import { applyEntry } from "../testing/apply.ts";

const MIB = 1 << 20;
const GROUP = groupId(1);
const SLOT: Slot = slot(3);
/** This is one value more than the limit allows. */
const COUNT = LEVEL_2_COMMAND_VALUES_BYTES_MAX / MIB + 1;
const KEYS = Array.from({ length: COUNT }, (_, i) => `k${i}`);

interface Command {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
}

function command(name: string, ...args: readonly (string | Uint8Array)[]): Command {
  const spec = commandByName(latin1Bytes(name)) as CommandSpec;
  return { spec, args: args.map((arg) => (typeof arg === "string" ? latin1Bytes(arg) : arg)) };
}

function exec(spec: CommandSpec, ...commands: readonly Command[]): Command {
  const encoder = new TransactionEncoder();
  for (const one of commands) encoder.add(one.spec.opcode, one.args);
  return { spec, args: [encoder.finish([])] };
}

const firstBytes = (keys: readonly string[]): Command[] => keys.map((key) => command("getrange", key, "0", "0"));

/** A replica's state on a store of its own: entries are applied as the replica does. */
class Replica {
  readonly world: World = new World();
  readonly keyspace: Keyspace;
  readonly machine: ShardStateMachine;
  /** Evicts all flushed rows before each entry. */
  readonly #forgetful: boolean;

  constructor(forgetful: boolean) {
    this.#forgetful = forgetful;
    const store = this.world.open(forgetful ? 0 : 1024 * MIB);
    const system = initialSystemRows([replicaId(1)]);
    this.keyspace = this.world.get<Keyspace>((done) => store.createKeyspace(GROUP, replicaId(1), system, done));
    this.machine = new ShardStateMachine(this.world.env, this.keyspace, commandByOpcode);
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
  }

  apply(entry: Entry): Reply[] {
    if (this.#forgetful) {
      this.world.done((done) => this.world.store?.flush(done));
      this.world.runUntilIdle();
      expect(this.world.store?.stats.cacheBytes).toBe(0);
    }
    const replies: Reply[] = [];
    let fetches = 0;
    const fetch = (rows: readonly RowToFetch[]): Pins => {
      fetches += 1;
      expect(fetches).toBeLessThan(5);
      return this.world.get<Pins>((done) => this.keyspace.fetch(rows, done));
    };
    applyEntry(this.machine, this.keyspace, entry, { reply: (_, reply) => replies.push(reply) }, fetch);
    return replies;
  }

  read({ spec, args }: Command): Reply {
    const pins: Pins[] = [];
    for (;;) {
      const reply = this.machine.reads.run(spec, SLOT, args, 0, Number.POSITIVE_INFINITY, 1);
      if (typeof reply !== "symbol") {
        for (const each of pins) each.release();
        return reply;
      }
      const needs = this.machine.reads.missingRows;
      pins.push(this.world.get<Pins>((done) => this.keyspace.fetch(needs, done)));
      expect(pins.length).toBeLessThan(5);
    }
  }
}

/** One replica has every row in memory, the other none: what they answer and hold must be the same. */
class Pair {
  readonly warm: Replica = new Replica(false);
  readonly cold: Replica = new Replica(true);
  logTimeMs = 1_000;

  /** One entry. */
  write(...commands: readonly Command[]): Reply[] {
    const encoder = new EntryEncoder();
    for (const { spec, args } of commands) encoder.add(spec.opcode, SLOT, undefined, args);
    const { applied } = this.warm.machine;
    const data = encoder.finish(this.logTimeMs);
    const entry = { index: (applied.index + 1) as Entry["index"], term: BOOTSTRAP.term, kind: EntryKind.normal, data };
    const replies = this.warm.apply(entry);
    expect(this.cold.apply(entry)).toEqual(replies);
    expect(this.cold.machine.keyspace.keys).toBe(this.warm.machine.keyspace.keys);
    return replies;
  }

  read(one: Command): Reply {
    const reply = this.warm.read(one);
    expect(this.cold.read(one)).toEqual(reply);
    return reply;
  }
}

const value = new Uint8Array(MIB).fill(0x61);
const REFUSED = expect.objectContaining({ type: "error", text: expect.stringContaining("SHERD_VALUES_TOO_LARGE") });

describe("a command that reads many large values", () => {
  let pair: Pair;
  beforeEach(() => {
    pair = new Pair();
    for (const key of KEYS) pair.write(command("set", key, value));
  });

  test("is refused on every replica, whatever it has in memory, and has no effect", () => {
    const [reply] = pair.write(exec(transactions.write, ...firstBytes(KEYS), command("set", "mark", "1")));
    expect(reply).toEqual(REFUSED);
    expect(pair.read(command("exists", "mark"))).toMatchObject({ value: 0 });
    expect(pair.write(command("bitop", "or", "mark", ...KEYS))).toEqual([REFUSED]);
    expect(pair.read(exec(transactions.read, ...firstBytes(KEYS)))).toEqual(REFUSED);
    // The replica that had nothing in memory did not have all of it at any moment.
    expect(pair.cold.world.store?.stats.pinnedBytes).toBe(0);
  });

  test("runs if they are within the limit, where a repeated key counts once", () => {
    const fewer = KEYS.slice(1);
    const [reply] = pair.write(
      exec(transactions.write, ...firstBytes(fewer), ...firstBytes(fewer), command("set", "mark", "1")),
    );
    expect(reply).toMatchObject({ type: "array", items: { length: 2 * fewer.length + 1 } });
  });

  test("is decided by the state before its entry, including values that earlier commands of the entry delete", () => {
    const all = exec(transactions.write, ...firstBytes(KEYS), command("set", "mark", "1"));
    expect(pair.write(command("del", ...KEYS.slice(0, 9)), all)).toEqual([{ type: "integer", value: 9 }, REFUSED]);
    expect(pair.write(all)).toMatchObject([{ type: "array" }]);
  });

  test("does not count expired keys that are still stored", () => {
    pair.write(command("pexpire", "k0", "1000"));
    const all = exec(transactions.write, ...firstBytes(KEYS), command("set", "mark", "1"));
    expect(pair.write(all)).toEqual([REFUSED]);
    pair.logTimeMs += 1_000;
    expect(pair.write(all)).toMatchObject([{ type: "array" }]);
  });
});

test("commands that read no values are not limited, and keep none in memory", () => {
  const pair = new Pair();
  for (const key of KEYS) pair.write(command("set", key, value));
  expect(pair.read(command("exists", ...KEYS))).toMatchObject({ value: COUNT });
  expect(pair.read(command("strlen", "k1"))).toMatchObject({ value: MIB });
  const lengths = KEYS.map((key) => command("strlen", key));
  expect(pair.read(exec(transactions.read, ...lengths))).toMatchObject({ items: { length: COUNT } });
  expect(pair.write(command("mset", ...KEYS.slice(0, 9).flatMap((key) => [key, "1"])))).toMatchObject([{ text: "OK" }]);
  expect(pair.write(command("del", ...KEYS))).toEqual([{ type: "integer", value: COUNT }]);
  expect(pair.warm.machine.keyspace.keys).toBe(0);
});

test("a transaction that makes many copies of a large value is refused and has no effect", () => {
  const pair = new Pair();
  pair.write(command("set", "from", new Uint8Array(8 * MIB)));
  const copies = (count: number): Command =>
    exec(transactions.grow, ...Array.from({ length: count }, (_, i) => command("copy", "from", `to${i}`, "replace")));
  expect(pair.write(copies(17))).toMatchObject([{ type: "error" }]);
  expect(pair.warm.machine.keyspace.keys).toBe(1);
  expect(pair.write(copies(3))).toMatchObject([{ items: [{ value: 1 }, { value: 1 }, { value: 1 }] }]);
});

test("the estimated cost of a write comes from the value lengths in memory", () => {
  const pair = new Pair();
  pair.write(command("set", "large", value), command("set", "small", "1"));
  pair.write(command("set", "other", "1"));
  const bytes = ({ spec, args }: Command, { machine } = pair.warm): number =>
    estimatedCostOf(spec, SLOT, args, {
      maxLengthOf: (at, key) => machine.keyspace.lengthOf(at, key) ?? LEVEL_2_VALUE_BYTES_MAX,
    });
  expect(pair.warm.machine.keyspace.lengthOf(SLOT, latin1Bytes("none"))).toBe(0);
  expect(pair.cold.machine.keyspace.lengthOf(SLOT, latin1Bytes("large"))).toBeUndefined();
  expect(bytes(command("append", "large", "x"))).toBe(MIB);
  expect(bytes(command("append", "large", "x"), pair.cold)).toBe(LEVEL_2_VALUE_BYTES_MAX);
  expect(bytes(command("incr", "small"))).toBe(1);
  expect(bytes(command("getdel", "large"))).toBe(MIB);
  expect(bytes(command("copy", "large", "small"))).toBe(MIB);
  pair.write(command("json.set", "document", "$", `"${"x".repeat(2 * MIB - 2)}"`));
  expect(bytes(command("json.strappend", "document", '"x"'))).toBe(2 * MIB);
  // These commands do not read the value.
  for (const one of [command("set", "large", "x"), command("del", "large"), command("mset", "large", "x")]) {
    expect(bytes(one, pair.cold)).toBe(0);
  }
  expect(bytes(command("set", "large", "x", "get"))).toBe(MIB);
  expect(bytes(command("bitop", "or", "to", "large", "small"))).toBe(MIB + 1);
  const short = bytes(exec(transactions.write, command("append", "small", "x"), command("set", "large", "x")));
  expect(short).toBeGreaterThan(4 * WORK_PER_ARGUMENT_BYTES);
  expect(short).toBeLessThan(5 * WORK_PER_ARGUMENT_BYTES);
  const grow = exec(transactions.grow, ...Array.from({ length: 200 }, (_, i) => command("copy", "large", `to${i}`)));
  expect(bytes(grow)).toBe(LEVEL_2_COMMAND_VALUES_BYTES_MAX + LEVEL_1_TRANSACTION_WORK_MAX);
});
