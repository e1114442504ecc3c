import { MIB, SLOT_COUNT, SMALL_SLOT_KEYS } from "../../../base/index.ts";
import type { KeyIndex } from "../rows/key-index.ts";
import type { RowArena } from "../rows/row-arena.ts";
import { RowsBySlot } from "../rows/rows-by-slot.ts";
import type { KeyRange } from "../types.ts";
import type { StoredKeys } from "./stored-keys.ts";

/** A database's cache is freed when it has not been scanned for this long. */
const SCAN_CACHE_IDLE_MS = 10_000;
/** Above this total size, the caches of the databases that were scanned longest ago are freed. */
const SCAN_CACHES_BYTES_MAX: number = 32 * MIB;
/** In a larger database most slots are not small, so that steps end within them, and need the engine's order. */
const LISTED_ROWS_MAX = SLOT_COUNT * SMALL_SLOT_KEYS;
/** This many scans of one database can each keep the keys that were read ahead for them. */
const READ_AHEADS_MAX = 4;
/** The reads of a scan double up to this many keys, which take about a millisecond to decode. */
const READ_AHEAD_KEYS_MAX = 4_096;

/** What the steps of scans keep of one key index. All of it can be freed at any time. */
export class ScanCache {
  readonly #arena: RowArena;
  readonly #keyIndex: KeyIndex;
  #all: RowsBySlot | undefined;
  #unflushed: RowsBySlot | undefined;
  /** Keys of the engine, oldest first. */
  #readAheads: StoredKeys[] = [];
  /** The last flush that they include. The rows of later ones are still in memory, and replace theirs in a merge. */
  #durableFlush = -1;
  usedAtMs = 0;

  constructor(arena: RowArena, keyIndex: KeyIndex) {
    this.#arena = arena;
    this.#keyIndex = keyIndex;
  }

  get bytes(): number {
    const listBytes = (this.#all?.bytes ?? 0) + (this.#unflushed?.bytes ?? 0);
    return this.#readAheads.reduce((sum, { bytes }) => sum + bytes, listBytes);
  }

  /** Returns all rows in memory, unless some are known to be evicted, or listing them takes more than `rowsMax` rows. */
  allRows(rowsMax: number): RowsBySlot | undefined {
    const { coldRecords, table } = this.#keyIndex;
    if (coldRecords.count > 0 || table.size > LISTED_ROWS_MAX) this.#all = undefined;
    else this.#all ??= new RowsBySlot(this.#arena, this.#keyIndex, "all");
    return this.#all?.update(rowsMax) === true ? this.#all : undefined;
  }

  /** The first call after a flush makes a pass over the memtable. */
  unflushedRows(): RowsBySlot {
    this.#unflushed ??= new RowsBySlot(this.#arena, this.#keyIndex, "unflushed");
    this.#unflushed.update();
    return this.#unflushed;
  }

  /** Returns the engine's keys for this range if they have been read ahead, and otherwise how many keys to read. */
  findReadAhead(range: KeyRange): StoredKeys | number {
    this.dropOutdated(this.#arena.durableFlush);
    const found = this.#readAheads.find((stored) => stored.covers(range));
    if (found !== undefined) return found;
    // A scan that has used up its keys gets twice as many, so it never reads much more than it uses.
    const at = this.#readAheads.findIndex((stored) => stored.reaches(range.after));
    const [usedUp] = at < 0 ? [] : this.#readAheads.splice(at, 1);
    return Math.max(range.keysMax, Math.min(READ_AHEAD_KEYS_MAX, 2 * (usedUp?.count ?? 0)));
  }

  /** `durableFlush` is that of the event in which the engine snapshot was taken. */
  keepReadAhead(stored: StoredKeys, durableFlush: number): void {
    if (durableFlush !== this.#durableFlush) return;
    if (this.#readAheads.push(stored) > READ_AHEADS_MAX) this.#readAheads.shift();
  }

  /** Once a flush is durable, its rows no longer count as unflushed, so the earlier reads would miss them. */
  dropOutdated(durableFlush: number): void {
    if (durableFlush !== this.#durableFlush) this.#readAheads = [];
    this.#durableFlush = durableFlush;
  }
}

/** The caches of the key indexes that have been scanned recently. */
export class ScanCaches {
  readonly #arena: RowArena;
  readonly #caches: Map<KeyIndex, ScanCache> = new Map();
  #nowMs = 0;

  constructor(arena: RowArena) {
    this.#arena = arena;
  }

  of(keyIndex: KeyIndex): ScanCache {
    let cache = this.#caches.get(keyIndex);
    if (cache === undefined) {
      this.#trim();
      cache = new ScanCache(this.#arena, keyIndex);
      this.#caches.set(keyIndex, cache);
    }
    cache.usedAtMs = this.#nowMs;
    return cache;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#caches.size > 0) this.#trim();
  }

  #trim(): void {
    let bytes = 0;
    for (const [keyIndex, cache] of [...this.#caches].sort(([, one], [, other]) => other.usedAtMs - one.usedAtMs)) {
      const isUseless = keyIndex.dropped || this.#nowMs - cache.usedAtMs >= SCAN_CACHE_IDLE_MS;
      if (isUseless || bytes >= SCAN_CACHES_BYTES_MAX) this.#caches.delete(keyIndex);
      else bytes += cache.bytes;
    }
  }
}
