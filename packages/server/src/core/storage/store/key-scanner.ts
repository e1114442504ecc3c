import { compareBytes, coverageProbe, latin1, type PrefixId, SCAN_STEP_BYTES, type Slot } from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env, RangeResult } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import { KEY_HEADER_BYTES, PAGE_SLOT_OFFSET, PREFIX_BYTES, RowClass, type RowCodec, rowKey } from "./engine-format.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { KEY_SCAN_ENGINE_STEPS_MAX, KEY_SCANS_IN_FLIGHT_MAX } from "./limits.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import { successor } from "./range-reader.ts";
import { newRow, RowKind, type RowMetadata } from "./row.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import {
  type BlockMemory,
  compareKeyAt,
  DELETED,
  expiryAt,
  keyAt,
  keyBytesAt,
  kindIn,
  payloadOf,
  slotIn,
  versionAt,
  Word,
} from "./rows/row-layout.ts";
import type { KeyCursor, KeyRange, ScannedKey, ScannedKeys } from "./types.ts";
import type { UnflushedKeys } from "./unflushed-keys.ts";

/** Comparing a byte of a key and converting it to text costs about as much as copying this many bytes. */
const KEY_BYTE_WORK = 16;
/** A head row holds at most one leaf of each tree. Only inline strings and blobs are longer than this. */
const HEAD_ROW_BYTES_MAX = 16_384;

/** The first unflushed rows of a range. */
interface Unflushed {
  /** The rows in ascending order of their names. */
  readonly rows: readonly UnflushedRow[];
  /** The range has further unflushed rows. */
  readonly truncated: boolean;
}

interface UnflushedRow {
  readonly name: string;
  /** Undefined if the row is a tombstone. */
  readonly expiresAtMs: number | undefined;
  readonly row: RowMetadata | undefined;
}

/** The keys of a database as they were at an earlier moment. */
export interface ScanSource {
  readonly prefix: PrefixId;
  readonly snapshot: EngineSnapshot;
  readonly unflushed: UnflushedKeys;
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
 * The memtable is not sorted, so each step of a scan makes an uninterrupted pass over all of it. Concurrent steps are
 * therefore limited; otherwise a few hundred simultaneous SCANs would stall the node.
 *
 * In this file, a row's `name` is its engine key without the key prefix, as a latin1 string. Names therefore sort in
 * the engine's order.
 */
export class KeyScanner {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #rows: MemoryRows;
  #waiting: ScanRequest[] = [];
  #reading = 0;

  constructor(env: Env, engine: Engine, codec: RowCodec, memory: MemoryRows) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#rows = memory;
  }

  scan(request: ScanRequest): void {
    if (request.source?.isLost() === true) return request.done(undefined);
    if (this.#reading < KEY_SCANS_IN_FLIGHT_MAX) return this.#start(request);
    coverageProbe("store: key scan queued");
    this.#waiting.push(request);
  }

  #startWaiting(): void {
    while (this.#reading < KEY_SCANS_IN_FLIGHT_MAX) {
      const request = this.#waiting.shift();
      if (request === undefined) return;
      // A dropped keyspace has lost its unflushed rows, and the engine's rows alone are not a valid state.
      if (request.lifecycle.state === "dropped" || request.source?.isLost() === true) request.done(undefined);
      else if (request.lifecycle.state !== "corrupt") this.#start(request);
    }
  }

  #start(request: ScanRequest): void {
    const { lifecycle, database, range, done, source } = request;
    const { after, toSlot, keysMax, withExpiries, valueBytesMax } = range;
    const { prefix } = source ?? database;
    const { corruptionCount } = lifecycle;
    const [offset, rowClass] = placementOf(range);
    const { keyPrefix = "" } = range;
    const isAtStart = after.key === undefined || after.key < keyPrefix;
    const start = rowKey(
      prefix,
      (after.slot + offset) as Slot,
      rowClass,
      isAtStart ? keyPrefix : (after.key as string),
    );
    const from = isAtStart ? start : successor(start);
    const end = endOfPrefix(rowKey(prefix, (toSlot + offset) as Slot, rowClass, keyPrefix));
    // A cursor that another range has left can lie beyond the prefix.
    if (compareBytes(from, end) > 0) return this.#start({ ...request, range: { ...range, keyPrefix: "" } });
    const unflushed = this.#findUnflushed(request, nameOf(from));
    // If the unflushed rows were truncated, the result must not extend beyond the last of them.
    const last = unflushed.truncated ? unflushed.rows.at(-1)?.name : undefined;
    const to = last === undefined ? end : successor(keyOf(start, last));
    const snapshot = source?.snapshot ?? this.#engine.snapshot();
    this.#reading += 1;
    const values = withExpiries || valueBytesMax !== undefined;
    const limits = { rowsMax: keysMax, bytesMax: valueBytesMax ?? SCAN_STEP_BYTES, values };
    const steps = range.passesTombstones === true ? {} : { stepsMax: KEY_SCAN_ENGINE_STEPS_MAX };
    snapshot.range({ from, to, ...limits, ...steps }, (result) => {
      if (source === undefined) snapshot.close();
      this.#reading -= 1;
      const isValid =
        lifecycle.state !== "corrupt" && lifecycle.corruptionCount === corruptionCount && source?.isLost() !== true;
      const keys = isValid ? this.#mergeWithUnflushed(request, result, unflushed, withExpiries) : undefined;
      if (keys === undefined) {
        // If the keyspace is still live, it has lost no rows. Retry under its current prefix, which may be new.
        if (source !== undefined) done(undefined);
        else if (lifecycle.state === "live") this.#waiting.unshift(request);
        return this.#startWaiting();
      }
      const complete = result.complete && !unflushed.truncated;
      const upTo = lastNameOf(result) ?? last;
      done({ keys, complete, upTo: upTo === undefined ? { slot: toSlot, key: undefined } : cursorOf(upTo) });
      this.#startWaiting();
    });
  }

  /** Scans the memtable, whose size is bounded, and never holds more than twice `keysMax` rows. */
  #findUnflushed({ database, range, source }: ScanRequest, from: string): Unflushed {
    const keyIndex = range.ofPages === true ? database.pageIndex : database.keyIndex;
    const [offset, rowClass] = placementOf(range);
    const { keysMax, toSlot } = range;
    const fromSlot = range.after.slot;
    const rows: UnflushedRow[] = [];
    /** The name of the last row, once there are more than `keysMax` rows. */
    let last: string | undefined;
    let endSlot: number = toSlot;
    const shorten = (): void => {
      rows.sort((one, other) => (one.name < other.name ? -1 : 1));
      if (rows.splice(keysMax).length === 0) return;
      last = (rows.at(-1) as UnflushedRow).name;
      endSlot = slotOf(last);
    };
    const visit = (block: BlockMemory, at: number): void => {
      const flags = block.words[at + Word.flags] as number;
      const slot = slotIn(flags);
      if (slot > endSlot || slot < fromSlot) return;
      range.meter?.add(KEY_BYTE_WORK * keyBytesAt(block.words, at));
      // Keys are compared in place, because most of them lie outside the result and they may be long.
      if (slot === fromSlot && compareKeyAt(block, at, from, NAME_HEADER_LENGTH) < 0) return;
      if (slot === endSlot && last !== undefined && compareKeyAt(block, at, last, NAME_HEADER_LENGTH) > 0) return;
      if (range.keyPrefix !== undefined && !keyAt(block, at).startsWith(range.keyPrefix)) return;
      if (range.accepts?.(keyAt(block, at)) === false) return;
      const expiresAtMs = kindIn(flags) === DELETED ? undefined : expiryAt(block.words, at);
      const row = range.withRows === true && expiresAtMs !== undefined ? copyRowAt(block, at) : undefined;
      if (rows.push({ name: slotName(slot + offset, rowClass) + keyAt(block, at), expiresAtMs, row }) > keysMax * 2)
        shorten();
    };
    if (source !== undefined) source.unflushed.each(fromSlot, (slot) => slot <= endSlot, visit);
    else
      this.#rows.eachUnflushed((owner, block, at) => {
        if (owner === keyIndex) visit(block, at);
      });
    shorten();
    return { rows, truncated: last !== undefined };
  }

  /** Returns the merged keys, or undefined after reporting corruption. */
  #mergeWithUnflushed(
    request: ScanRequest,
    result: RangeResult,
    { rows: newer }: Unflushed,
    withExpiries: boolean,
  ): ScannedKey[] | undefined {
    const { rows, corruption } = result;
    const keys: ScannedKey[] = [];
    let next = 0;
    const takeUpTo = (name: string | undefined): void => {
      for (; next < newer.length; next += 1) {
        const { name: own, expiresAtMs, row } = newer[next] as UnflushedRow;
        if (name !== undefined && own > name) return;
        if (expiresAtMs !== undefined) keys.push(scannedKeyOf(own, expiresAtMs, row));
      }
    };
    for (const [key, value] of rows) {
      const name = nameOf(key);
      takeUpTo(name);
      if (newer[next - 1]?.name === name || request.range.accepts?.(name.slice(NAME_HEADER_LENGTH)) === false) continue;
      const row = withExpiries ? this.#codec.readRow(key, value) : undefined;
      if (withExpiries && row === undefined) return this.#reportCorruption(request, `The row ${JSON.stringify(name)}`);
      keys.push(scannedKeyOf(name, row?.expiresAtMs ?? 0, request.range.withRows === true ? row : undefined));
    }
    if (corruption !== undefined) return this.#reportCorruption(request, "A key range", corruption);
    takeUpTo(lastNameOf(result));
    return keys;
  }

  #reportCorruption({ lifecycle, database }: ScanRequest, what: string, where?: string): undefined {
    const { group, prefix } = database;
    lifecycle.reportCorruption(
      this.#env,
      corruptionError(`${what} of group ${group} (key prefix ${prefix}) cannot be used`, where),
    );
    return undefined;
  }
}

const NAME_HEADER_LENGTH = KEY_HEADER_BYTES - PREFIX_BYTES;

/** Returns the offset that engine keys add to the slot, and their class. */
const placementOf = ({ ofPages }: KeyRange): readonly [number, RowClass] =>
  ofPages === true ? [PAGE_SLOT_OFFSET, RowClass.page] : [0, RowClass.primary];

/** Returns the least engine key that is greater than all that start with these bytes. */
function endOfPrefix(start: Uint8Array): Uint8Array {
  const end = start.slice(0, start.findLastIndex((byte) => byte < 0xff) + 1);
  end[end.length - 1] = (end.at(-1) as number) + 1;
  return end;
}

const slotName = (slot: number, rowClass: RowClass): string => String.fromCharCode(slot >>> 8, slot & 0xff, rowClass);

const nameOf = (key: Uint8Array): string => latin1(key.subarray(PREFIX_BYTES));

/** Returns the name up to which the engine has read, or undefined if it has read the whole range. */
const lastNameOf = ({ rows, complete, yieldedAfter }: RangeResult): string | undefined =>
  complete ? undefined : nameOf(yieldedAfter ?? (rows.at(-1) as RangeResult["rows"][number])[0]);

/** Returns the engine key for `name`, with the key prefix of the engine key `like`. */
function keyOf(like: Uint8Array, name: string): Uint8Array {
  const key = new Uint8Array(PREFIX_BYTES + name.length);
  key.set(like.subarray(0, PREFIX_BYTES));
  for (let i = 0; i < name.length; i += 1) key[PREFIX_BYTES + i] = name.charCodeAt(i);
  return key;
}

const slotOf = (name: string): ScannedKey["slot"] =>
  (((name.charCodeAt(0) << 8) | name.charCodeAt(1)) % PAGE_SLOT_OFFSET) as Slot;

const cursorOf = (name: string): KeyCursor => ({ slot: slotOf(name), key: name.slice(NAME_HEADER_LENGTH) });

function scannedKeyOf(name: string, expiresAtMs: number, row: RowMetadata | undefined): ScannedKey {
  const [slot, key] = [slotOf(name), name.slice(NAME_HEADER_LENGTH)];
  return row === undefined ? { slot, key, expiresAtMs } : { slot, key, expiresAtMs, row };
}

/** Copies the payload only if the value may have pages. Such a row always has an expiry, and is short. */
function copyRowAt(block: BlockMemory, at: number): RowMetadata {
  const { words } = block;
  const kind = kindIn(words[at + Word.flags] as number) as RowKind;
  const [expiresAtMs, length] = [expiryAt(words, at), words[at + Word.length] as number];
  const mayHavePages = kind !== RowKind.string && expiresAtMs !== 0 && length <= HEAD_ROW_BYTES_MAX;
  return newRow(kind, expiresAtMs, versionAt(words, at), mayHavePages ? payloadOf(block, at).slice() : { length });
}
