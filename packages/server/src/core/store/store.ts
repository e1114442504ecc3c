import {
  assert,
  FETCHED_BYTES_MAX,
  FLUSH_AGE_MS,
  FLUSH_APPLIED_MS,
  FLUSH_BYTES,
  FLUSH_ENDED_AGE_MS,
  type GroupId,
  HEAD_VALUE_BYTES_MAX,
  mark,
  type ReplicaId,
  ROW_CACHE_BYTES_MAX,
  SherdError,
  SLOT_COUNT,
  type SpaceId,
  spaceId,
} from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import { Clearing } from "./clearing.ts";
import { DirectoryScan } from "./directory-scan.ts";
import { Endings } from "./endings.ts";
import { Fetches } from "./fetches.ts";
import { FlushJob, type Generations, putFrozenSystem } from "./flush.ts";
import { isFlushSize } from "./flush-size.ts";
import { type FrozenDatabase, freeze, needsFlush } from "./freeze.ts";
import { KeyPages } from "./key-pages.ts";
import { RowCodec } from "./layout.ts";
import { DIRECTORY_BYTES_MAX, ENGINE_READ_BYTES, MEMTABLE_BYTES_MAX, SNAPSHOT_CHUNK_BYTES } from "./limits.ts";
import type { MemoryDatabase, StoredState } from "./memory-database.ts";
import { MemorySpace } from "./memory-space.ts";
import { type Found, readSystemRows, readTables } from "./opening.ts";
import { PausedCompactions } from "./paused-compactions.ts";
import { endAt } from "./rows/row-words.ts";
import { Rows } from "./rows/rows.ts";
import { SpaceSnapshotReader } from "./snapshot-reader.ts";
import {
  putDropped,
  putFormat,
  putNextSpace,
  putSpaceRecord,
  recordOf,
  SpaceFate,
  type SpaceRecord,
} from "./space-table.ts";
import { Stages } from "./stages.ts";
import {
  type Database,
  type Ending,
  type Ends,
  type KeyPage,
  type KeyRange,
  NEVER_MS,
  type SnapshotReader,
  type Space,
  type Stage,
  type Store,
  type StoreOptions,
  type StoreStats,
} from "./types.ts";
import { type Portion, Writes } from "./writes.ts";

/** Small rows that one pass may move or let go to make room, beside those that were written since; of large ones fewer. */
export const EVICT_STEPS_PER_PASS = 2_000;

/**
 * Opens the rows of a node. `ready` is called when the spaces found are complete with their system rows; the other rows
 * stay in the engine until they are fetched, so the time does not grow with their number.
 *
 * Ends the node (`Env.fatal`) with SHERD_DATA_FORMAT on another format and with SHERD_STORE_DAMAGED when batches or
 * rows that were durable are missing or damaged.
 */
export function openStore(env: Env, engine: Engine, options: StoreOptions, ready: (store: Store) => void): void {
  const codec = new RowCodec(env);
  readTables(env, engine, codec, (found) => {
    const store = new NodeStore(env, engine, codec, options, found);
    store.open(found, () => ready(store));
  });
}

/** Looked at, evenly spread, for an average of when keys end: about so many. */
const ENDS_SAMPLED_MAX = 1_000;
/** One is left for the end of the last space's range. */
const SPACE_ID_MAX = 0xffff_fffe;

class NodeStore implements Store {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #rows: Rows;
  readonly #fetches: Fetches;
  readonly #writes: Writes;
  readonly #clearing: Clearing;
  readonly #endings: Endings;
  readonly #directory: DirectoryScan;
  #spaces: readonly MemorySpace[] = [];
  readonly #generations: Generations;
  readonly #compactions: PausedCompactions;
  readonly #stages: Stages;
  readonly #keyPages: KeyPages;
  #nextSpace: SpaceId;
  /** Asked for and not begun: takes everything applied until then. */
  #flush: FlushJob | undefined;
  /** When a tick first saw a change that no flush has taken. */
  #changedSinceMs: number | undefined;
  /** How long applying took since a flush was asked for last. */
  #appliedMs = 0;
  #closed = false;
  readonly #cacheBytesMax: number;
  readonly #memtableBytesMax: number;
  readonly #flushBytes: number;
  readonly #flushAgeMs: number;
  readonly #chunkBytes: number;
  readonly #counts = { flushes: 0, flushedRows: 0 };

  constructor(env: Env, engine: Engine, codec: RowCodec, options: StoreOptions, found: Found) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#cacheBytesMax = Math.min(options.cacheBytesMax, ROW_CACHE_BYTES_MAX);
    this.#rows = new Rows({
      seeds: [env.random32(), env.random32()],
      headValueBytesMax: options.headValueBytesMax ?? HEAD_VALUE_BYTES_MAX,
      directoryBytesMax: options.directoryBytesMax ?? DIRECTORY_BYTES_MAX,
      ...(options.pageWords !== undefined && { pageWords: options.pageWords }),
    });
    this.#memtableBytesMax = options.memtableBytesMax ?? MEMTABLE_BYTES_MAX;
    this.#flushBytes = options.flushBytes ?? FLUSH_BYTES;
    this.#flushAgeMs = options.flushAgeMs ?? FLUSH_AGE_MS;
    this.#chunkBytes = options.snapshotChunkBytes ?? SNAPSHOT_CHUNK_BYTES;
    this.#fetches = new Fetches(env, engine, codec, this.#rows, {
      cacheBytesMax: options.cacheBytesMax,
      bytesOverMax: options.fetchedBytesMax ?? FETCHED_BYTES_MAX,
      readBytes: options.engineReadBytes ?? ENGINE_READ_BYTES,
    });
    this.#writes = new Writes(env, engine, codec, found.lastMarker);
    this.#clearing = new Clearing(env, engine, codec, this.#writes);
    this.#endings = new Endings(env, engine, codec);
    this.#directory = new DirectoryScan(env, engine, this.#rows, options.scanAfterMs ?? 0);
    this.#keyPages = new KeyPages(env, engine, codec, this.#rows);
    this.#generations = {
      put: (portion, frozen) => this.#putGeneration(portion, frozen),
      replaced: (space) => this.#clearing.add(space),
    };
    this.#nextSpace = found.nextSpace;
    this.#stages = new Stages({
      env,
      engine,
      codec,
      writes: this.#writes,
      newSpace: ({ group, replica }) => this.#newSpace(group, replica, "staged"),
      foundSpace: ({ space, group, replica }) => this.#memorySpace(space, "some", group, replica),
      putNewDatabase: (portion, database, fate) => this.#putNewDatabase(portion, database, fate),
      putGeneration: (portion, frozen) => this.#putGeneration(portion, frozen),
      replaced: (old, next, frozen) => this.#switch(old, next, frozen),
      dropped: (space) => this.#clear(space),
    });
    this.#compactions = new PausedCompactions(env, (done) => this.settle(() => this.#writes.addEvent(done)));
    engine.watch({
      onSettled: (log) => {
        for (const { flushState, lifecycle } of this.#spaces) {
          const applied = flushState.movedToTables(log);
          if (applied !== undefined) lifecycle.owner?.onSettled(applied);
        }
      },
      onDamage: (damages, resume) => {
        const places = damages.map(({ where }) => where);
        this.#env.log("error", "tables cannot be compacted: some of their bytes cannot be read", { places });
        this.#compactions.add({ damages, resume });
      },
    });
  }

  get spaces(): readonly Space[] {
    return this.#spaces;
  }

  get full(): boolean {
    return this.#rows.pages.unflushedBytes >= this.#memtableBytesMax;
  }

  get memtableBytes(): number {
    return this.#rows.pages.unflushedBytes;
  }

  get averageEndMs(): number | undefined {
    let count = 0;
    let sumMs = 0;
    this.#rows.sample(ENDS_SAMPLED_MAX, (_home, page, at) => {
      const endsAtMs = endAt(page.words, at);
      if (endsAtMs === 0 || endsAtMs === NEVER_MS) return;
      count += 1;
      sumMs += endsAtMs;
    });
    return count === 0 ? undefined : sumMs / count;
  }

  get stats(): StoreStats {
    return {
      ...this.#counts,
      memtableBytes: this.memtableBytes,
      cacheBytes: this.#rows.pages.cacheBytes,
      cacheBytesPeak: this.#rows.pages.cacheBytesPeak,
      pinnedBytes: this.#fetches.pinnedPages * this.#rows.pages.words * 4,
      filtersBytes: this.#rows.directoryBytes,
      cacheHits: this.#rows.hits,
      cacheMisses: this.#fetches.misses,
      engineWrites: this.#writes.durations,
      engineWrittenBytes: this.#writes.writtenBytes,
    };
  }

  open(found: Found, ready: () => void): void {
    const spaces: MemorySpace[] = [];
    const serving = found.records.filter(({ fate }) => fate === SpaceFate.live || fate === SpaceFate.damaged);
    const firsts = serving.filter(({ database }) => database === 0);
    for (const { space, fate } of found.records) if (fate === SpaceFate.clearing) this.#clearing.add(space);
    const next = (at: number): void => {
      const record = firsts[at];
      if (record === undefined) {
        for (const other of serving) if (other.database > 0) this.#addDatabase(other, spaces);
        this.#spaces = spaces;
        const staging = found.records.filter(({ fate }) => fate === SpaceFate.staging);
        return this.#stages.load(staging, spaces, (useless) => this.#settle(found, useless, ready));
      }
      const space = this.#memorySpace(record.space, "some", record.group, record.replica);
      readSystemRows(this.#engine, this.#codec, record, ({ rows, applied, damage }) => {
        for (const [name, bytes] of rows) space.systemRows.load(name, bytes);
        space.flushState.load(applied);
        if (damage !== undefined || record.fate === SpaceFate.damaged) space.lifecycle.openAsCorrupt(damage);
        spaces.push(space);
        this.#directory.add(space, space.databases.zero);
        next(at + 1);
      });
    };
    next(0);
  }

  /** `firsts`: the spaces of database 0. */
  #addDatabase({ space, group, replica, database }: SpaceRecord, firsts: readonly MemorySpace[]): void {
    const first = firsts.find((other) => other.group === group && other.replica === replica);
    if (first !== undefined) return this.#directory.add(first, first.databases.add(database, space, "some"));
    const detail = `Database ${database} of group ${group} (space ${space}) is there, but not database 0.`;
    this.#env.fatal(new SherdError("SHERD_STORE_DAMAGED", detail));
  }

  /** Writes down what opening decided: the format of a new store, and which half-arrived snapshots are cleared. */
  #settle(found: Found, useless: readonly SpaceRecord[], ready: () => void): void {
    if (found.used && useless.length === 0) return ready();
    this.#writes.addSmall(
      (portion) => {
        if (!found.used) putFormat(this.#codec, portion);
        for (const record of useless) putSpaceRecord(this.#codec, portion, { ...record, fate: SpaceFate.clearing });
      },
      () => {
        if (useless.length > 0) mark("store: half-arrived snapshot cleared");
        for (const { space } of useless) this.#clearing.add(space);
        ready();
      },
    );
    // Nobody runs passes before `ready`.
    this.#writes.pass();
  }

  createSpace(
    group: GroupId,
    replica: ReplicaId,
    system: ReadonlyMap<string, Uint8Array>,
    done: (space: Space) => void,
  ): void {
    const space = this.#newSpace(group, replica, "live");
    for (const [name, bytes] of system) space.putSystem(name, bytes);
    this.#writes.addSmall(
      (portion) => {
        this.#putNewDatabase(portion, space.databases.zero, SpaceFate.live);
        for (const frozen of freeze(space, "all")) putFrozenSystem(this.#codec, portion, frozen);
      },
      () => {
        this.#spaces = [...this.#spaces, space];
        done(space);
      },
    );
  }

  dropSpace(space: Space, done: () => void): void {
    const dropped = this.#own(space);
    this.#spaces = this.#spaces.filter((other) => other !== dropped);
    this.#stages.dropKept(dropped);
    dropped.lifecycle.drop();
    this.#writes.addSmall(
      (portion) => putDropped(this.#codec, portion, dropped.databases),
      () => {
        this.#clear(dropped);
        done();
      },
      true,
    );
  }

  #clear(dropped: MemorySpace): void {
    for (const { isRecorded, durableId } of dropped.databases.all) if (isRecorded) this.#clearing.add(durableId);
  }

  ended(
    space: Space,
    what: Ends,
    from: number | Ending,
    untilMs: number,
    keysMax: number,
    done: (endings: readonly Ending[]) => void,
  ): void {
    this.#endings.find(this.#own(space), what, from, untilMs, keysMax, done);
  }

  keys(wanted: Database, range: KeyRange, done: (page: KeyPage | undefined) => void): void {
    const space = this.#spaces.find(({ databases }) => databases.get(wanted.number) === wanted);
    const database = space?.databases.get(wanted.number);
    assert(space !== undefined && database !== undefined, "the database belongs to a live keyspace of this store");
    this.#keyPages.read({ lifecycle: space.lifecycle, database, range, done });
  }

  openSnapshot(space: Space, done: (reader: SnapshotReader) => void): void {
    const source = this.#own(space);
    this.flush(() => {
      if (source.lifecycle.state === "dropped") return;
      // In the same event as the completion: no other batch has begun, so the engine holds exactly what was flushed.
      const later = (run: () => void): void => this.#writes.addEvent(run);
      const snapshot = this.#engine.snapshot();
      done(new SpaceSnapshotReader(this.#env, this.#codec, source, snapshot, this.#chunkBytes, later));
    });
  }

  stage(old: Space, snapshot: string, done: (stage: Stage) => void): void {
    this.#stages.begin(this.#own(old), snapshot, done);
  }

  keptChunks(old: Space, snapshot: string): number | undefined {
    return this.#stages.kept(this.#own(old), snapshot);
  }

  #switch(old: MemorySpace, next: MemorySpace, frozen: readonly FrozenDatabase[]): void {
    mark("store: space replaced by a snapshot");
    if (next.lifecycle.state === "staged") next.lifecycle.state = "live";
    // Of what came before a start not all keys are known.
    for (const database of next.databases.all) {
      if (database.home.knownBelow < SLOT_COUNT && !database.home.incomplete) this.#directory.add(next, database);
    }
    for (const { database, id, replaces } of frozen) {
      database.durableId = id;
      if (replaces !== undefined) this.#clearing.add(replaces);
    }
    this.#spaces = [...this.#spaces.filter((other) => other !== old), next];
    if (old.lifecycle.state === "dropped") return;
    old.lifecycle.drop();
    this.#clear(old);
  }

  flush(done: () => void): void {
    this.#requestFlush().waiters.push(done);
  }

  settle(done: () => void): void {
    this.flush(() => this.#engine.settle(done));
  }

  #requestFlush(): FlushJob {
    if (this.#flush !== undefined && !this.#flush.begun) return this.#flush;
    this.#appliedMs = 0;
    const flush = new FlushJob(this.#codec, this.#rows, () => this.#spaces, this.#generations);
    flush.waiters.push(() => {
      this.#counts.flushes += flush.rows > 0 ? 1 : 0;
      this.#counts.flushedRows += flush.rows;
    });
    this.#flush = flush;
    this.#writes.add(flush);
    return flush;
  }

  appliedFor(ms: number): void {
    this.#appliedMs += ms;
  }

  pass(): void {
    if (this.#closed) return;
    const evicting = this.#rows.tidy(EVICT_STEPS_PER_PASS, this.#cacheBytesMax);
    if (evicting) this.#env.requestPass();
    this.#fetches.pass(evicting);
    this.#directory.pass();
    if (isFlushSize(this.#rows.pages, this.#flushBytes)) this.#requestFlush();
    this.#writes.pass();
  }

  tick(): void {
    if (this.#closed) return;
    this.#clearing.tick();
    this.#stages.tick();
    this.#directory.tick(this.#spaces);
    this.#rows.uses.tick(this.#env.monotonicMs());
    if (this.#compactions.waiting)
      this.#writes.addEvent(() => this.#compactions.leaveOut([...this.#spaces, ...this.#stages.spaces]));
    if (!this.#spaces.some(needsFlush)) {
      this.#changedSinceMs = undefined;
      return;
    }
    const now = this.#env.monotonicMs();
    this.#changedSinceMs ??= now;
    const ageMs = now - this.#changedSinceMs;
    const isDue = ageMs >= this.#flushAgeMs || this.#appliedMs >= FLUSH_APPLIED_MS;
    if (!isDue && !(ageMs >= FLUSH_ENDED_AGE_MS && (this.#hasEnded || this.#wasCleared))) return;
    this.#changedSinceMs = undefined;
    this.#requestFlush();
  }

  /** Keys that were put since the last flush, and are there until somebody removes them. */
  get #hasEnded(): boolean {
    const wallMs = this.#env.wallMs();
    return this.#spaces.some(({ flushState }) => flushState.earliestExpiryMs <= wallMs);
  }

  /** The rows of a cleared space are deleted only after the flush that records its new number. */
  get #wasCleared(): boolean {
    return this.#spaces.some(({ databases }) => databases.all.some(({ id, durableId }) => id !== durableId));
  }

  close(done: () => void): void {
    this.#clearing.stop();
    this.#directory.stop();
    this.flush(() => {
      this.#closed = true;
      this.#engine.close(done);
    });
  }

  /** A space with a number of its own: it is written down before anything else of the space is. */
  #newSpace(group: GroupId, replica: ReplicaId, state: "live" | "staged"): MemorySpace {
    const space = this.#memorySpace(this.#newId(), "none", group, replica);
    space.lifecycle.state = state;
    return space;
  }

  #newId(): SpaceId {
    const id = this.#nextSpace;
    assert(id < SPACE_ID_MAX, "space numbers do not run out");
    this.#nextSpace = spaceId(id + 1);
    return id;
  }

  #putNewDatabase(portion: Portion, database: MemoryDatabase, fate: SpaceFate): void {
    putSpaceRecord(this.#codec, portion, { ...recordOf(database), fate });
    putNextSpace(this.#codec, portion, this.#nextSpace);
  }

  #putGeneration(portion: Portion, { database, id, replaces, fate }: FrozenDatabase): void {
    const record = recordOf(database);
    putSpaceRecord(this.#codec, portion, { ...record, space: id, fate });
    if (replaces !== undefined) {
      putSpaceRecord(this.#codec, portion, { ...record, space: replaces, fate: SpaceFate.clearing });
    }
    putNextSpace(this.#codec, portion, this.#nextSpace);
  }

  #memorySpace(id: SpaceId, stored: StoredState, group: GroupId, replica: ReplicaId): MemorySpace {
    const newId = (): SpaceId => this.#newId();
    return new MemorySpace({ group, replica, rows: this.#rows, newId }, this.#fetches, id, stored);
  }

  #own(space: Space): MemorySpace {
    assert(space instanceof MemorySpace && this.#spaces.includes(space), "the space is a live one of this store");
    return space;
  }
}
