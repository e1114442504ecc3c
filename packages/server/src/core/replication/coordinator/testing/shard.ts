import {
  type GroupId,
  index,
  LEVEL_NEWEST,
  type Level,
  replicaId,
  type Slot,
  slot,
  term,
} from "../../../base/index.ts";
import type { RangeResult } from "../../../env/index.ts";
import { type CommandSpec, commandByOpcode, type Reply, type ShardOf } from "../../../execution/commands/index.ts";
import { testLua } from "../../../execution/scripting/testing/lua.ts";
import {
  decodeLastSlot,
  EntryEncoder,
  encodeLevel,
  initialSystemRows,
  type KeyList,
  type KeysToList,
  Opcode,
  type SessionHeader,
  ShardStateMachine,
  TRANSFER_STEP_CODEC,
} from "../../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../../raft/index.ts";
import { keyClass, prefixStart, RowClass } from "../../../storage/store/engine-format.ts";
import { type Keyspace, type Pins } from "../../../storage/store/index.ts";
import { World } from "../../../storage/store/testing/world.ts";
import { listKeys } from "../../replica/all-keys.ts";
import { MOVE_LIMITS, type MoveLimits, SlotLoad } from "../../replica/index.ts";
import { SlotExports } from "../../replica/slot-export.ts";
import { readSlotStats } from "../../replica/slot-stats.ts";

const CACHE_BYTES = 8 * 1024 * 1024;
/** A block of this size holds a row with the longest key. */
const BLOCK_WORDS = 8_192;

let draws = 0;

/** A shard's state machine on a store of its own, without Raft. Every command is an entry. */
export class TestShard {
  readonly group: GroupId;
  world: World = new World();
  machine!: ShardStateMachine;
  term = 1;
  onEntry: ((entry: Entry) => void) | undefined;
  readonly #moveLimits: MoveLimits;
  #keyspace!: Keyspace;
  #exports!: SlotExports;
  readonly #shardOf: ShardOf;
  readonly #clock: { readonly nowMs: number };

  constructor(
    group: GroupId,
    shardOf: ShardOf,
    clock: { readonly nowMs: number },
    seed: number,
    moveLimits: MoveLimits = MOVE_LIMITS,
    level: Level = LEVEL_NEWEST,
  ) {
    this.#moveLimits = moveLimits;
    this.group = group;
    this.#shardOf = shardOf;
    this.#clock = clock;
    this.#open();
    const seeds = new Uint8Array(Uint32Array.of(seed, seed * 7919).buffer);
    this.apply(Opcode.level, slot(0), [encodeLevel(level), seeds]);
  }

  #open(): void {
    const store = this.world.open(CACHE_BYTES, undefined, { blockWords: BLOCK_WORDS });
    const system = initialSystemRows([replicaId(1)]);
    const keyspace =
      store.keyspaces[0] ??
      this.world.get<Keyspace>((done) => store.createKeyspace(this.group, replicaId(1), system, done));
    const scripts = { lua: testLua, shardOf: this.#shardOf, onEffect: () => undefined };
    const machine = new ShardStateMachine(this.world.env, keyspace, commandByOpcode, undefined, {}, scripts);
    this.#keyspace = keyspace;
    this.machine = machine;
    this.#exports = this.#newExports();
    keyspace.setOwner({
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

  get keyspace(): Keyspace {
    return this.#keyspace;
  }

  #newExports(): SlotExports {
    const env = { ...this.world.env, random32: () => (draws += 1), monotonicMs: () => this.#clock.nowMs };
    const node = { env, store: this.world.store!, moveLimits: this.#moveLimits };
    return new SlotExports(node, { stateMachine: this.machine, keyspace: this.#keyspace });
  }

  /** Another replica, with the same rows, answers the requests for chunks. The result returns to the present one. */
  changeExporter(): () => void {
    const before = this.#exports;
    this.#exports = this.#newExports();
    return () => {
      this.#exports = before;
    };
  }

  slotStats(from: Slot, args: readonly Uint8Array[]): Reply {
    const node = { env: this.world.env, store: this.world.store!, slotLoad: new SlotLoad() };
    const replica = { stateMachine: this.machine, keyspace: this.#keyspace };
    return this.world.get<Reply>((done) => readSlotStats(node, replica, { from, to: decodeLastSlot(args[0]!) }, done));
  }

  /** Starts again from the stored state, with an empty cache. */
  restart(): void {
    this.world.done((done) => this.world.store?.flush(done));
    this.world.runUntilIdle();
    this.world = this.world.crash();
    this.#open();
  }

  /** The number of B+tree pages in database 0 of the engine. */
  storedPages(): number {
    this.restart();
    const { prefix } = this.#keyspace;
    const range = {
      from: prefixStart(prefix),
      to: prefixStart(prefix + 1),
      rowsMax: 1e9,
      bytesMax: 1e12,
      values: false,
    };
    const { rows } = this.world.get<RangeResult>((done) => this.world.engine.range(range, done));
    return rows.filter(([key]) => keyClass(key) === RowClass.page).length;
  }

  apply(opcode: number, at: Slot, args: readonly Uint8Array[], sessionHeader?: SessionHeader, writer?: string): Reply {
    const encoder = new EntryEncoder();
    encoder.add(opcode, at, sessionHeader, args);
    const { machine } = this;
    const data = encoder.finish(this.#clock.nowMs);
    const entry = { index: index(machine.applied.index + 1), term: term(this.term), kind: EntryKind.normal, data };
    this.onEntry?.(entry);
    let reply: Reply | undefined;
    const pins: Pins[] = [];
    for (;;) {
      const result = machine.apply(entry, { reply: (_, given) => (reply = given), writerAt: () => writer });
      this.#keyspace.setAppliedIndex(machine.applied.index);
      if (result.kind !== "cacheMiss") break;
      if (result.keysToList !== undefined) this.#listKeys(result.keysToList);
      else pins.push(this.world.get<Pins>((done) => this.#keyspace.fetch(result.rows, done)));
    }
    for (const each of pins) each.release();
    return reply as Reply;
  }

  #listKeys(wanted: KeysToList): void {
    const { store } = this.world;
    const options = { wanted, withExpiries: true, isOver: () => false };
    const keys = this.world.get<KeyList>((done) => listKeys(store!, this.#keyspace, options, done));
    this.machine.provideKeyList(keys);
  }

  /** Ends the export if it has been idle for too long. */
  tick(): void {
    this.#exports.tick(this.#clock.nowMs);
  }

  exportRows(args: readonly Uint8Array[]): Reply {
    return this.world.get<Reply>((done) => this.#exports.next(TRANSFER_STEP_CODEC.decode(args[0]!), done));
  }

  /** Runs a linearizable read. Returns undefined if it has to wait for a batch. */
  read(spec: CommandSpec, at: Slot, args: readonly Uint8Array[]): Reply | undefined {
    const { reads } = this.machine;
    const pins: Pins[] = [];
    for (;;) {
      const reply = reads.run(
        spec,
        at,
        args,
        this.#clock.nowMs,
        Number.POSITIVE_INFINITY,
        1,
        undefined,
        undefined,
        true,
      );
      if (typeof reply !== "symbol" || reads.isBlockedByLock) {
        for (const each of pins) each.release();
        return typeof reply === "symbol" ? undefined : reply;
      }
      const { missingRows } = reads;
      pins.push(this.world.get<Pins>((done) => this.#keyspace.fetch(missingRows, done)));
    }
  }
}
