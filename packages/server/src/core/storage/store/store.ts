import {
  assert,
  coverageProbe,
  FETCHED_BYTES_MAX,
  FLUSH_AGE_MS,
  FLUSH_BYTES,
  type GroupId,
  type PrefixId,
  prefixId,
  type ReplicaId,
  ROW_CACHE_BYTES_MAX,
  SherdError,
  SLOT_COUNT,
  SMALL_VALUE_BYTES_MAX,
} from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env } from "../../env/index.ts";
import { averageExpiryOf } from "./average-expiry.ts";
import { RowCodec } from "./engine-format.ts";
import { ExpiryIndex } from "./expiry-index.ts";
import { Fetches } from "./fetches.ts";
import { FlushJob, type Generations, putFrozenSystem } from "./flush.ts";
import { FlushSchedule } from "./flush-schedule.ts";
import { isFlushSize } from "./flush-size.ts";
import { type FrozenDatabase, freeze } from "./freeze.ts";
import { IncomingSnapshots } from "./incoming-snapshots.ts";
import { KeyIndexLoader } from "./key-index-loader.ts";
import { KeyScanner } from "./key-scanner.ts";
import { ENGINE_READ_BYTES, KEY_INDEX_BYTES_MAX, MEMTABLE_BYTES_MAX, SNAPSHOT_CHUNK_BYTES } from "./limits.ts";
import type { MemoryDatabase, StoredState } from "./memory-database.ts";
import { MemoryKeyspace } from "./memory-keyspace.ts";
import { readStoreMetadata, readSystemRows, type StoreMetadata } from "./opening.ts";
import { PausedCompactions } from "./paused-compactions.ts";
import type { PinnedRows } from "./pinned-rows.ts";
import { PinnedRowsReader } from "./pinned-rows-reader.ts";
import { PrefixGc } from "./prefix-gc.ts";
import {
  type PrefixRecord,
  PrefixStatus,
  putDropped,
  putFormat,
  putNextPrefix,
  putPrefixRecord,
  recordOf,
} from "./prefix-records.ts";
import { MemoryRows } from "./rows/memory-rows.ts";
import { SlotSizes } from "./slot-sizes.ts";
import { KeyspaceSnapshotReader } from "./snapshot-reader.ts";
import {
  type Database,
  type Expiry,
  type ExpiryKind,
  type IncomingSnapshot,
  type KeyRange,
  type Keyspace,
  type ScannedKeys,
  type SnapshotReader,
  type Store,
  type StoreOptions,
  type StoreStats,
} from "./types.ts";
import { type BatchWriter, WriteQueue } from "./write-queue.ts";

/**
 * Limits the eviction work of one event-loop iteration. One step evicts a small row (a record, such as a key with its
 * value) or moves it within the cache. A large row takes several steps. Newly written rows raise the limit.
 */
export const EVICT_STEPS_PER_ITERATION = 2_000;

/**
 * Opens the store, which is a memtable and a row cache in front of the storage engine (LevelDB). A *keyspace* holds the
 * rows of one replica, and its *system rows* hold the replica's metadata, such as its sessions.
 *
 * `ready` is called once the system rows of all keyspaces are loaded. Other rows stay in the engine until they are
 * fetched, so the time to open does not depend on their number.
 *
 * Stops the node (`Env.fatal`) with SHERD_DATA_FORMAT if the store has another format, and with SHERD_STORE_DAMAGED if
 * data is missing or corrupt: either a write batch that was durable, or the store's own metadata.
 */
export function openStore(env: Env, engine: Engine, options: StoreOptions, ready: (store: Store) => void): void {
  const codec = new RowCodec(env);
  readStoreMetadata(env, engine, codec, (found) => {
    const store = new NodeStore(env, engine, codec, options, found);
    store.open(found, () => ready(store));
  });
}

/** The highest u32 is reserved as the upper bound of the last keyspace's key range. */
const KEYSPACE_ID_MAX = 0xffff_fffe;

class NodeStore implements Store {
  readonly sizes: SlotSizes;
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #rows: MemoryRows;
  readonly #fetches: Fetches;
  readonly #writes: WriteQueue;
  readonly #gc: PrefixGc;
  readonly #expiryIndex: ExpiryIndex;
  readonly #keyIndexScan: KeyIndexLoader;
  #keyspaces: readonly MemoryKeyspace[] = [];
  readonly #generations: Generations;
  readonly #compactions: PausedCompactions;
  readonly #stages: IncomingSnapshots;
  readonly #keyPages: KeyScanner;
  #nextKeyspace: PrefixId;
  /** The latest flush. Further flush requests join this flush until it has started. */
  #flush: FlushJob | undefined;
  #closed = false;
  #cacheBytesMax: number;
  readonly #memtableBytesMax: number;
  readonly #flushBytes: number;
  readonly #schedule: FlushSchedule;
  readonly #chunkBytes: number;
  readonly #counts = { flushes: 0, flushedRows: 0 };

  constructor(env: Env, engine: Engine, codec: RowCodec, options: StoreOptions, found: StoreMetadata) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#cacheBytesMax = Math.min(options.cacheBytesMax, ROW_CACHE_BYTES_MAX);
    this.#rows = new MemoryRows({
      seeds: [env.random32(), env.random32()],
      smallValueBytesMax: options.smallValueBytesMax ?? SMALL_VALUE_BYTES_MAX,
      keyIndexBytesMax: options.keyIndexBytesMax ?? KEY_INDEX_BYTES_MAX,
      spareBytesMax: options.flushBytes ?? FLUSH_BYTES,
      ...(options.blockWords !== undefined && { blockWords: options.blockWords }),
    });
    this.sizes = new SlotSizes(engine, this.#rows, () => this.#keyspaces);
    this.#memtableBytesMax = options.memtableBytesMax ?? MEMTABLE_BYTES_MAX;
    this.#flushBytes = options.flushBytes ?? FLUSH_BYTES;
    this.#schedule = new FlushSchedule(env, options.flushAgeMs ?? FLUSH_AGE_MS);
    this.#chunkBytes = options.snapshotChunkBytes ?? SNAPSHOT_CHUNK_BYTES;
    this.#fetches = new Fetches(env, engine, codec, this.#rows, {
      cacheBytesMax: options.cacheBytesMax,
      bytesOverMax: options.fetchedBytesMax ?? FETCHED_BYTES_MAX,
      readBytes: options.engineReadBytes ?? ENGINE_READ_BYTES,
    });
    this.#writes = new WriteQueue(env, engine, codec, found.lastMarker);
    this.#gc = new PrefixGc(env, engine, codec, this.#writes);
    this.#expiryIndex = new ExpiryIndex(env, engine, codec);
    this.#keyIndexScan = new KeyIndexLoader(env, engine, this.#rows, options.keyIndexLoadAfterMs ?? 0);
    this.#keyPages = new KeyScanner(env, engine, codec, this.#rows);
    this.#generations = {
      put: (batch, frozen) => this.#putGeneration(batch, frozen),
      replaced: (keyspace) => this.#gc.add(keyspace),
    };
    this.#nextKeyspace = found.nextPrefix;
    this.#stages = new IncomingSnapshots({
      env,
      engine,
      codec,
      writes: this.#writes,
      newKeyspace: ({ group, replica }) => this.#newKeyspace(group, replica, "incoming"),
      foundKeyspace: ({ prefix, group, replica }) => this.#memoryKeyspace(prefix, "some", group, replica),
      putNewDatabase: (batch, database, status) => this.#putNewDatabase(batch, database, status),
      putGeneration: (batch, frozen) => this.#putGeneration(batch, frozen),
      replaced: (old, next, frozen) => this.#switch(old, next, frozen),
      dropped: (keyspace) => this.#collect(keyspace),
    });
    this.#compactions = new PausedCompactions(env, (done) => this.flushToTables(() => this.#writes.addCallback(done)));
    engine.watch({
      onFlushedToTables: (log) => {
        for (const { flushState, lifecycle } of this.#keyspaces) {
          const applied = flushState.movedToTables(log);
          if (applied !== undefined) lifecycle.owner?.onFlushedToTables(applied);
        }
      },
      onCorruption: (corruptions, resume) => {
        const locations = corruptions.map(({ where }) => where);
        this.#env.log("error", "a compaction is paused because it met corrupt data in an SSTable", {
          places: locations,
        });
        this.#compactions.add({ corruptions, resume });
      },
    });
  }

  get keyspaces(): readonly Keyspace[] {
    return this.#keyspaces;
  }

  get full(): boolean {
    return this.#rows.arena.unflushedBytes >= this.#memtableBytesMax;
  }

  get cacheBytes(): number {
    return this.#rows.arena.cacheBytes;
  }

  limitCache(bytes: number): void {
    this.#cacheBytesMax = Math.min(bytes, ROW_CACHE_BYTES_MAX);
    this.#fetches.cacheBytesMax = this.#cacheBytesMax;
    if (this.cacheBytes > bytes) this.#env.requestIteration();
  }

  get memtableBytes(): number {
    return this.#rows.arena.unflushedBytes;
  }

  get averageExpiryMs(): number | undefined {
    return averageExpiryOf(this.#rows);
  }

  get stats(): StoreStats {
    return {
      ...this.#counts,
      memtableBytes: this.memtableBytes,
      cacheBytes: this.#rows.arena.cacheBytes,
      cacheBytesPeak: this.#rows.arena.cacheBytesPeak,
      pinnedBytes: this.#fetches.pinnedBlocks * this.#rows.arena.blockWords * 4,
      keyIndexBytes: this.#rows.keyIndexBytes,
      cacheHits: this.#rows.hits,
      cacheMisses: this.#fetches.misses,
      engineWrites: this.#writes.durations,
      engineWrittenBytes: this.#writes.writtenBytes,
    };
  }

  open(found: StoreMetadata, ready: () => void): void {
    const keyspaces: MemoryKeyspace[] = [];
    const serving = found.records.filter(
      ({ status }) => status === PrefixStatus.live || status === PrefixStatus.corrupt,
    );
    const primaries = serving.filter(({ database }) => database === 0);
    for (const { prefix, status } of found.records) if (status === PrefixStatus.garbage) this.#gc.add(prefix);
    const next = (at: number): void => {
      const record = primaries[at];
      if (record === undefined) {
        for (const other of serving) if (other.database > 0) this.#addDatabase(other, keyspaces);
        this.#keyspaces = keyspaces;
        const staging = found.records.filter(({ status }) => status === PrefixStatus.incoming);
        return this.#stages.load(staging, keyspaces, (abandoned) => this.#recordOpening(found, abandoned, ready));
      }
      const keyspace = this.#memoryKeyspace(record.prefix, "some", record.group, record.replica);
      readSystemRows(this.#engine, this.#codec, record, ({ rows, applied, corruption }) => {
        for (const [name, bytes] of rows) keyspace.systemRows.load(name, bytes);
        keyspace.flushState.load(applied);
        if (corruption !== undefined || record.status === PrefixStatus.corrupt)
          keyspace.lifecycle.openAsCorrupt(corruption);
        keyspaces.push(keyspace);
        this.#keyIndexScan.add(keyspace, keyspace.databases.zero);
        next(at + 1);
      });
    };
    next(0);
  }

  /**
   * Attaches a Redis database other than 0 to its replica's keyspace. Each keyspace is opened with its database 0
   * first, and must already be in `primaries`.
   */
  #addDatabase({ prefix, group, replica, database }: PrefixRecord, primaries: readonly MemoryKeyspace[]): void {
    const primary = primaries.find((other) => other.group === group && other.replica === replica);
    if (primary !== undefined) return this.#keyIndexScan.add(primary, primary.databases.add(database, prefix, "some"));
    const detail = `Database ${database} of group ${group} (key prefix ${prefix}) exists, but database 0 is missing.`;
    this.#env.fatal(new SherdError("SHERD_STORE_DAMAGED", detail));
  }

  /** Writes the format version of a new store, and marks partial snapshots that cannot be resumed as garbage. */
  #recordOpening(found: StoreMetadata, abandoned: readonly PrefixRecord[], ready: () => void): void {
    if (found.used && abandoned.length === 0) return ready();
    this.#writes.addSmall(
      (batch) => {
        if (!found.used) putFormat(this.#codec, batch);
        for (const record of abandoned)
          putPrefixRecord(this.#codec, batch, { ...record, status: PrefixStatus.garbage });
      },
      () => {
        if (abandoned.length > 0) coverageProbe("store: partial snapshot discarded");
        for (const { prefix } of abandoned) this.#gc.add(prefix);
        ready();
      },
    );
    // The event loop does not call the store before `ready`, so start the write here.
    this.#writes.runIteration();
  }

  createKeyspace(
    group: GroupId,
    replica: ReplicaId,
    system: ReadonlyMap<string, Uint8Array>,
    done: (keyspace: Keyspace) => void,
  ): void {
    const keyspace = this.#newKeyspace(group, replica, "live");
    for (const [name, bytes] of system) keyspace.putSystem(name, bytes);
    this.#writes.addSmall(
      (batch) => {
        this.#putNewDatabase(batch, keyspace.databases.zero, PrefixStatus.live);
        for (const frozen of freeze(keyspace, "all")) putFrozenSystem(this.#codec, batch, frozen);
      },
      () => {
        this.#keyspaces = [...this.#keyspaces, keyspace];
        done(keyspace);
      },
    );
  }

  dropKeyspace(keyspace: Keyspace, done: () => void): void {
    const dropped = this.#checkLive(keyspace);
    this.#keyspaces = this.#keyspaces.filter((other) => other !== dropped);
    this.#stages.dropKept(dropped);
    dropped.lifecycle.drop();
    this.#writes.addSmall(
      (batch) => putDropped(this.#codec, batch, dropped.databases),
      () => {
        this.#collect(dropped);
        done();
      },
      true,
    );
  }

  #collect(dropped: MemoryKeyspace): void {
    for (const { hasPrefixRecord, durablePrefix } of dropped.databases.all)
      if (hasPrefixRecord) this.#gc.add(durablePrefix);
  }

  findExpired(
    keyspace: Keyspace,
    what: ExpiryKind,
    from: number | Expiry,
    untilMs: number,
    keysMax: number,
    done: (expiries: readonly Expiry[]) => void,
  ): void {
    this.#expiryIndex.find(this.#checkLive(keyspace), what, from, untilMs, keysMax, done);
  }

  scanKeys(requested: Database, range: KeyRange, done: (page: ScannedKeys | undefined) => void): void {
    const keyspace = this.#keyspaces.find(({ databases }) => databases.get(requested.number) === requested);
    const database = keyspace?.databases.get(requested.number);
    assert(keyspace !== undefined && database !== undefined, "the database belongs to a live keyspace of this store");
    this.#keyPages.read({ lifecycle: keyspace.lifecycle, database, range, done });
  }

  openSnapshot(keyspace: Keyspace, done: (reader: SnapshotReader) => void): void {
    const later = (run: () => void): void => this.#writes.addCallback(run);
    this.#snapshotAfterFlush(keyspace, (source, snapshot) =>
      done(new KeyspaceSnapshotReader(this.#env, this.#codec, source, snapshot, this.#chunkBytes, later)),
    );
  }

  pinRows(keyspace: Keyspace, done: (rows: PinnedRows) => void): void {
    const { corruptionCount } = this.#checkLive(keyspace).lifecycle;
    this.#snapshotAfterFlush(keyspace, (source, snapshot) =>
      done(new PinnedRowsReader(this.#env, this.#codec, source, snapshot, corruptionCount)),
    );
  }

  #snapshotAfterFlush(keyspace: Keyspace, done: (source: MemoryKeyspace, snapshot: EngineSnapshot) => void): void {
    const source = this.#checkLive(keyspace);
    // The callback runs synchronously when the flush completes, so the engine holds exactly the flushed state.
    this.flush(() => source.lifecycle.state !== "dropped" && done(source, this.#engine.snapshot()));
  }

  receiveSnapshot(old: Keyspace, snapshot: string, done: (stage: IncomingSnapshot) => void): void {
    this.#stages.begin(this.#checkLive(old), snapshot, done);
  }

  keptChunks(old: Keyspace, snapshot: string): number | undefined {
    return this.#stages.kept(this.#checkLive(old), snapshot);
  }

  #switch(old: MemoryKeyspace, next: MemoryKeyspace, frozen: readonly FrozenDatabase[]): void {
    coverageProbe("store: keyspace replaced by a snapshot");
    if (next.lifecycle.state === "incoming") next.lifecycle.state = "live";
    // The in-memory key index lacks the keys of snapshot chunks that arrived before a restart, so load them.
    for (const database of next.databases.all) {
      if (database.keyIndex.completeBelowSlot < SLOT_COUNT && !database.keyIndex.hasOmittedKeys)
        this.#keyIndexScan.add(next, database);
    }
    for (const { database, prefix, oldPrefix } of frozen) {
      database.durablePrefix = prefix;
      if (oldPrefix !== undefined) this.#gc.add(oldPrefix);
    }
    this.#keyspaces = [...this.#keyspaces.filter((other) => other !== old), next];
    if (old.lifecycle.state === "dropped") return;
    old.lifecycle.drop();
    this.#collect(old);
  }

  flush(done: () => void): void {
    this.#requestFlush().waiters.push(done);
  }

  flushToTables(done: () => void): void {
    this.flush(() => this.#engine.writeMemtable(done));
  }

  #requestFlush(): FlushJob {
    if (this.#flush !== undefined && !this.#flush.started) return this.#flush;
    this.#schedule.appliedMs = 0;
    const flush = new FlushJob(this.#codec, this.#rows, () => this.#keyspaces, this.#generations);
    flush.waiters.push(() => {
      this.#counts.flushes += flush.rows > 0 ? 1 : 0;
      this.#counts.flushedRows += flush.rows;
    });
    this.#flush = flush;
    this.#writes.add(flush);
    return flush;
  }

  addApplyTime(ms: number): void {
    this.#schedule.appliedMs += ms;
  }

  runIteration(): void {
    if (this.#closed) return;
    const evicting = this.#rows.evict(EVICT_STEPS_PER_ITERATION, this.#cacheBytesMax);
    if (evicting) this.#env.requestIteration();
    this.#fetches.runIteration(evicting);
    this.#keyIndexScan.runIteration();
    if (isFlushSize(this.#rows.arena, this.#flushBytes)) this.#requestFlush();
    this.#writes.runIteration();
  }

  tick(): void {
    if (this.#closed) return;
    this.#gc.tick();
    this.#stages.tick();
    this.#keyIndexScan.tick(this.#keyspaces);
    this.#rows.frequencies.tick(this.#env.monotonicMs());
    if (this.#compactions.waiting)
      this.#writes.addCallback(() => this.#compactions.resolve([...this.#keyspaces, ...this.#stages.keyspaces]));
    if (this.#schedule.tick(this.#keyspaces)) this.#requestFlush();
  }

  flushExpiredSoon(): void {
    this.#schedule.isExpiryAwaited = true;
  }

  close(done: () => void): void {
    this.#gc.stop();
    this.#keyIndexScan.stop();
    this.flush(() => {
      this.#closed = true;
      this.#engine.close(done);
    });
  }

  /** Creates a keyspace with a new id. The caller must write the keyspace's `PrefixRecord` before any rows. */
  #newKeyspace(group: GroupId, replica: ReplicaId, state: "live" | "incoming"): MemoryKeyspace {
    const keyspace = this.#memoryKeyspace(this.#newId(), "none", group, replica);
    keyspace.lifecycle.state = state;
    return keyspace;
  }

  #newId(): PrefixId {
    const id = this.#nextKeyspace;
    assert(id < KEYSPACE_ID_MAX, "keyspace ids do not run out");
    this.#nextKeyspace = prefixId(id + 1);
    return id;
  }

  #putNewDatabase(batch: BatchWriter, database: MemoryDatabase, status: PrefixStatus): void {
    putPrefixRecord(this.#codec, batch, { ...recordOf(database), status });
    putNextPrefix(this.#codec, batch, this.#nextKeyspace);
  }

  #putGeneration(batch: BatchWriter, { database, prefix, oldPrefix, status }: FrozenDatabase): void {
    const record = recordOf(database);
    putPrefixRecord(this.#codec, batch, { ...record, prefix, status });
    if (oldPrefix !== undefined) {
      putPrefixRecord(this.#codec, batch, { ...record, prefix: oldPrefix, status: PrefixStatus.garbage });
    }
    putNextPrefix(this.#codec, batch, this.#nextKeyspace);
  }

  #memoryKeyspace(prefix: PrefixId, stored: StoredState, group: GroupId, replica: ReplicaId): MemoryKeyspace {
    const newPrefix = (): PrefixId => this.#newId();
    return new MemoryKeyspace({ group, replica, rows: this.#rows, newPrefix }, this.#fetches, prefix, stored);
  }

  #checkLive(keyspace: Keyspace): MemoryKeyspace {
    assert(
      keyspace instanceof MemoryKeyspace && this.#keyspaces.includes(keyspace),
      "the keyspace is live and belongs to this store",
    );
    return keyspace;
  }
}
