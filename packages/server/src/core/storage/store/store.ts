import {
  assert,
  FETCHED_BYTES_MAX,
  FLUSH_AGE_MS,
  FLUSH_BYTES,
  type GroupId,
  HEAD_VALUE_BYTES_MAX,
  type KeyspaceId,
  keyspaceId,
  mark,
  type ReplicaId,
  ROW_CACHE_BYTES_MAX,
  SherdError,
  SLOT_COUNT,
} from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env } from "../../env/index.ts";
import { averageExpiryOf } from "./average-expiry.ts";
import { ExpiryIndex } from "./expiry-index.ts";
import { Fetches } from "./fetches.ts";
import { FlushJob, type Generations, putFrozenSystem } from "./flush.ts";
import { FlushSchedule } from "./flush-schedule.ts";
import { isFlushSize } from "./flush-size.ts";
import { type FrozenDatabase, freeze } from "./freeze.ts";
import { KeyIndexScan } from "./key-index-scan.ts";
import { KeyPages } from "./key-pages.ts";
import { KeyspaceGc } from "./keyspace-gc.ts";
import {
  type KeyspaceRecord,
  KeyspaceStatus,
  putDropped,
  putFormat,
  putKeyspaceRecord,
  putNextKeyspace,
  recordOf,
} from "./keyspace-records.ts";
import { RowCodec } from "./layout.ts";
import { ENGINE_READ_BYTES, KEY_INDEX_BYTES_MAX, MEMTABLE_BYTES_MAX, SNAPSHOT_CHUNK_BYTES } from "./limits.ts";
import type { MemoryDatabase, StoredState } from "./memory-database.ts";
import { MemoryKeyspace } from "./memory-keyspace.ts";
import { readStoreRows, readSystemRows, type StoreState } from "./opening.ts";
import { PausedCompactions } from "./paused-compactions.ts";
import type { PinnedRows } from "./pinned-rows.ts";
import { Rows } from "./rows/rows.ts";
import { SlotSizes } from "./slot-sizes.ts";
import { KeyspaceSnapshotReader } from "./snapshot-reader.ts";
import { SnapshotRows } from "./snapshot-rows.ts";
import { Stages } from "./stages.ts";
import {
  type Database,
  type Expiry,
  type ExpiryKind,
  type KeyPage,
  type KeyRange,
  type Keyspace,
  type SnapshotReader,
  type Stage,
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
  readStoreRows(env, engine, codec, (found) => {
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
  readonly #rows: Rows;
  readonly #fetches: Fetches;
  readonly #writes: WriteQueue;
  readonly #gc: KeyspaceGc;
  readonly #expiryIndex: ExpiryIndex;
  readonly #keyIndexScan: KeyIndexScan;
  #keyspaces: readonly MemoryKeyspace[] = [];
  readonly #generations: Generations;
  readonly #compactions: PausedCompactions;
  readonly #stages: Stages;
  readonly #keyPages: KeyPages;
  #nextKeyspace: KeyspaceId;
  /** The latest flush. Further flush requests join this flush until it has started. */
  #flush: FlushJob | undefined;
  #closed = false;
  #cacheBytesMax: number;
  readonly #memtableBytesMax: number;
  readonly #flushBytes: number;
  readonly #schedule: FlushSchedule;
  readonly #chunkBytes: number;
  readonly #counts = { flushes: 0, flushedRows: 0 };

  constructor(env: Env, engine: Engine, codec: RowCodec, options: StoreOptions, found: StoreState) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#cacheBytesMax = Math.min(options.cacheBytesMax, ROW_CACHE_BYTES_MAX);
    this.#rows = new Rows({
      seeds: [env.random32(), env.random32()],
      headValueBytesMax: options.headValueBytesMax ?? HEAD_VALUE_BYTES_MAX,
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
    this.#gc = new KeyspaceGc(env, engine, codec, this.#writes);
    this.#expiryIndex = new ExpiryIndex(env, engine, codec);
    this.#keyIndexScan = new KeyIndexScan(env, engine, this.#rows, options.scanAfterMs ?? 0);
    this.#keyPages = new KeyPages(env, engine, codec, this.#rows);
    this.#generations = {
      put: (batch, frozen) => this.#putGeneration(batch, frozen),
      replaced: (keyspace) => this.#gc.add(keyspace),
    };
    this.#nextKeyspace = found.nextKeyspace;
    this.#stages = new Stages({
      env,
      engine,
      codec,
      writes: this.#writes,
      newKeyspace: ({ group, replica }) => this.#newKeyspace(group, replica, "staged"),
      foundKeyspace: ({ keyspace, group, replica }) => this.#memoryKeyspace(keyspace, "some", group, replica),
      putNewDatabase: (batch, database, status) => this.#putNewDatabase(batch, database, status),
      putGeneration: (batch, frozen) => this.#putGeneration(batch, frozen),
      replaced: (old, next, frozen) => this.#switch(old, next, frozen),
      dropped: (keyspace) => this.#collect(keyspace),
    });
    this.#compactions = new PausedCompactions(env, (done) => this.flushToTables(() => this.#writes.addEvent(done)));
    engine.watch({
      onFlushedToTables: (log) => {
        for (const { flushState, lifecycle } of this.#keyspaces) {
          const applied = flushState.movedToTables(log);
          if (applied !== undefined) lifecycle.owner?.onFlushedToTables(applied);
        }
      },
      onCorruption: (damages, resume) => {
        const locations = damages.map(({ where }) => where);
        this.#env.log("error", "a compaction is paused because it met corrupt data in an SSTable", {
          places: locations,
        });
        this.#compactions.add({ damages, resume });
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
      pinnedBytes: this.#fetches.pinnedBlocks * this.#rows.arena.words * 4,
      keyIndexBytes: this.#rows.keyIndexBytes,
      cacheHits: this.#rows.hits,
      cacheMisses: this.#fetches.misses,
      engineWrites: this.#writes.durations,
      engineWrittenBytes: this.#writes.writtenBytes,
    };
  }

  open(found: StoreState, ready: () => void): void {
    const keyspaces: MemoryKeyspace[] = [];
    const serving = found.records.filter(
      ({ status }) => status === KeyspaceStatus.live || status === KeyspaceStatus.corrupt,
    );
    const primaries = serving.filter(({ database }) => database === 0);
    for (const { keyspace, status } of found.records) if (status === KeyspaceStatus.garbage) this.#gc.add(keyspace);
    const next = (at: number): void => {
      const record = primaries[at];
      if (record === undefined) {
        for (const other of serving) if (other.database > 0) this.#addDatabase(other, keyspaces);
        this.#keyspaces = keyspaces;
        const staging = found.records.filter(({ status }) => status === KeyspaceStatus.staging);
        return this.#stages.load(staging, keyspaces, (abandoned) => this.#recordOpening(found, abandoned, ready));
      }
      const keyspace = this.#memoryKeyspace(record.keyspace, "some", record.group, record.replica);
      readSystemRows(this.#engine, this.#codec, record, ({ rows, applied, damage }) => {
        for (const [name, bytes] of rows) keyspace.systemRows.load(name, bytes);
        keyspace.flushState.load(applied);
        if (damage !== undefined || record.status === KeyspaceStatus.corrupt) keyspace.lifecycle.openAsCorrupt(damage);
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
  #addDatabase({ keyspace, group, replica, database }: KeyspaceRecord, primaries: readonly MemoryKeyspace[]): void {
    const primary = primaries.find((other) => other.group === group && other.replica === replica);
    if (primary !== undefined)
      return this.#keyIndexScan.add(primary, primary.databases.add(database, keyspace, "some"));
    const detail = `Database ${database} of group ${group} (keyspace ${keyspace}) exists, but database 0 is missing.`;
    this.#env.fatal(new SherdError("SHERD_STORE_DAMAGED", detail));
  }

  /** Writes the format version of a new store, and marks partial snapshots that cannot be resumed as garbage. */
  #recordOpening(found: StoreState, abandoned: readonly KeyspaceRecord[], ready: () => void): void {
    if (found.used && abandoned.length === 0) return ready();
    this.#writes.addSmall(
      (batch) => {
        if (!found.used) putFormat(this.#codec, batch);
        for (const record of abandoned)
          putKeyspaceRecord(this.#codec, batch, { ...record, status: KeyspaceStatus.garbage });
      },
      () => {
        if (abandoned.length > 0) mark("store: partial snapshot discarded");
        for (const { keyspace } of abandoned) this.#gc.add(keyspace);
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
        this.#putNewDatabase(batch, keyspace.databases.zero, KeyspaceStatus.live);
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
    for (const { isRecorded, durableId } of dropped.databases.all) if (isRecorded) this.#gc.add(durableId);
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

  keys(requested: Database, range: KeyRange, done: (page: KeyPage | undefined) => void): void {
    const keyspace = this.#keyspaces.find(({ databases }) => databases.get(requested.number) === requested);
    const database = keyspace?.databases.get(requested.number);
    assert(keyspace !== undefined && database !== undefined, "the database belongs to a live keyspace of this store");
    this.#keyPages.read({ lifecycle: keyspace.lifecycle, database, range, done });
  }

  openSnapshot(keyspace: Keyspace, done: (reader: SnapshotReader) => void): void {
    const later = (run: () => void): void => this.#writes.addEvent(run);
    this.#snapshotAfterFlush(keyspace, (source, snapshot) =>
      done(new KeyspaceSnapshotReader(this.#env, this.#codec, source, snapshot, this.#chunkBytes, later)),
    );
  }

  pinRows(keyspace: Keyspace, done: (rows: PinnedRows) => void): void {
    const { corruptionCount } = this.#checkLive(keyspace).lifecycle;
    this.#snapshotAfterFlush(keyspace, (source, snapshot) =>
      done(new SnapshotRows(this.#env, this.#codec, source, snapshot, corruptionCount)),
    );
  }

  #snapshotAfterFlush(keyspace: Keyspace, done: (source: MemoryKeyspace, snapshot: EngineSnapshot) => void): void {
    const source = this.#checkLive(keyspace);
    // The callback runs synchronously when the flush completes, so the engine holds exactly the flushed state.
    this.flush(() => source.lifecycle.state !== "dropped" && done(source, this.#engine.snapshot()));
  }

  stage(old: Keyspace, snapshot: string, done: (stage: Stage) => void): void {
    this.#stages.begin(this.#checkLive(old), snapshot, done);
  }

  keptChunks(old: Keyspace, snapshot: string): number | undefined {
    return this.#stages.kept(this.#checkLive(old), snapshot);
  }

  #switch(old: MemoryKeyspace, next: MemoryKeyspace, frozen: readonly FrozenDatabase[]): void {
    mark("store: keyspace replaced by a snapshot");
    if (next.lifecycle.state === "staged") next.lifecycle.state = "live";
    // The in-memory key index lacks the keys of snapshot chunks that arrived before a restart, so load them.
    for (const database of next.databases.all) {
      if (database.keyIndex.knownBelow < SLOT_COUNT && !database.keyIndex.incomplete)
        this.#keyIndexScan.add(next, database);
    }
    for (const { database, id, replaces } of frozen) {
      database.durableId = id;
      if (replaces !== undefined) this.#gc.add(replaces);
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
    this.flush(() => this.#engine.flushMemtable(done));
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

  appliedFor(ms: number): void {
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
      this.#writes.addEvent(() => this.#compactions.resolve([...this.#keyspaces, ...this.#stages.keyspaces]));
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

  /** Creates a keyspace with a new id. The caller must write the keyspace's `KeyspaceRecord` before any rows. */
  #newKeyspace(group: GroupId, replica: ReplicaId, state: "live" | "staged"): MemoryKeyspace {
    const keyspace = this.#memoryKeyspace(this.#newId(), "none", group, replica);
    keyspace.lifecycle.state = state;
    return keyspace;
  }

  #newId(): KeyspaceId {
    const id = this.#nextKeyspace;
    assert(id < KEYSPACE_ID_MAX, "keyspace ids do not run out");
    this.#nextKeyspace = keyspaceId(id + 1);
    return id;
  }

  #putNewDatabase(batch: BatchWriter, database: MemoryDatabase, status: KeyspaceStatus): void {
    putKeyspaceRecord(this.#codec, batch, { ...recordOf(database), status });
    putNextKeyspace(this.#codec, batch, this.#nextKeyspace);
  }

  #putGeneration(batch: BatchWriter, { database, id, replaces, status }: FrozenDatabase): void {
    const record = recordOf(database);
    putKeyspaceRecord(this.#codec, batch, { ...record, keyspace: id, status });
    if (replaces !== undefined) {
      putKeyspaceRecord(this.#codec, batch, { ...record, keyspace: replaces, status: KeyspaceStatus.garbage });
    }
    putNextKeyspace(this.#codec, batch, this.#nextKeyspace);
  }

  #memoryKeyspace(id: KeyspaceId, stored: StoredState, group: GroupId, replica: ReplicaId): MemoryKeyspace {
    const newId = (): KeyspaceId => this.#newId();
    return new MemoryKeyspace({ group, replica, rows: this.#rows, newId }, this.#fetches, id, stored);
  }

  #checkLive(keyspace: Keyspace): MemoryKeyspace {
    assert(
      keyspace instanceof MemoryKeyspace && this.#keyspaces.includes(keyspace),
      "the keyspace is live and belongs to this store",
    );
    return keyspace;
  }
}
