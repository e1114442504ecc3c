import type { DurationHistogram, GroupId, Index, ReplicaId, SherdError, Slot, SpaceId } from "../base/index.ts";

/** Type of a key's primary row. Numbers are on disk: never change or reuse one. */
export const RowKind = { string: 1, hash: 2, sortedSet: 3, list: 4, set: 5, stream: 6, page: 16 } as const;
export type RowKind = (typeof RowKind)[keyof typeof RowKind];

/** Of `Space.endOf`. */
export const NO_ROW = -1;

/**
 * The end of a row that never ends, and that has to be looked at before it is replaced or deleted, because its value has pages. It
 * stands in the index of ends like any other, so the directory of keys knows of it.
 */
export const NEVER_MS: number = Number.MAX_SAFE_INTEGER;

/** What is known of a row whose value need not be in memory. */
export interface RowHead {
  readonly kind: RowKind;
  /** Milliseconds of log time, 0: never. */
  readonly expiresAtMs: number;
  /** Of the command that wrote it: another one than before, by which WATCH goes. */
  readonly version: number;
  /** How long it is; a `Row` has its bytes. */
  readonly payload: { readonly length: number };
}

/** One key's primary row. Immutable: a change puts a new one. */
export interface Row extends RowHead {
  /**
   * In a row to be put: any bytes that do not change during the call; the store copies them (large ones that have a
   * buffer to themselves are taken over). In a row that `get` returned: the store's own memory, which stays as it is if it is
   * shown (`Space.get`); who keeps it beyond the event takes a copy, because a small one is a view that keeps 256 KiB alive.
   */
  readonly payload: Uint8Array;
}

export interface RowKey {
  readonly slot: Slot;
  /** latin1 of the key's bytes. */
  readonly key: string;
}

/** A row to be fetched. */
export interface RowNeed extends RowKey {
  /** Its head is enough. */
  readonly headOnly?: boolean;
  /** It is a page, and `key` its name. */
  readonly isPage?: boolean;
}

/**
 * Fetches whose rows are needed now go before those that are made ahead when memory is short. Those of the background go
 * when nothing else is read, or along with what is.
 */
export type FetchUrgency = "now" | "ahead" | "background";

/** What ends: keys, or members of their values, of which the next one of each value is known. */
export type Ends = "keys" | "members";

/** A key and the moment of log time at which it ends, or a member of its value. */
export interface Ending extends RowKey {
  readonly endsAtMs: number;
}

/** Where a walk over the keys stands: behind this key, or before the first of the slot. */
export interface KeyPlace {
  readonly slot: Slot;
  readonly key: string | undefined;
}

export interface KeyRange {
  readonly behind: KeyPlace;
  /** The last slot that belongs to the range. */
  readonly toSlot: Slot;
  /** About so many keys: never more than twice as many. */
  readonly keysMax: number;
  /** False: nobody asks when the keys end, so that rows need not be read. */
  readonly endings: boolean;
}

export interface FoundKey extends RowKey {
  /** 0: never, or not asked. */
  readonly expiresAtMs: number;
}

/** Keys of a range in the order of slots and bytes, all as they were at one moment. */
export interface KeyPage {
  readonly keys: readonly FoundKey[];
  /** There are no more behind the last one. */
  readonly complete: boolean;
  /** Up to here nothing was left out. The range's end if `complete`. */
  readonly upTo: KeyPlace;
}

/** Rows kept in memory until `release`: what an entry or a read needs stays until it has run. */
export interface Pins {
  release(): void;
}

/** Called by the store about one space. The replica implements it. */
export interface SpaceOwner {
  /**
   * A flush is about to take the space's changes: put the system rows (applied index, sessions, counts) that belong to
   * exactly this state. Called between commands (in `Store.pass`), so that a flush never holds half of one. Rows are
   * not changed here.
   */
  onFreeze(): void;
  /** Everything up to here is durable in the engine. */
  onDurable(applied: Index): void;
  /** Everything up to here lies in tables of the engine: entries before it are not needed to write it again. */
  onSettled(applied: Index): void;
  /** It has keys, or pages of values. Without any, all that the space holds is in memory, and damage of its bytes loses nothing. */
  readonly hasRows: boolean;
  /** No other replica has the rows: those that can still be read are never given up. */
  readonly isOnlyCopy: boolean;
  /**
   * Rows were damaged. If others have them, all of them were given up (`Space.damage`); else they stay where they are, and
   * the next start serves what can be read. This replica serves no more; other spaces go on. Called between commands.
   */
  onDamaged(error: SherdError): void;
}

/** One of the numbered databases of a keyspace. */
export interface Database {
  readonly number: number;
  /** The id under which the engine stores the database's rows. */
  readonly id: SpaceId;
}

/**
 * The rows of one replica. Slots say in which database a key is (`base/slots.ts`); these are numbered from 0, and what they mean to
 * clients is for the owner to know.
 */
export interface Space {
  /** The number under which its rows lie in the engine; `clear` gives it another. */
  readonly id: SpaceId;
  /**
   * Why its rows were given up, if they were: it has none, takes none, and no fetch is answered. System rows and the applied
   * index go on, for a replica that votes and does not serve. Durable with the next flush.
   */
  readonly damage: SherdError | undefined;
  /** The same for damage that its owner has found. */
  giveUp(error: SherdError): void;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /**
   * The row; null: there is none; undefined: not in memory, `fetch` it first. `isShown`: as in `page`, and true if it is not given.
   */
  get(slot: Slot, key: Uint8Array, isShared?: boolean): Row | null | undefined;
  /**
   * When the key's row ends, 0: never; NO_ROW: there is none; undefined: not known, `fetch` its head first. Who only replaces or
   * removes a row needs no more, and nothing is read for it.
   */
  endOf(slot: Slot, key: Uint8Array): number | undefined;
  /** What the key's row is of; undefined: it is not in memory, or there is none. */
  kindOf(slot: Slot, key: Uint8Array): RowKind | undefined;
  /** The key that these bytes are will be looked for soon. Up to WARMED_KEYS_MAX are named, ... */
  expect(slot: Slot, bytes: Uint8Array, from: number, to: number): void;
  /** ... and then brought into the processor's cache together. It changes nothing but how long the look-ups take. */
  warm(): void;
  /** About how often the key was used here lately: another number on each replica. */
  usesOf(key: Uint8Array): number;
  /** The same for who does not look at the value. Known also of rows whose value is too large to be kept for nothing. */
  head(slot: Slot, key: Uint8Array): RowHead | null | undefined;
  /**
   * Requires a resident head (or residence of its absence) only if the caller wants to know what was there.
   */
  put(slot: Slot, key: Uint8Array, row: Row): void;
  delete(slot: Slot, key: Uint8Array): void;
  /**
   * What a value's key has no room for: rows of names of their own, which no walk over keys meets. Null: there is none; undefined: not
   * in memory. `isShown`: its bytes stay as they are, because a reply may point to them; else they are valid until the page changes or the event ends.
   */
  page(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined;
  /**
   * The bytes of a page that is in memory, to be changed where they stand before the event ends, and room behind them: from now on it has
   * `length` bytes. With `version` it is the value of a key's row, no string, which gets that version. Undefined: put another one, because
   * others may have the bytes of one that is so large. `place`: where it was found in the same event; 0: not known.
   */
  roomIn(slot: Slot, name: Uint8Array, length: number, version?: number, address?: number): Uint8Array | undefined;
  /** Where in memory that stands which `get` or `page` gave last. */
  readonly place: number;
  /** What was there need not be in memory. Null: there is none from now on. */
  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void;
  /**
   * When the next member of the key's value ended before a change, and does behind it; 0: none. For `Store.ended`; goes with the rows of
   * the same command.
   */
  memberEnds(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void;
  /**
   * Removes all rows of keys, or those of one database; system rows stay. For the rest of the event the absence of every key is resident. The rows
   * lie in the engine until a flush carries the next generation there, in whose batch they are given up: a crash finds
   * the one or the other. Then they are cleared in the background.
   */
  clear(database?: number): void;
  /** The keys of one database: for `Store.keys`, which knows no other slots than 0..16383. */
  database(number: number): Database | undefined;
  /**
   * Makes rows resident and pinned. `done` is called later, also when all were resident already.
   * Fetches of one pass are read from the engine together. In a damaged space `done` is never called again.
   * `ahead`: may wait for as long as memory is short; what turns out to be needed now is fetched again. Default: `now`.
   * What is changed meanwhile, or is known not to exist while the directory is full, need not stay: look, and fetch again.
   */
  fetch(needs: readonly RowNeed[], done: (pins: Pins) => void, urgency?: FetchUrgency): void;
  /** System rows are always in memory. Names are short latin1 strings. */
  system(name: string): Uint8Array | undefined;
  /** Names with this prefix, sorted. */
  systemNames(prefix: string): string[];
  putSystem(name: string, bytes: Uint8Array): void;
  deleteSystem(name: string): void;
  /**
   * The entries up to this index have been applied completely, and of the next one perhaps some commands; the next flush may carry
   * them. Every put and delete of a row is followed by one before the event ends: a flush that finds half a command is a
   * broken invariant.
   */
  applied(index: Index): void;
  /** What `applied` said last; at first what was found at open, or came with a snapshot; 0 in a new space. */
  readonly appliedIndex: Index;
  setOwner(owner: SpaceOwner): void;
}

/** The rows of a space at one moment, in chunks to send. */
export interface SnapshotReader {
  /** The applied index that the rows stand at. */
  readonly applied: Index;
  /** What it reads was damaged, and the space goes on without it: no chunk comes any more. */
  readonly isLost: boolean;
  /**
   * The next chunk, up to SNAPSHOT_CHUNK_BYTES_MAX; undefined behind the final one. One call at a time. If a row turns
   * out to be damaged, the owner's `onDamaged` is called instead of `done`, if the space has rows that matter to it.
   */
  next(done: (chunk: Uint8Array | undefined) => void): void;
  /** Continue with this chunk (numbered from 0): any that was made before, byte for byte the same, or the next. */
  seek(chunk: number): void;
  close(): void;
}

/** Rows that arrive for a new generation, beside the one that serves. */
export interface Stage {
  readonly space: Space;
  /** Chunks that are durable: where a sender continues. */
  readonly chunks: number;
  /**
   * Chunks in order, at most SNAPSHOT_WINDOW_CHUNKS waiting; one that came before is answered true again. Durable when
   * `done` says true. False: damaged, or not the next one; drop the stage.
   */
  add(chunk: Uint8Array, done: (valid: boolean) => void): void;
  /**
   * Only after the final chunk. One durable engine batch: the new space serves, the old one is to be cleared. The old
   * space is whole until `done`, which is called in the very event of the switch: use `space` from there on.
   */
  commit(done: () => void): void;
  /** The transfer broke off: what is durable stays for SNAPSHOT_KEPT_MS, also over a start, for `Store.stage` of the same snapshot. */
  keep(): void;
  drop(): void;
}

/** All rows of a node. */
export interface Store {
  /** Live spaces as found at start, and as created or switched since. */
  readonly spaces: readonly Space[];
  /** Durable when done. */
  createSpace(
    group: GroupId,
    replica: ReplicaId,
    system: ReadonlyMap<string, Uint8Array>,
    done: (keyspace: Space) => void,
  ): void;
  /**
   * The space is gone at once (its owner hears nothing more) and cleared in the background; a record says so, durable
   * when `done`. A crash before that finds the space as last flushed.
   */
  dropSpace(keyspace: Space, done: () => void): void;
  /** Flushes, then reads the space from one engine snapshot. Never answered if the space goes meanwhile. */
  openSnapshot(keyspace: Space, done: (reader: SnapshotReader) => void): void;
  /**
   * Begins a staged generation for the same group and replica as `old`, or goes on with what was kept of the same snapshot;
   * what was kept of another one goes. `snapshot`: a name that no other has.
   */
  stage(old: Space, snapshot: string, done: (stage: Stage) => void): void;
  /** Chunks of it that are durable here, if some are kept. */
  keptChunks(old: Space, snapshot: string): number | undefined;
  /**
   * Keys that end, or have a member that does, at `untilMs` or before, as of the last flush, the earliest first: from a moment on, or those behind one
   * that was found. At most `keysMax`; fewer only if there are no more. Never answered if the space goes meanwhile, or
   * when damage is found. What was changed since the flush may have another end by now; of members that is found, too.
   */
  ended(
    keyspace: Space,
    what: Ends,
    from: number | Ending,
    untilMs: number,
    keysMax: number,
    done: (expiries: readonly Ending[]) => void,
  ): void;
  /**
   * Keys of some slots, of one moment: that of the call, or of the page's turn if KEY_PAGES_AT_ONCE_MAX are being read.
   * Undefined: the space went before that. Answered also if it goes meanwhile, never if damage is found. The rows of one
   * page are read and converted at once: SNAPSHOT_ROWS_PER_PAGE keys are about 2 ms.
   */
  keys(database: Database, range: KeyRange, done: (page: KeyPage | undefined) => void): void;
  /** The memtable is full: no new proposals until it is not. */
  readonly full: boolean;
  /** As in `stats`, which cost too much to be asked for with each write. */
  readonly memtableBytes: number;
  /** Estimated from rows in memory: when keys that end do so on average; undefined if none is known. */
  readonly averageEndMs: number | undefined;
  /** Starts a flush as soon as none runs; `done` when everything applied before this call is durable. */
  flush(done: () => void): void;
  /** A flush after which all of it lies in tables, as `SpaceOwner.onSettled` says. */
  settle(done: () => void): void;
  /** Portions of a running flush and background clearing; asks for further passes itself. */
  pass(): void;
  /** Applying entries took so long: a start after a crash would take as long again for all that no flush has taken. */
  appliedFor(ms: number): void;
  /** Every TICK_MS: starts a flush when age or size ask for it. */
  tick(): void;
  readonly stats: StoreStats;
  /** Flushes, then closes the engine. What else waits for a batch is never answered. */
  close(done: () => void): void;
}

export interface StoreOptions {
  /**
   * Rows as they are in the engine that stay in memory, with what the process spends on them; ROW_CACHE_BYTES_DEFAULT.
   * Exceeded by what is pinned.
   */
  readonly cacheBytesMax: number;
  /**
   * MEMTABLE_BYTES_MAX, FLUSH_BYTES and FLUSH_AGE_MS when not given; the simulator makes them so small that runs of seconds
   * meet them.
   */
  readonly memtableBytesMax?: number;
  readonly flushBytes?: number;
  readonly flushAgeMs?: number;
  /** FETCHED_BYTES_MAX, ENGINE_READ_BYTES and HEAD_VALUE_BYTES_MAX when not given; small for the same reason. */
  readonly fetchedBytesMax?: number;
  readonly engineReadBytes?: number;
  readonly headValueBytesMax?: number;
  /** DIRECTORY_BYTES_MAX when not given. 0: keys that are not in memory are never remembered. */
  readonly directoryBytesMax?: number;
  /**
   * So long after the opening the keys that the engine has are read into the directory: until then it is needed for what the log has beyond
   * the engine. 0 when not given.
   */
  readonly scanAfterMs?: number;
  /** Of a page of rows in memory; small for tests. */
  readonly pageWords?: number;
  /** SNAPSHOT_CHUNK_BYTES when not given. */
  readonly snapshotChunkBytes?: number;
}

export interface StoreStats {
  /** Changed rows that are not in the engine yet, those of a running flush included. */
  readonly memtableBytes: number;
  readonly cacheBytes: number;
  /** The most that it has been. */
  readonly cacheBytesPeak: number;
  /** Values that open fetches hold, or are bringing; one that two of them hold counts twice. */
  readonly pinnedBytes: number;
  /** The directory of all keys, which tells whether the engine has to be read for one. */
  readonly filtersBytes: number;
  /** Calls of `get` that were answered from memory. */
  readonly cacheHits: number;
  /** Keys read from the engine. */
  readonly cacheMisses: number;
  readonly flushes: number;
  readonly flushedRows: number;
  /** How long each batch of the engine took, from its first row until it was durable: flushes, snapshots, clearing. */
  readonly engineWrites: DurationHistogram;
  /** Keys and values of these batches. */
  readonly engineWrittenBytes: number;
}

/** When the next member of a key's value ends; 0: none does. */
export interface FieldExpiry {
  readonly slot: Slot;
  /** As the flush before has written it, ... */
  readonly writtenMs: number;
  /** ... and as it is. */
  expiresAtMs: number;
}
