import {
  assert,
  coverageProbe,
  databaseOf,
  type GroupId,
  hashSlotOf,
  type Index,
  KEY_BYTES_MAX,
  latin1,
  markFatal,
  type PrefixId,
  type ReplicaId,
  type SherdError,
  type Slot,
} from "../../base/index.ts";
import { Databases } from "./databases.ts";
import type { Fetches } from "./fetches.ts";
import { FlushState } from "./flush-state.ts";
import type { IndexRoot } from "./indexes/index-root.ts";
import { Lifecycle } from "./lifecycle.ts";
import type { DatabaseDependencies, MemoryDatabase } from "./memory-database.ts";
import type { Block } from "./rows/block-pool.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import { KeyspaceSize } from "./size/keyspace-size.ts";
import { PageStage } from "./staged-pages.ts";
import { SystemRows } from "./system-rows.ts";
import {
  type BlockingReadPolicy,
  type Expiry,
  type FetchBudget,
  type FetchPriority,
  type KeyObserver,
  type Keyspace,
  type KeyspaceOwner,
  type MissObserver,
  NO_ROW,
  type Pins,
  type Row,
  type RowKind,
  type RowMetadata,
  type RowObserver,
  type RowToFetch,
  type StagedPages,
} from "./types.ts";

/** `MissObserver` learns of this many rows of a fetch. */
const OBSERVED_MISSES_MAX = 8;

/**
 * The rows of one replica. `Keyspace` documents the methods. This class only passes each call to the right part:
 * - `databases` has the keys and pages, in one `MemoryDatabase` per Redis database.
 * - `systemRows` has the replica's own state, such as its sessions.
 * - `flushState` tracks the applied index, and up to which index the changes are on disk.
 * - `lifecycle` says whether the keyspace is in use, and handles corruption.
 *
 * The rest of the store uses these parts directly.
 */
export class MemoryKeyspace implements Keyspace {
  /** Set while slots move to another shard, so that rows that change during the move are copied again. */
  observer: RowObserver | undefined;
  keyObserver: KeyObserver | undefined;
  missObserver: MissObserver | undefined;
  readonly indexRoots: IndexRoot[] = [];
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly databases: Databases;
  readonly systemRows: SystemRows = new SystemRows();
  readonly flushState: FlushState = new FlushState();
  readonly lifecycle: Lifecycle;
  readonly size: KeyspaceSize;
  readonly #rows: MemoryRows;
  readonly #fetches: Fetches;
  /** The value of `AccessTimes.nowSeconds` at the last call of `touchAllKeys`. */
  #allTouchedAt = 0;
  /** Set while lookups may read a missing row from the engine synchronously, which stalls the event loop. */
  #blockingReads: BlockingReadPolicy | undefined;
  /** Set during `pinningReads`. */
  #readBlocks: Set<Block> | undefined = undefined;

  /**
   * `storedPrefix` is the key prefix under which the engine already has database 0. Without it, the keyspace is empty
   * and gets a new prefix.
   */
  constructor(dependencies: DatabaseDependencies, fetches: Fetches, storedPrefix?: PrefixId) {
    this.group = dependencies.group;
    this.replica = dependencies.replica;
    this.databases = new Databases(dependencies, storedPrefix);
    this.lifecycle = new Lifecycle(this.databases, this.systemRows, this.flushState);
    this.size = new KeyspaceSize(this.databases, this.systemRows);
    this.#rows = dependencies.rows;
    this.#fetches = fetches;
  }

  get prefix(): PrefixId {
    return this.databases.zero.prefix;
  }

  database(number: number): MemoryDatabase | undefined {
    return this.databases.get(number);
  }

  // --- reading

  get(slot: Slot, key: Uint8Array, isShared = true): Row | null | undefined {
    const database = this.databases.forRead(slot);
    if (database === undefined) return null;
    let row = database.get(hashSlotOf(slot), key, isShared);
    if (row === undefined && this.#loadBlocking(database.keyIndex, slot, key, true))
      row = database.get(hashSlotOf(slot), key, isShared);
    if (row) this.#readBlocks?.add(this.#rows.arena.blockAt(this.lastAddress));
    return row;
  }

  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const database = this.databases.forRead(slot);
    if (database === undefined) return null;
    const metadata = database.metadata(hashSlotOf(slot), key);
    if (metadata !== undefined || !this.#loadBlocking(database.keyIndex, slot, key, false)) return metadata;
    return database.metadata(hashSlotOf(slot), key);
  }

  expiryOf(slot: Slot, key: Uint8Array): number | undefined {
    const database = this.databases.forRead(slot);
    if (database === undefined) return NO_ROW;
    const expiry = database.expiryOf(hashSlotOf(slot), key);
    if (expiry !== undefined || !this.#loadBlocking(database.keyIndex, slot, key, false)) return expiry;
    return database.expiryOf(hashSlotOf(slot), key);
  }

  kindOf(slot: Slot, key: Uint8Array): RowKind | undefined {
    return this.databases.forRead(slot)?.kindOf(hashSlotOf(slot), key);
  }

  page(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined {
    const database = this.databases.forRead(slot);
    if (database === undefined) return null;
    let page = database.page(hashSlotOf(slot), name, isShared);
    if (page === undefined && this.#loadBlocking(database.pageIndex, slot, name, true))
      page = database.page(hashSlotOf(slot), name, isShared);
    if (page) this.#readBlocks?.add(this.#rows.arena.blockAt(this.lastAddress));
    return page;
  }

  cachedRow(slot: Slot, key: Uint8Array): Row | null | undefined {
    const database = this.databases.forRead(slot);
    return database === undefined ? null : database.peek(hashSlotOf(slot), key);
  }

  cachedPage(slot: Slot, name: Uint8Array): Uint8Array | null | undefined {
    const database = this.databases.forRead(slot);
    return database === undefined ? null : database.page(hashSlotOf(slot), name, false);
  }

  allowBlockingReads(policy: BlockingReadPolicy | undefined): void {
    this.#blockingReads = policy;
  }

  pinningReads<Result>(held: Pins[], run: () => Result): Result {
    const blocks = new Set<Block>();
    this.#readBlocks = blocks;
    try {
      return run();
    } finally {
      this.#readBlocks = undefined;
      held.push(this.#fetches.pin(this, blocks));
    }
  }

  get hasSlowReads(): boolean {
    return this.#fetches.areSlow;
  }

  withoutCountingAccesses(run: () => void): void {
    const rows = this.#rows;
    const { hits } = rows;
    rows.countsAccesses = false;
    try {
      run();
    } finally {
      rows.countsAccesses = true;
      rows.hits = hits;
    }
  }

  /**
   * Reads a missing row from the engine synchronously, if `allowBlockingReads` permits. Returns true if it was read.
   * `name` is a key or a page's name, and `keyIndex` is the in-memory index to which the row belongs.
   */
  #loadBlocking(keyIndex: KeyIndex, slot: Slot, name: Uint8Array, withValue: boolean): boolean {
    const policy = this.#blockingReads;
    if (policy === undefined || this.lifecycle.state !== "live") return false;
    this.missObserver?.onMiss(slot, keyIndex === this.databases.forRead(slot)?.keyIndex ? latin1(name) : undefined);
    try {
      return this.#fetches.loadBlocking(keyIndex, hashSlotOf(slot), name, withValue, policy);
    } catch (error) {
      // Unlike any other lookup, this one adds a row to the cache, which may now be inconsistent.
      markFatal(error);
      throw error;
    }
  }

  share(address: number): void {
    this.#rows.share(address);
  }

  bufferAt(address: number): ArrayBufferLike {
    return this.#rows.arena.blockAt(address).buffer;
  }

  get lastAddress(): number {
    return this.#rows.lastAddress;
  }

  accessCountOf(key: Uint8Array): number {
    this.#rows.currentKey.set(key);
    return this.#rows.frequencies.estimate(this.#rows.currentKey.hashCode);
  }

  touchLastKey(): void {
    this.#rows.accessTimes.record(this.#rows.currentKey.hashCode);
  }

  idleSecondsOf(key: Uint8Array): number {
    const { accessTimes, currentKey } = this.#rows;
    currentKey.set(key);
    return accessTimes.nowSeconds - Math.max(this.#allTouchedAt, accessTimes.lastAccessOf(currentKey.hashCode));
  }

  touchAllKeys(): void {
    this.#allTouchedAt = this.#rows.accessTimes.nowSeconds;
  }

  /** Queues a key for `prefetchKeys`, which loads rows from memory into the CPU cache. It never reads the disk. */
  addPrefetchKey(slot: Slot, bytes: Uint8Array, from: number, to: number): void {
    const database = this.databases.get(databaseOf(slot));
    if (database === undefined || to - from > KEY_BYTES_MAX) return;
    this.#rows.currentKey.set(bytes, from, to);
    this.#rows.prefetcher.add(database.keyIndex, hashSlotOf(slot), this.#rows.currentKey);
  }

  prefetchKeys(): void {
    this.#rows.prefetcher.run();
  }

  /** Reads rows from the engine into memory. They are not evicted until the caller releases `pins`. */
  fetch(
    rows: readonly RowToFetch[],
    done: (pins: Pins) => void,
    priority: FetchPriority = "now",
    budget?: FetchBudget,
  ): void {
    assert(this.lifecycle.state !== "dropped", "a dropped keyspace is not read");
    // Only speculative fetches have a budget.
    if (priority !== "background" && budget === undefined)
      for (const { slot, key, isPage } of rows.slice(0, OBSERVED_MISSES_MAX))
        this.missObserver?.onMiss(slot, isPage === true ? undefined : key);
    this.#fetches.add(this, rows, done, priority, budget);
  }

  // --- writing

  put(slot: Slot, key: Uint8Array, row: Row): void {
    this.#beginWrite();
    // Active expiry finds only flushed keys, so a flush is due when the earliest unflushed key expires.
    this.flushState.noteExpiry(row.expiresAtMs);
    this.observer?.changed(slot, key, false);
    this.keyObserver?.changed(slot, key, row);
    this.databases.forWrite(slot).put(hashSlotOf(slot), key, row);
  }

  delete(slot: Slot, key: Uint8Array): void {
    this.#beginWrite();
    this.observer?.changed(slot, key, false);
    this.keyObserver?.changed(slot, key, null);
    this.databases.forWrite(slot).put(hashSlotOf(slot), key, null);
  }

  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void {
    this.#beginWrite();
    this.observer?.changed(slot, name, true);
    this.keyObserver?.pageChanged(slot, name);
    this.databases.forWrite(slot).putPage(hashSlotOf(slot), name, page);
  }

  stagePages(slot: Slot): StagedPages<Uint8Array> {
    const stage = new PageStage(this.#rows, hashSlotOf(slot));
    const commit = (): void => {
      this.#beginWrite();
      const database = this.databases.forWrite(slot);
      stage.moveToMemtable(database.pageIndex, (name, address, length) => {
        this.observer?.changed(slot, name, true);
        this.keyObserver?.pageChanged(slot, name);
        database.linkPage(hashSlotOf(slot), name, address, length);
      });
    };
    return { add: (name, page) => stage.add(name, page), commit };
  }

  editRowInPlace(
    slot: Slot,
    key: Uint8Array,
    length: number,
    version: number,
    address: number,
  ): Uint8Array | undefined {
    const database = this.databases.forRead(slot);
    if (database === undefined) return undefined;
    this.#beginWrite();
    this.observer?.changed(slot, key, false);
    this.keyObserver?.changed(slot, key, undefined);
    return database.editRowInPlace(hashSlotOf(slot), key, length, version, address);
  }

  editPageInPlace(slot: Slot, name: Uint8Array, length: number, address: number): Uint8Array | undefined {
    const database = this.databases.forRead(slot);
    if (database === undefined) return undefined;
    this.#beginWrite();
    this.observer?.changed(slot, name, true);
    this.keyObserver?.pageChanged(slot, name);
    return database.editPageInPlace(hashSlotOf(slot), name, length, address);
  }

  setFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void {
    this.databases.forWrite(slot).setFieldExpiry(hashSlotOf(slot), key, beforeMs, afterMs);
  }

  repairFieldExpiry(listed: Expiry, actualMs: number): void {
    this.databases.forRead(listed.slot)?.repairFieldExpiry({ ...listed, slot: hashSlotOf(listed.slot) }, actualMs);
  }

  clear(number?: number): void {
    this.observer?.cleared(number);
    this.keyObserver?.cleared(number);
    this.#beginWrite();
    for (const database of this.databases.all) {
      if (number !== undefined && database.number !== number) continue;
      coverageProbe("store: database cleared");
      database.clear();
      // `clear` can switch to a new key prefix. The system rows are stored under the prefix of database 0, so the next
      // flush must write them again.
      if (database.number === 0) this.systemRows.rewriteAll();
    }
  }

  #beginWrite(): void {
    assert(this.lifecycle.state === "live", "only a live keyspace is written");
    this.flushState.beginWrite();
  }

  setAppliedIndex(at: Index): void {
    this.flushState.endCommand(at);
  }

  get appliedIndex(): Index {
    return this.flushState.applied;
  }

  // --- system rows

  system(name: string): Uint8Array | undefined {
    return this.systemRows.get(name);
  }

  systemNames(prefix: string): string[] {
    return this.systemRows.names(prefix);
  }

  putSystem(name: string, bytes: Uint8Array, isBulk = false): void {
    // A large system row counts toward the size of the memtable, so that it can trigger a flush.
    if (isBulk) this.#rows.arena.countUnflushed(bytes.length);
    this.systemRows.put(name, bytes);
  }

  deleteSystem(name: string): void {
    this.systemRows.delete(name);
  }

  // --- lifecycle

  setOwner(owner: KeyspaceOwner): void {
    this.lifecycle.owner = owner;
  }

  get corruption(): SherdError | undefined {
    return this.lifecycle.corruption;
  }

  discardRows(error: SherdError): void {
    this.lifecycle.discardRows(error);
  }
}
