import { expect } from "vitest";
import { groupId, index, LEVEL_NEWEST, latin1Bytes, replicaId, type Slot, slot } from "../../../base/index.ts";
import type { RangeResult } from "../../../env/index.ts";
import { BOOTSTRAP, type Entry, EntryKind } from "../../../raft/index.ts";
import { listKeys } from "../../../replication/replica/all-keys.ts";
import { keyClass, prefixStart } from "../../../storage/store/engine-format.ts";
import { type IncomingSnapshot, type Keyspace, type Pins, type Store } from "../../../storage/store/index.ts";
import { chunksOf } from "../../../storage/store/testing/steps.ts";
import { World } from "../../../storage/store/testing/world.ts";
import {
  type CommandSpec,
  commandByName,
  commandByOpcode,
  LOGGED_READ_OPCODES_FROM,
  type Reply,
  shardCommandOf,
  TransactionEncoder,
  transactions,
  validateCommand,
} from "../../commands/index.ts";
import { shown } from "../../commands/testing/rows.ts";
import type { ScriptDependencies } from "../../scripting/index.ts";
import { initialSystemRows } from "../applied.ts";
import type { RestartTracker } from "../cache-misses/restart-tracker.ts";
import { EntryEncoder, type SessionHeader } from "../entry.ts";
import { LOWERING_CODEC } from "../features/log-time-format.ts";
import { encodeFieldsMax } from "../internal-commands.ts";
import { type KeyList, type KeysToList } from "../keyspace/listed-slots.ts";
import { encodeLevel } from "../level-state.ts";
import { Opcode } from "../opcodes.ts";
import { encodeSessionNumber } from "../sessions/client-sessions.ts";
import { ShardStateMachine } from "../shard-state-machine.ts";
import type { ShardLimits } from "../types.ts";

export const SLOT: Slot = slot(3);

/** The entries of a shard. A line is a command, `exec a ; b` a transaction, and `logged get a` a logged read. */
export class Entries {
  readonly all: Entry[] = [];
  logTimeMs = 1_000;
  /** The slot of the commands of `add`. */
  slot: Slot = SLOT;

  /** Later entries are applied at this level. */
  raise(level: number = LEVEL_NEWEST): this {
    this.#add((encoder) => encoder.add(Opcode.level, SLOT, undefined, [encodeLevel(level)]));
    return this;
  }

  add(...lines: readonly string[]): Entry {
    return this.#add((encoder) => {
      for (const line of lines) {
        const [opcode, args] = parse(line);
        encoder.add(opcode, this.slot, undefined, args);
      }
    });
  }

  /** Adds a write in a session. The line `open` opens a node's session, and `open BASE` that of a client. */
  addNumbered(header: SessionHeader, line: string, memoryShare?: number): Entry {
    const [opcode, args] = parse(line);
    return this.#add((encoder) => encoder.add(opcode, SLOT, header, args, undefined, false, false, memoryShare));
  }

  /** Adds one command whose arguments may have any bytes. */
  addWords(name: string, ...args: readonly (string | Uint8Array)[]): Entry {
    const { opcode } = commandByName(latin1Bytes(name)) as CommandSpec;
    const given = args.map((arg) => (typeof arg === "string" ? latin1Bytes(arg) : arg));
    return this.#add((encoder) => encoder.add(opcode, SLOT, undefined, given));
  }

  #add(fill: (encoder: EntryEncoder) => void): Entry {
    const encoder = new EntryEncoder();
    fill(encoder);
    const data = encoder.finish(this.logTimeMs);
    const at = index(BOOTSTRAP.index + 1 + this.all.length);
    const entry = { index: at, term: BOOTSTRAP.term, kind: EntryKind.normal, data };
    this.all.push(entry);
    return entry;
  }
}

/** Whether a node would accept the command, and whether it can be written as a line. Others never reach an entry. */
export function isAdmitted([name = "", ...args]: readonly string[], level?: number): boolean {
  const given = args.map(latin1Bytes);
  const spec = shardCommandOf(commandByName(latin1Bytes(name)) as CommandSpec, given);
  return typeof validateCommand(spec, given, undefined, level) === "number" && args.every((word) => !/^$| /.test(word));
}

function parse(line: string): [opcode: number, args: Uint8Array[]] {
  const [name = "", ...args] = line.split(" ");
  if (name === "exec") return exec(line.slice(5).split(" ; "));
  if (name === "logged") {
    const [opcode, given] = parse(args.join(" "));
    return [LOGGED_READ_OPCODES_FROM + opcode, given];
  }
  if (name === "open") return [Opcode.sessionOpen, args.map((base) => encodeSessionNumber(Number(base)))];
  if (name === "flushall") return [Opcode.clearKeys, []];
  if (name === "clear") return [Opcode.collectPages, []];
  if (name === "swap") return [Opcode.swap, [Uint8Array.from(args, Number)]];
  if (name === "end-members")
    return [Opcode.expireFields, [latin1Bytes(args[0] as string), encodeFieldsMax(Number(args[1]))]];
  if (name === "lower") {
    const [toMs = 0, fromMs = 0, batchVersion = 0, slotsVersion = 0] = args.map(Number);
    return [Opcode.lowerTime, [LOWERING_CODEC.encode({ toMs, fromMs, batchVersion, slotsVersion })]];
  }
  if (name === "unknown") return [0x0fff, []];
  const given = args.map(latin1Bytes);
  return [shardCommandOf(commandByName(latin1Bytes(name)) as CommandSpec, given).opcode, given];
}

/** A line `key@version` or `key@version@deadline` watches a key. A line `1 get key` runs in database 1, and `bounded get key` has bounds. */
function exec(lines: readonly string[]): [opcode: number, args: Uint8Array[]] {
  const encoder = new TransactionEncoder();
  const watched = lines
    .filter((line) => line.includes("@"))
    .map((line) => line.split("@") as [string, string, string?]);
  for (const line of lines) {
    if (line.includes("@")) continue;
    const [, database = 0, bounded, command = ""] = /^(?:(\d+) )?(bounded )?(.*)$/s.exec(line) ?? [];
    encoder.add(...parse(command), Number(database), bounded !== undefined);
  }
  const versions = watched.map(([key, version]) => ({ key: latin1Bytes(key), version: Number(version) }));
  return [transactions.grow.opcode, [encoder.finish(versions, Number(watched[0]?.[2] ?? 0))]];
}

/** One replica's state. Tests can run it without a cache, make it yield after each command, and crash it there. */
export class Replica {
  world: World = new World();
  keyspace!: Keyspace;
  machine!: ShardStateMachine;
  readonly replies: Map<string, string> = new Map();
  /** The number of times that a command has waited for rows or for a list of keys. */
  waits = 0;
  /** Each reply with the text that it had when it was produced. A real reply is sent later, so it must not change. */
  readonly #given: { readonly reply: Reply; readonly text: string }[] = [];
  readonly #cacheBytes: number;
  readonly #limits: ShardLimits;
  readonly #dependencies: ScriptDependencies | undefined;
  readonly #blockWords: number | undefined;

  /** `blockWords` is the size of the store's memory blocks (see `StoreOptions`). */
  constructor(cacheBytes: number, limits: ShardLimits = {}, blockWords?: number, dependencies?: ScriptDependencies) {
    this.#dependencies = dependencies;
    this.#blockWords = blockWords;
    this.#cacheBytes = cacheBytes;
    this.#limits = { clockCheckBytes: 0, ...limits };
    this.#open();
  }

  #open(): void {
    const store = this.world.open(
      this.#cacheBytes,
      undefined,
      this.#blockWords === undefined ? {} : { blockWords: this.#blockWords },
    );
    const system = initialSystemRows([replicaId(1)]);
    this.#begin(
      store.keyspaces[0] ??
        this.world.get<Keyspace>((done) => store.createKeyspace(groupId(1), replicaId(1), system, done)),
    );
  }

  #begin(keyspace: Keyspace): void {
    this.keyspace = keyspace;
    const machine = new ShardStateMachine(
      this.world.env,
      this.keyspace,
      commandByOpcode,
      undefined,
      this.#limits,
      this.#dependencies,
    );
    this.machine = machine;
    this.keyspace.setOwner({
      get hasRows() {
        return machine.hasRows;
      },
      isOnlyCopy: false,
      onFreeze: () => machine.saveSystemRows(),
      onDurable: () => undefined,
      onFlushedToTables: () => undefined,
      onCorruption: (error) => {
        throw error;
      },
    });
  }

  flush(): void {
    this.world.done((done) => this.world.store?.flush(done));
    this.world.runUntilIdle();
  }

  /** Simulates a power failure. The replica continues from what was flushed. */
  crash(): void {
    this.world = this.world.crash();
    this.#open();
  }

  /** Continues on another node, which has only a snapshot of this replica. */
  move(): void {
    const chunks = chunksOf(this.world, this.keyspace);
    this.world = new World();
    this.#open();
    const { world } = this;
    const stage = world.get<IncomingSnapshot>((done) => world.store?.receiveSnapshot(this.keyspace, "snapshot", done));
    for (const chunk of chunks) expect(world.get<boolean>((done) => stage.add(chunk, done))).toBe(true);
    world.done((done) => stage.commit(done));
    this.#begin(stage.keyspace);
  }

  /**
   * Applies the unapplied entries. `between` is called wherever the replica may yield, and returns true if it has
   * crashed, or moved.
   */
  apply({ all }: Entries, between: () => boolean = () => false): void {
    const pins: Pins[] = [];
    const release = (): void => pins.splice(0).forEach((each) => each.release());
    for (let next = this.#next(all); next !== undefined; next = this.#next(all)) {
      const { index: at } = next;
      const { commandsApplied: done } = this.machine.applied;
      const sink = { reply: (n: number, reply: Reply) => this.#recordReply(`${at} ${n}`, this.#give(reply)) };
      const result = this.machine.apply(next, sink, () => true);
      this.keyspace.setAppliedIndex(this.machine.applied.index);
      if (result.kind === "applied" || this.machine.applied.commandsApplied > done) release();
      if (between()) pins.length = 0;
      else if (result.kind === "cacheMiss") {
        this.waits += 1;
        if (result.keysToList !== undefined) this.#listKeys(result.keysToList);
        if (result.rows.length > 0)
          pins.push(this.world.get<Pins>((arrived) => this.keyspace.fetch(result.rows, arrived)));
      }
    }
  }

  #listKeys(wanted: KeysToList): void {
    const { world, keyspace } = this;
    const options = { wanted, withExpiries: true, isOver: () => false };
    this.machine.provideKeyList(world.get<KeyList>((done) => listKeys(world.store as Store, keyspace, options, done)));
  }

  #give(reply: Reply): string {
    const text = shown(reply);
    this.#given.push({ reply, text });
    return text;
  }

  /** Checks that later writes have not changed any reply. */
  expectRepliesToStay(): void {
    expect(this.#given.map(({ reply }) => shown(reply))).toEqual(this.#given.map(({ text }) => text));
  }

  /** A command that runs again after a crash must give the same reply. */
  #recordReply(position: string, reply: string): void {
    const earlier = this.replies.get(position);
    if (earlier !== undefined) expect(earlier).toBe(reply);
    this.replies.set(position, reply);
  }

  #next(all: readonly Entry[]): Entry | undefined {
    return all.find((entry) => entry.index > this.machine.applied.index);
  }

  read(line: string, at: Slot = SLOT): string {
    const [opcode, args] = parse(line);
    return this.#read(commandByOpcode(opcode) as CommandSpec, args, at);
  }

  #read(spec: CommandSpec, args: readonly Uint8Array[], at: Slot = SLOT): string {
    const pins: Pins[] = [];
    let restarts: RestartTracker | undefined;
    for (;;) {
      const reply = this.machine.reads.run(spec, at, args, 0, Number.POSITIVE_INFINITY, 1, undefined, restarts);
      if (typeof reply !== "symbol") {
        for (const each of pins) each.release();
        return this.#give(reply);
      }
      this.waits += 1;
      const missing = this.machine.reads.missingRows;
      restarts = this.machine.reads.recordCacheMiss?.(restarts);
      pins.push(this.world.get<Pins>((done) => this.keyspace.fetch(missing, done)));
    }
  }

  /** The number of rows of this class that the engine has in databases 0 and 1. */
  rowsOf(rowClass: number): number {
    const spaces = [0, 1].flatMap((database) => this.keyspace.database(database) ?? []);
    return spaces.reduce((sum, { prefix }) => {
      const [from, to] = [0, 1].map((more) => prefixStart(prefix + more)) as [Uint8Array, Uint8Array];
      const all = { from, to, rowsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER, values: false };
      const { rows } = this.world.get<RangeResult>((done) => this.world.engine.range(all, done));
      return sum + rows.filter(([key]) => keyClass(key) === rowClass).length;
    }, 0);
  }

  /** The reply of the shard to WATCH: the key's version, and possibly the time at which a field of it expires. */
  watch(key: string): number[] {
    return this.#read(transactions.watch, [latin1Bytes(key)])
      .slice(1, -1)
      .split(" ")
      .map(Number);
  }

  versionOf(key: string): number {
    const row = this.machine.reads.run(transactions.watch, SLOT, [latin1Bytes(key)], 0, Number.POSITIVE_INFINITY, 1);
    const [version] = typeof row === "symbol" || row.type !== "array" ? [] : row.items;
    return version?.type === "integer" ? Number(version.value) : Number.NaN;
  }
}
