/** The parts of a key scan that read rows in memory. */
import { coverageProbe, latin1Part, SCAN_STEP_BYTES, type Slot, SMALL_SLOT_KEYS } from "../../../base/index.ts";
import { newRow, RowKind, type RowMetadata } from "../row.ts";
import {
  type BlockMemory,
  compareKeyAt,
  DELETED,
  expiryAt,
  HEADER_WORDS,
  keyAt,
  keyBytesAt,
  kindIn,
  payloadOf,
  versionAt,
  Word,
} from "../rows/row-layout.ts";
import type { RowsBySlot, SlotRowVisitor } from "../rows/rows-by-slot.ts";
import type { KeyRange, ScannedKey, ScannedKeys } from "../types.ts";
import { comparePositions, FoundKey, KEY_BYTE_WORK, NOT_A_KEY, startsWith } from "./scanned-key.ts";

/** A head row holds at most one leaf of each tree. Only inline strings and blobs are longer than this. */
const HEAD_ROW_BYTES_MAX = 16_384;
/** Up to this many keys, an insertion sort is faster than `Array.sort`. */
const INSERTION_SORT_KEYS_MAX = 24;

/** The slots that one step reads. */
export interface StepSlots {
  /** The first slot that is not included. */
  readonly end: number;
  /** The number of their keys, or undefined if the step reads only a part of its last slot. */
  readonly keys: number | undefined;
}

/** Chooses whole slots with about `keysMax` keys, or else one large slot. A small slot may exceed that number. */
export function slotsOfStep({ after, toSlot, keysMax }: KeyRange, counts: Uint32Array): StepSlots {
  if (after.key !== undefined) return { end: after.slot + 1, keys: undefined };
  let keys = 0;
  let end: number = after.slot;
  for (; end <= toSlot; end += 1) {
    const count = counts[end] as number;
    if (count === 0) continue;
    if (keys >= keysMax || (count > SMALL_SLOT_KEYS && keys + count > keysMax)) break;
    keys += count;
  }
  return keys === 0 && end <= toSlot ? { end: end + 1, keys: undefined } : { end, keys };
}

/** The position of a step that has read all slots before `end`. */
export const endBefore = (end: number, { toSlot }: KeyRange): Pick<ScannedKeys, "complete" | "upTo"> => ({
  complete: end > toSlot,
  upTo: { slot: Math.min(end, toSlot) as Slot, key: undefined },
});

/**
 * Reads the slots before `end` from memory. Each row there is its key's newest one, so a slot is complete if it has as
 * many rows as keys. Returns undefined if a slot is not, or if its names are too long for one step. Long names end the
 * result early.
 */
export function readCachedKeys(
  rows: RowsBySlot,
  range: KeyRange,
  counts: Uint32Array,
  end: number,
): ScannedKeys | undefined {
  const { wantedPrefix = "", withExpiries } = range;
  const keys: ScannedKey[] = [];
  let slot: number = range.after.slot;
  let found = 0;
  let keyBytes = 0;
  const visit: SlotRowVisitor = ({ words, bytes }, at) => {
    const kind = kindIn(words[at + Word.flags] as number);
    if (kind === DELETED) return;
    const from = (at + HEADER_WORDS) * 4;
    const to = from + keyBytesAt(words, at);
    found += 1;
    if (keyBytes > SCAN_STEP_BYTES || !startsWith(bytes, from, to, wantedPrefix)) return;
    keyBytes += to - from;
    const key = latin1Part(bytes, from, to);
    keys.push(
      withExpiries ? new FoundKey(slot, key, expiryAt(words, at), kind as RowKind) : new FoundKey(slot, key, 0),
    );
  };
  rows.prefetch(slot, end);
  for (let expected = 0; slot < end && keyBytes < SCAN_STEP_BYTES / 2; slot += 1) {
    const count = counts[slot] as number;
    if (count === 0) continue;
    const first = keys.length;
    expected += count;
    rows.each(slot, visit);
    if (found !== expected || keyBytes > SCAN_STEP_BYTES) return undefined;
    sortFrom(keys, first);
  }
  if (found > 0) coverageProbe("store: key scan from memory");
  range.meter?.add(KEY_BYTE_WORK * (keyBytes + found * wantedPrefix.length));
  return { keys, skipped: found - keys.length, ...endBefore(slot, range) };
}

/** Sorts the keys of one slot, which are at the end of the array. */
function sortFrom(keys: ScannedKey[], first: number): void {
  if (keys.length - first > INSERTION_SORT_KEYS_MAX) {
    for (const key of keys.splice(first).sort(comparePositions)) keys.push(key);
    return;
  }
  for (let next = first + 1; next < keys.length; next += 1) {
    const moved = keys[next] as ScannedKey;
    let at = next;
    for (; at > first && (keys[at - 1] as ScannedKey).key > moved.key; at -= 1) keys[at] = keys[at - 1] as ScannedKey;
    keys[at] = moved;
  }
}

/** Rows that are listed by slot. */
interface SlotRows {
  each(slot: number, visit: SlotRowVisitor<BlockMemory>): void;
}

/** The first unflushed rows of a range. */
export interface Unflushed {
  /** The rows in ascending order. A tombstone has the expiry NOT_A_KEY. */
  readonly keys: readonly ScannedKey[];
  /** The last of them, if the range has further unflushed rows. */
  readonly last: ScannedKey | undefined;
  /** How many other rows the search has looked at. */
  readonly passed: number;
}

/** Finds up to `keysMax` rows, and never holds more than twice as many. */
export function findUnflushed(rows: SlotRows, range: KeyRange): Unflushed {
  const { after, toSlot, keysMax, keyPrefix = "", meter } = range;
  const keys: ScannedKey[] = [];
  let last: ScannedKey | undefined;
  let slot: number = after.slot;
  let firstOfSlot = 0;
  let visited = 0;
  const shorten = (): void => {
    sortFrom(keys, firstOfSlot);
    if (keys.length <= keysMax) return;
    keys.length = keysMax;
    last = keys.at(-1);
  };
  const visit: SlotRowVisitor<BlockMemory> = (block, at) => {
    const from = (at + HEADER_WORDS) * 4;
    const length = keyBytesAt(block.words, at);
    visited += 1;
    meter?.add(KEY_BYTE_WORK * length);
    // Keys are compared in place, because most of a large slot lies outside the result and they may be long.
    if (slot === after.slot && after.key !== undefined && compareKeyAt(block, at, after.key) <= 0) return;
    if (last !== undefined && (slot > last.slot || compareKeyAt(block, at, last.key) > 0)) return;
    if (!startsWith(block.bytes, from, from + length, keyPrefix)) return;
    if (keys.push(unflushedKeyAt(block, at, slot, range)) > 2 * keysMax) shorten();
  };
  for (; slot <= toSlot && last === undefined; slot += 1) {
    firstOfSlot = keys.length;
    rows.each(slot, visit);
    if (keys.length > firstOfSlot) shorten();
  }
  return { keys, last, passed: visited - keys.length };
}

function unflushedKeyAt(block: BlockMemory, at: number, slot: number, { withRows }: KeyRange): ScannedKey {
  const kind = kindIn(block.words[at + Word.flags] as number);
  if (kind === DELETED) return new FoundKey(slot, keyAt(block, at), NOT_A_KEY);
  const row = withRows === true ? copyRowAt(block, at) : undefined;
  return new FoundKey(slot, keyAt(block, at), expiryAt(block.words, at), kind as RowKind, row);
}

/** Copies the payload only if the value may have pages. Such a row always has an expiry, and is short. */
function copyRowAt(block: BlockMemory, at: number): RowMetadata {
  const { words } = block;
  const kind = kindIn(words[at + Word.flags] as number) as RowKind;
  const [expiresAtMs, length] = [expiryAt(words, at), words[at + Word.length] as number];
  const mayHavePages = kind !== RowKind.string && expiresAtMs !== 0 && length <= HEAD_ROW_BYTES_MAX;
  return newRow(kind, expiresAtMs, versionAt(words, at), mayHavePages ? payloadOf(block, at).slice() : { length });
}
