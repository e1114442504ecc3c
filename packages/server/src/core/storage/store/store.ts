import { assert, type GroupId, type ReplicaId, ROW_CACHE_BYTES_MAX, type SlotRange } from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env } from "../../env/index.ts";
import { averageExpiryOf } from "./average-expiry.ts";
import { RowCodec } from "./engine-format.ts";
import { MEMTABLE_BYTES_MAX, SNAPSHOT_CHUNK_BYTES } from "./limits.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { loadKeyspaces } from "./opening.ts";
import { createParts, type StoreParts } from "./parts.ts";
import type { PinnedRows } from "./pinned-rows.ts";
import { PinnedRowsReader } from "./pinned-rows-reader.ts";
import type { RowArena } from "./rows/row-arena.ts";
import { KeyspaceSnapshotReader } from "./snapshot-reader.ts";
import { readStoreMetadata } from "./store-metadata.ts";
import type {
  Database,
  Expiry,
  ExpiryKind,
  IncomingSnapshot,
  IndexStore,
  KeyRange,
  Keyspace,
  KeyView,
  ScannedKeys,
  SlotSizeEstimator,
  SnapshotReader,
  Store,
  StoreOptions,
  StoreStats,
} from "./types.ts";
import { writeAllowanceBytes } from "./write-throttle.ts";

/** A flush that is larger than this share of the memtable borrows from the row cache, so that writes have the rest. */
const FROZEN_SHARE_MAX = 2 / 3;
/** It borrows at most this share of the cache. The blocks of indexes may take the other half. */
const BORROWED_SHARE_MAX = 1 / 2;

/** Limits the eviction work of one event-loop iteration, counted in small rows. See `Evictor.run`. */
export const EVICT_ROWS_PER_ITERATION = 2_000;

/**
 * Opens the store, which is a memtable and a row cache in front of the storage engine (LevelDB).
 *
 * `ready` is called once the metadata of every replica has been loaded. Keys and values stay in the engine until a
 * command needs them, so the time to open does not depend on their number.
 *
 * Stops the node (`Env.fatal`) with SHERD_DATA_FORMAT if the store has another format. Stops it with
 * SHERD_STORE_DAMAGED if the store's own metadata is corrupt, or if the engine has lost a durable write batch.
 */
export function openStore(env: Env, engine: Engine, options: StoreOptions, ready: (store: Store) => void): void {
  const codec = new RowCodec(env);
  readStoreMetadata(env, engine, codec, (metadata) => {
    const parts = createParts(env, engine, codec, options, metadata);
    parts.allocator.open(() => loadKeyspaces(parts, metadata, () => ready(new NodeStore(parts, options))));
  });
}

/** A facade: it passes each call to the part that is responsible (`parts.ts`). `Store` documents the methods. */
class NodeStore implements Store {
  readonly sizes: SlotSizeEstimator;
  readonly indexes: IndexStore;
  readonly #parts: StoreParts;
  readonly #arena: RowArena;
  readonly #memtableBytesMax: number;
  readonly #throttlesWrites: boolean;
  readonly #snapshotChunkBytes: number;
  #cacheBytesMax: number;
  #closed = false;

  constructor(parts: StoreParts, options: StoreOptions) {
    this.sizes = parts.sizes;
    const { indexFiles, keyspaces } = parts;
    this.indexes = {
      rootsOf: (keyspace) => keyspaces.require(keyspace).indexRoots,
      createRoot: (keyspace) => indexFiles.createRoot(keyspaces.require(keyspace)),
      dropRoot: (keyspace, root) => indexFiles.dropRoot(keyspace as MemoryKeyspace, root),
      createSegment: (done) => indexFiles.createSegment(done),
    };
    this.#parts = parts;
    this.#arena = parts.rows.arena;
    this.#memtableBytesMax = options.memtableBytesMax ?? MEMTABLE_BYTES_MAX;
    this.#throttlesWrites = options.throttlesWrites === true;
    this.#snapshotChunkBytes = options.snapshotChunkBytes ?? SNAPSHOT_CHUNK_BYTES;
    this.#cacheBytesMax = Math.min(options.cacheBytesMax, ROW_CACHE_BYTES_MAX);
    this.#arena.frozenBytesMax = Math.ceil(this.#memtableBytesMax * FROZEN_SHARE_MAX);
  }

  // --- the event loop

  runIteration(): void {
    if (this.#closed) return;
    this.#parts.deferred.runIteration();
    const { env, rows, fetches, keyIndexLoader, flusher, writes } = this.#parts;
    const hasMoreToEvict = rows.evict(EVICT_ROWS_PER_ITERATION, this.#cacheBytesMax - this.#evictBlocks());
    if (hasMoreToEvict) env.requestIteration();
    if (this.#parts.keyIndexShrinker.run()) env.requestIteration();
    fetches.runIteration(hasMoreToEvict);
    keyIndexLoader.runIteration();
    this.#parts.keyScanner.runIteration();
    this.#parts.replacedRows.runIteration();
    this.#parts.indexFiles.reader.runIteration();
    this.#arena.borrowedBytesMax = Math.floor(this.#cacheBytesMax * BORROWED_SHARE_MAX);
    flusher.flushIfLarge();
    writes.runIteration();
  }

  /** Rows and the blocks of indexes may each take half of the cache, and whatever the other leaves. Returns the blocks' share. */
  #evictBlocks(): number {
    const { cache } = this.#parts.indexFiles;
    if (cache.bytes === 0) return 0;
    const half = this.#cacheBytesMax / 2;
    cache.evict(Math.max(half, this.#cacheBytesMax - this.#arena.cacheBytes));
    return Math.floor(Math.min(half, cache.bytes));
  }

  tick(isDiskNearlyFull = false): void {
    if (this.#closed) return;
    const { env, rows, keyspaces, gc, incomingSnapshots, keyIndexLoader, pausedCompactions, flusher, writes } =
      this.#parts;
    gc.tick(flusher.flushedRows);
    incomingSnapshots.tick(isDiskNearlyFull);
    keyIndexLoader.tick();
    if (this.#parts.keyIndexShrinker.plan()) env.requestIteration();
    this.#parts.replacedRows.tick();
    this.#parts.sizeScanner.tick(keyspaces.all, isDiskNearlyFull);
    const nowMs = env.monotonicMs();
    this.#parts.keyViews.closeExpired(nowMs);
    rows.frequencies.tick(nowMs);
    rows.accessTimes.tick(nowMs);
    this.#parts.indexFiles.cache.nowSeconds = Math.floor(nowMs / 1_000);
    if (!pausedCompactions.isEmpty)
      writes.addCallback(() => pausedCompactions.resolve([...keyspaces.all, ...incomingSnapshots.keyspaces]));
    flusher.schedule.isDiskNearlyFull = isDiskNearlyFull;
    if (this.#parts.keyScanner.tick(nowMs)) flusher.flush(() => undefined);
    flusher.flushIfOld();
  }

  close(done: () => void): void {
    const { engine, gc, keyIndexLoader } = this.#parts;
    this.#parts.keyViews.closeExpired(Number.POSITIVE_INFINITY);
    gc.stop();
    this.#parts.allocator.stop();
    this.#parts.sizeScanner.stop();
    keyIndexLoader.stop();
    this.flush(() => {
      this.#closed = true;
      this.#parts.deferred.stop();
      engine.close(done);
    });
  }

  // --- keyspaces

  get keyspaces(): readonly Keyspace[] {
    return this.#parts.keyspaces.all;
  }

  createKeyspace(
    group: GroupId,
    replica: ReplicaId,
    systemRows: ReadonlyMap<string, Uint8Array>,
    done: (keyspace: Keyspace) => void,
  ): void {
    this.#parts.keyspaces.create(group, replica, systemRows, done);
  }

  dropKeyspace(keyspace: Keyspace, done: () => void): void {
    const { keyspaces, incomingSnapshots } = this.#parts;
    const dropped = keyspaces.require(keyspace);
    incomingSnapshots.dropInterrupted(dropped);
    keyspaces.drop(dropped, done);
  }

  findExpired(
    keyspace: Keyspace,
    what: ExpiryKind,
    from: number | Expiry,
    untilMs: number,
    keysMax: number,
    done: (expiries: readonly Expiry[]) => void,
  ): void {
    const { keyspaces, expiryIndexReader } = this.#parts;
    expiryIndexReader.find(keyspaces.require(keyspace), what, from, untilMs, keysMax, done);
  }

  scanKeys(requested: Database, range: KeyRange, done: (keys: ScannedKeys | undefined) => void): void {
    const { keyspaces, keyScanner } = this.#parts;
    const keyspace = keyspaces.all.find(({ databases }) => databases.get(requested.number) === requested);
    const database = keyspace?.databases.get(requested.number);
    assert(keyspace !== undefined && database !== undefined, "the database belongs to a live keyspace of this store");
    keyScanner.scan({ lifecycle: keyspace.lifecycle, database, range, done });
  }

  openKeyView(keyspace: Keyspace, database: Database, slots: SlotRange): KeyView | undefined {
    const source = this.#parts.keyspaces.require(keyspace);
    const stored = source.databases.get(database.number);
    assert(stored !== undefined, "the database belongs to the keyspace");
    return this.#parts.keyViews.open(source, stored, slots);
  }

  // --- flushes

  flush(done: () => void): void {
    this.#parts.flusher.flush(done);
  }

  flushToTables(done: () => void): void {
    this.#parts.flusher.flushToTables(done);
  }

  flushExpiredSoon(): void {
    this.#parts.flusher.schedule.hasExpirySubscribers = true;
  }

  addApplyTime(ms: number): void {
    this.#parts.flusher.schedule.applyTimeMs += ms;
  }

  // --- snapshots

  openSnapshot(keyspace: Keyspace, done: (reader: SnapshotReader) => void): void {
    const source = this.#parts.keyspaces.require(keyspace);
    this.#flushAndOpenEngineSnapshot(source, (snapshot) =>
      done(new KeyspaceSnapshotReader(this.#parts, source, snapshot, this.#snapshotChunkBytes)),
    );
  }

  pinRows(keyspace: Keyspace, done: (rows: PinnedRows) => void): void {
    const { env, codec, keyspaces } = this.#parts;
    const source = keyspaces.require(keyspace);
    const { corruptionCount } = source.lifecycle;
    this.#flushAndOpenEngineSnapshot(source, (snapshot) =>
      done(new PinnedRowsReader(env, codec, source, snapshot, corruptionCount)),
    );
  }

  #flushAndOpenEngineSnapshot(source: MemoryKeyspace, done: (snapshot: EngineSnapshot) => void): void {
    const { engine, pausedCompactions } = this.#parts;
    // The callback runs before the next write batch starts, so the engine holds exactly the flushed state.
    this.flush(() => {
      if (source.lifecycle.state !== "dropped") done(pausedCompactions.track(source, engine.snapshot()));
    });
  }

  receiveSnapshot(old: Keyspace, snapshotId: string, done: (incoming: IncomingSnapshot) => void): void {
    const { keyspaces, incomingSnapshots } = this.#parts;
    incomingSnapshots.startOrResume(keyspaces.require(old), snapshotId, done);
  }

  keptSnapshot(old: Keyspace): ReturnType<Store["keptSnapshot"]> {
    return this.#parts.incomingSnapshots.keptSnapshot(old);
  }

  keptChunks(old: Keyspace, snapshotId: string): number | undefined {
    const { keyspaces, incomingSnapshots } = this.#parts;
    return incomingSnapshots.keptChunks(keyspaces.require(old), snapshotId);
  }

  // --- memory and statistics

  get full(): boolean {
    return this.#arena.unflushedBytes >= this.#memtableBytesMax;
  }

  get writeAllowanceBytes(): number {
    if (!this.#throttlesWrites) return Number.POSITIVE_INFINITY;
    return writeAllowanceBytes(this.#arena, this.#parts.writes, this.#memtableBytesMax);
  }

  get isWriting(): boolean {
    return !this.#parts.writes.isIdle;
  }

  get memtableBytes(): number {
    return this.#arena.unflushedBytes;
  }

  get cacheBytes(): number {
    return this.#arena.cacheBytes + this.#parts.indexFiles.cache.bytes;
  }

  limitCache(bytes: number): void {
    this.#cacheBytesMax = Math.min(bytes, ROW_CACHE_BYTES_MAX);
    this.#parts.fetches.cacheBytesMax = this.#cacheBytesMax;
    if (this.cacheBytes > bytes) this.#parts.env.requestIteration();
  }

  get keyIndexBytes(): number {
    return this.#parts.rows.keyIndexBytes;
  }

  limitKeyIndex(bytes: number, shrinkAboveBytes: number): void {
    this.#parts.rows.keyIndexes.limit(bytes, shrinkAboveBytes);
  }

  get averageExpiryMs(): number | undefined {
    return averageExpiryOf(this.#parts.rows);
  }

  get stats(): StoreStats {
    const { rows, fetches, flusher, writes } = this.#parts;
    return {
      flushes: flusher.flushes,
      flushedRows: flusher.flushedRows,
      memtableBytes: this.memtableBytes,
      cacheBytes: this.cacheBytes,
      cacheBytesPeak: this.#arena.cacheBytesPeak,
      pinnedBytes: fetches.pinnedBlocks * this.#arena.blockWords * 4,
      keyIndexBytes: rows.keyIndexBytes,
      keyFilterBytes: rows.keyIndexes.filterBytes,
      cacheHits: rows.hits,
      cacheMisses: fetches.misses,
      indexCacheBytes: this.#parts.indexFiles.cache.bytes,
      indexBlockReads: this.#parts.indexFiles.reader.reads,
      engineWrites: writes.durations,
      engineWrittenBytes: writes.writtenBytes,
    };
  }
}
