import { type GroupId, index, isInRange, SherdError, type SlotRange, slot as toSlot } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { type CommandSpec, commandByOpcode, type Reply } from "../execution/commands/index.ts";
import type { LuaRuntimes } from "../execution/scripting/index.ts";
import {
  type ApplyResult,
  type BatchId,
  type CommandGate,
  EntryEncoder,
  FINISH,
  FINISH_CODEC,
  type KeyList,
  type KeysToList,
  type ReplySink,
  type ShardLimits,
  ShardStateMachine,
} from "../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../raft/index.ts";
import { type ClusterMap, firstLayoutOf } from "../replication/cluster/index.ts";
import { listKeys } from "../replication/replica/index.ts";
import {
  type FetchBudget,
  type Keyspace,
  type PinnedRows,
  type Pins,
  type RowToFetch,
  type Store,
} from "../storage/store/index.ts";
import { hasCommands } from "./operation-reader.ts";
import { type StoreTask, waitFor } from "./store-task.ts";

/** After a cache miss, the rows of the next entries are fetched together, up to these limits. */
const PREFETCH_ENTRIES_MAX = 256;
const PREFETCH_ROWS_MAX = 2_048;
const PREFETCH_BYTES_MAX: number = 8 * 1024 * 1024;

export interface ReplayDependencies {
  readonly env: Env;
  readonly store: Store;
  readonly lua: LuaRuntimes;
  readonly map: ClusterMap;
  /** The limits of the cluster's state machines, if they are not the usual ones. */
  readonly limits?: ShardLimits | undefined;
}

/** The ordinary state machine of a group, without Raft, on a scratch store. */
export class ReplayedGroup {
  readonly group: GroupId;
  readonly keyspace: Keyspace;
  readonly machine: ShardStateMachine;
  /** A command has thrown, so the state machine may be half changed. */
  hasThrown = false;
  readonly #deps: ReplayDependencies;
  /** The state machine has begun an entry, and has not completed it. */
  #isInEntry: boolean;
  #hasMissed = false;
  /** The first entry whose rows have not been prefetched. A mirror offers the same entries in many short steps. */
  #prefetchedTo = 0;
  /** Ends the wait for rows that turn out to be corrupt. */
  #onCorruption: ((error: SherdError) => void) | undefined;
  #corruption: SherdError | undefined;

  constructor(deps: ReplayDependencies, keyspace: Keyspace) {
    const firstLayout = firstLayoutOf(deps.map);
    this.#deps = deps;
    this.group = keyspace.group;
    this.keyspace = keyspace;
    this.machine = new ShardStateMachine(deps.env, keyspace, commandByOpcode, undefined, deps.limits, {
      lua: deps.lua,
      shardOf: (slot) => firstLayout.find((range) => isInRange(range, slot))?.group,
      onEffect: () => {},
    });
    this.#isInEntry = this.machine.applied.commandsApplied > 0;
    keyspace.setOwner({
      hasRows: true,
      isOnlyCopy: true,
      onFreeze: () => {
        if (!this.hasThrown) this.machine.saveSystemRows();
      },
      onDurable: () => {},
      onFlushedToTables: () => {},
      onCorruption: (error) => {
        this.#corruption = error;
        this.#onCorruption?.(error);
      },
    });
  }

  get slots(): readonly SlotRange[] {
    return this.machine.slotSource.ownership.report.owned;
  }

  /** Applies consecutive entries until the gate stops. The first one must follow the applied index. */
  *applyAll(entries: readonly Entry[], gate: CommandGate): StoreTask {
    for (const [at, entry] of entries.entries()) {
      if (gate(this.machine.applied.lsn) === "stop") return;
      if (this.#hasMissed && entry.index >= this.#prefetchedTo)
        this.#prefetchedTo = entry.index + (yield* this.#prefetch(entries.slice(at, at + PREFETCH_ENTRIES_MAX)));
      yield* this.apply(entry, gate);
    }
  }

  /** Returns the number of entries whose rows it has asked for. */
  *#prefetch(entries: readonly Entry[]): StoreTask<number> {
    const rows: RowToFetch[] = [];
    let count = 0;
    for (; count < entries.length && rows.length < PREFETCH_ROWS_MAX; count += 1) {
      const entry = entries[count] as Entry;
      if (hasCommands(entry)) for (const row of this.machine.rowsToPrefetch(entry)) rows.push(row);
    }
    this.#hasMissed = rows.length > 0;
    const budget = { bytesLeft: PREFETCH_BYTES_MAX };
    if (rows.length > 0) (yield* this.fetch(rows, budget)).release();
    return count;
  }

  /** Applies the next entry, or its commands up to the one at which the gate stops. */
  *apply(entry: Entry, gate?: CommandGate, replies?: ReplySink): StoreTask {
    const { store } = this.#deps;
    const { applied } = this.machine;
    // The rows of a command stay pinned until it is done, or they could evict each other for ever.
    const pinned: Pins[] = [];
    for (;;) {
      if (store.full) yield* waitFor((done) => store.flush(done));
      const { lsn } = applied;
      const result = this.#applyInMemory(entry, gate, replies);
      this.keyspace.setAppliedIndex(applied.index);
      if (applied.lsn > lsn) for (const pins of pinned.splice(0)) pins.release();
      if (result.kind === "applied" || gate?.(applied.lsn) === "stop") return;
      if (result.kind !== "cacheMiss") continue;
      this.#hasMissed = true;
      const { rows, keysToList } = result;
      if (keysToList !== undefined) yield* this.#readKeys(keysToList);
      if (rows.length > 0) pinned.push(yield* this.#read<Pins>((done) => this.keyspace.fetch(rows, done)));
    }
  }

  #applyInMemory(entry: Entry, gate: CommandGate | undefined, replies: ReplySink | undefined): ApplyResult {
    if (!hasCommands(entry)) {
      this.machine.applied.advance(entry.index, entry.term);
      return { kind: "applied" };
    }
    this.#isInEntry = true;
    try {
      const result = this.machine.apply(entry, replies, () => this.#deps.store.full, gate);
      this.#isInEntry = result.kind !== "applied";
      this.machine.takeClusterSnapshotSteps();
      return result;
    } catch (error) {
      this.hasThrown = !(error instanceof SherdError && error.code === "SHERD_ENTRY_UNREADABLE");
      throw error;
    }
  }

  /** Applies a prepared cross-shard batch. No entry of the log can be applied afterwards. */
  *commit(batch: BatchId): StoreTask {
    yield* this.run(FINISH, [FINISH_CODEC.encode({ upTo: batch, committed: batch })]);
  }

  /** Applies one operation as an entry of its own, after whatever was applied of the next entry of the log. */
  *run({ opcode }: CommandSpec, args: readonly Uint8Array[]): StoreTask<Reply | undefined> {
    const { applied } = this.machine;
    if (this.#isInEntry) applied.advance(index(applied.index + 1), applied.term);
    const encoder = new EntryEncoder();
    encoder.add(opcode, toSlot(0), undefined, args);
    const data = encoder.finish(applied.logTimeMs);
    let result: Reply | undefined;
    const reply = (_position: number, given: Reply): void => {
      result = given;
    };
    yield* this.apply(
      { index: index(applied.index + 1), term: applied.term, kind: EntryKind.normal, data },
      undefined,
      { reply },
    );
    return result;
  }

  fetch(rows: readonly RowToFetch[], budget: FetchBudget): StoreTask<Pins> {
    return this.#read((done) => this.keyspace.fetch(rows, done, "now", budget));
  }

  pinRows(): StoreTask<PinnedRows> {
    return this.#read((done) => this.#deps.store.pinRows(this.keyspace, done));
  }

  *#readKeys(wanted: KeysToList): StoreTask {
    const options = { wanted, withExpiries: this.machine.keyspace.expiringKeys > 0, isOver: () => false };
    const keys = yield* this.#read<KeyList>((done) => listKeys(this.#deps.store, this.keyspace, options, done));
    this.machine.provideKeyList(keys);
  }

  *#read<Result>(start: (done: (result: Result) => void) => void): StoreTask<Result> {
    if (this.#corruption !== undefined) throw this.#corruption;
    const result = yield* waitFor<Result | SherdError>((done) => {
      this.#onCorruption = done;
      start(done);
      this.#deps.env.requestIteration();
    });
    this.#onCorruption = undefined;
    if (result instanceof SherdError) throw result;
    return result;
  }
}
