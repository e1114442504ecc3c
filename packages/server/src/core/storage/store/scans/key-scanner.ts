import { coverageProbe, type PrefixId, type Slot, SMALL_SLOT_KEYS } from "../../../base/index.ts";
import type { Engine, EngineSnapshot, Env } from "../../../env/index.ts";
import { corruptionError } from "../corruption.ts";
import type { RowCodec } from "../engine-format.ts";
import type { Lifecycle } from "../lifecycle.ts";
import { KEY_SCANS_IN_FLIGHT_MAX } from "../limits.ts";
import type { MemoryDatabase } from "../memory-database.ts";
import type { RowArena } from "../rows/row-arena.ts";
import type { KeyRange, ScannedKeys } from "../types.ts";
import {
  endBefore,
  findUnflushed,
  readCachedKeys,
  type StepSlots,
  slotsOfStep,
  type Unflushed,
} from "./memory-keys.ts";
import { type ScanCache, ScanCaches } from "./scan-caches.ts";
import { engineReadOf, type MergedKeys, StoredKeys } from "./stored-keys.ts";
import type { UnflushedKeys } from "./unflushed-keys.ts";

/**
 * Steps that need no engine read answer with at most this many keys in one event-loop iteration, which takes a few
 * milliseconds. Each counts as at least SMALL_SLOT_KEYS, which limits the recursion of callers that continue at once.
 */
const KEYS_PER_ITERATION = 16_384;
/** A step lists this many rows in memory for each key that it reads, until all are listed. That costs less than the step. */
const LISTED_ROWS_PER_KEY = 16;

/**
 * A step looks at all unflushed rows of a large slot, because they are not sorted. A flush ends that. It costs as much
 * as passing about this many rows for each row that it writes, plus the minimum.
 */
const PASSED_ROWS_PER_FLUSHED_ROW = 16;
const PASSED_ROWS_MIN = 1_000_000;

/** The keys of a database as they were at an earlier moment. */
export interface ScanSource {
  readonly prefix: PrefixId;
  readonly snapshot: EngineSnapshot;
  readonly unflushed: UnflushedKeys;
  /** `MemoryDatabase.keyChanges` at that moment. */
  readonly keyChanges: number;
  isLost(): boolean;
}

interface ScanRequest {
  /** The default is the present state. */
  readonly source?: ScanSource;
  readonly lifecycle: Lifecycle;
  readonly database: MemoryDatabase;
  readonly range: KeyRange;
  readonly done: (page: ScannedKeys | undefined) => void;
}

/**
 * Implements `Store.scanKeys` by merging the keys of an engine snapshot with those in the memtable. Both are captured
 * in the same event, so the result is consistent whatever is applied, flushed or evicted during the read.
 *
 * A step with `KeyRange.keyCounts` often needs no engine read. Either all keys of its slots are in memory, or an earlier
 * step has read ahead, and no flush has completed since then (`scan-caches.ts`).
 */
export class KeyScanner {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #arena: RowArena;
  readonly #caches: ScanCaches;
  readonly #waiting: ScanRequest[] = [];
  #reading = 0;
  /** The unflushed rows that steps have looked at in vain. */
  #passedRows = 0;
  #keysLeft: number = KEYS_PER_ITERATION;

  constructor(env: Env, engine: Engine, codec: RowCodec, arena: RowArena) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#arena = arena;
    this.#caches = new ScanCaches(arena);
  }

  scan(request: ScanRequest): void {
    if (request.source?.isLost() === true) return request.done(undefined);
    if (this.#waiting.length === 0 && this.#canStart()) return this.#start(request);
    coverageProbe("store: key scan queued");
    this.#waiting.push(request);
    if (this.#keysLeft <= 0) this.#env.requestIteration();
  }

  runIteration(): void {
    this.#keysLeft = KEYS_PER_ITERATION;
    this.#startWaiting();
  }

  /** Returns true if scans have wasted more time than a flush takes. The caller must then start one. */
  tick(nowMs: number): boolean {
    this.#caches.tick(nowMs);
    if (this.#passedRows < PASSED_ROWS_MIN + PASSED_ROWS_PER_FLUSHED_ROW * this.#arena.activeRows) return false;
    this.#passedRows = 0;
    return true;
  }

  #findUnflushed(cache: ScanCache, step: KeyRange): Unflushed {
    const unflushed = findUnflushed(cache.unflushedRows(), step);
    this.#passedRows += unflushed.passed;
    return unflushed;
  }

  #canStart(): boolean {
    return this.#reading < KEY_SCANS_IN_FLIGHT_MAX && this.#keysLeft > 0;
  }

  #startWaiting(): void {
    while (this.#waiting.length > 0 && this.#canStart()) {
      const request = this.#waiting.shift() as ScanRequest;
      // A dropped keyspace has lost its unflushed rows, and the engine's rows alone are not a valid state.
      if (request.lifecycle.state === "dropped" || request.source?.isLost() === true) request.done(undefined);
      else if (request.lifecycle.state !== "corrupt") this.#start(request);
    }
    if (this.#waiting.length > 0 && this.#keysLeft <= 0) this.#env.requestIteration();
  }

  #start(request: ScanRequest): void {
    const { lifecycle, database, range, source } = request;
    const isPresent = lifecycle.state === "live" && (source === undefined || source.keyChanges === database.keyChanges);
    const counts = isPresent ? range.keyCounts : undefined;
    const slots = counts && slotsOfStep(range, counts);
    const cache = this.#caches.of(range.ofPages === true ? database.pageIndex : database.keyIndex);
    if (counts !== undefined && slots?.keys !== undefined) {
      if (slots.keys === 0) return this.#answerAtOnce(request, { keys: [], ...endBefore(slots.end, range) });
      const rows = cache.allRows(LISTED_ROWS_PER_KEY * (slots.keys + SMALL_SLOT_KEYS));
      const keys = rows && readCachedKeys(rows, range, counts, slots.end);
      if (keys !== undefined) return this.#answerAtOnce(request, keys);
    }
    const step = stepOf(range, slots);
    const ahead = counts === undefined || source !== undefined ? undefined : cache.findReadAhead(step);
    if (typeof ahead !== "object") return this.#read(request, step, cache, ahead);
    coverageProbe("store: key scan has read ahead");
    const merged = ahead.mergeWith(this.#findUnflushed(cache, step), step);
    // The engine is asked again about a corrupt row, because corruption is reported in an event of its own.
    if (merged.corrupt !== undefined) return this.#read(request, step, cache, undefined);
    this.#answerAtOnce(request, resultOf(merged, step, range));
  }

  #answerAtOnce({ done }: ScanRequest, scanned: ScannedKeys): void {
    let work = SMALL_SLOT_KEYS + (scanned.skipped ?? 0);
    for (const { key } of scanned.keys) work += 1 + (key.length >> 6);
    this.#keysLeft -= work;
    done(scanned);
  }

  /** With `aheadKeys`, the engine reads that many keys, also beyond the step, and the cache keeps them. */
  #read(request: ScanRequest, step: KeyRange, cache: ScanCache, aheadKeys: number | undefined): void {
    const { lifecycle, database, range, done, source } = request;
    const { corruptionCount } = lifecycle;
    const { durableFlush } = this.#arena;
    const unflushed = source === undefined ? this.#findUnflushed(cache, step) : findUnflushed(source.unflushed, step);
    // The result ends at the last of the unflushed rows, if there are more of them.
    let read: KeyRange = { ...step, toSlot: unflushed.last?.slot ?? step.toSlot };
    if (aheadKeys !== undefined) read = { ...step, toSlot: range.toSlot, keysMax: aheadKeys };
    const snapshot = source?.snapshot ?? this.#engine.snapshot();
    this.#reading += 1;
    snapshot.range(engineReadOf((source ?? database).prefix, read), (result) => {
      if (source === undefined) snapshot.close();
      this.#reading -= 1;
      const isValid =
        lifecycle.state !== "corrupt" && lifecycle.corruptionCount === corruptionCount && source?.isLost() !== true;
      const stored = new StoredKeys(this.#codec, source === undefined ? { ...read, wantedPrefix: "" } : read, result);
      const merged = stored.mergeWith(unflushed, step);
      if (isValid && merged.corrupt === undefined && result.corruption === undefined) {
        const scanned = resultOf(merged, step, range);
        if (aheadKeys !== undefined && !scanned.complete) cache.keepReadAhead(stored, durableFlush);
        done(scanned);
      } else {
        if (isValid) this.#reportCorruption(request, merged, result.corruption);
        // If the keyspace is still live, it has lost no rows. Retry under its current prefix, which may be new.
        if (source !== undefined) done(undefined);
        else if (lifecycle.state === "live") this.#waiting.unshift(request);
      }
      this.#startWaiting();
    });
  }

  #reportCorruption({ lifecycle, database }: ScanRequest, { corrupt }: MergedKeys, where: string | undefined): void {
    const { group, prefix } = database;
    const what = corrupt === undefined ? "A key range" : `The row ${JSON.stringify(corrupt.key)}`;
    const message = `${what} of group ${group} (key prefix ${prefix}) cannot be used`;
    lifecycle.reportCorruption(this.#env, corruptionError(message, corrupt === undefined ? where : undefined));
  }
}

/** Returns the part of the range that one step merges. */
function stepOf(range: KeyRange, slots: StepSlots | undefined): KeyRange {
  if (slots !== undefined) {
    // Deleted keys count toward the limit too, so whole slots get room for them.
    const keysMax = slots.keys === undefined ? range.keysMax : slots.keys + (slots.keys >> 2) + SMALL_SLOT_KEYS;
    return { ...range, toSlot: (slots.end - 1) as Slot, keysMax };
  }
  const { after, keyPrefix = "" } = range;
  // A cursor that another range has left can lie beyond the prefix.
  const isBeyondPrefix = after.key !== undefined && after.key > keyPrefix && !after.key.startsWith(keyPrefix);
  return isBeyondPrefix ? { ...range, keyPrefix: "" } : range;
}

const resultOf = ({ keys, upTo }: MergedKeys, step: KeyRange, range: KeyRange): ScannedKeys =>
  upTo === undefined ? { keys, ...endBefore(step.toSlot + 1, range) } : { keys, complete: false, upTo };
