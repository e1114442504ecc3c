/**
 * A small hash returns its fields in insertion order, as a listpack does in Redis. Its tree is ordered by hash codes
 * like any other, but each field has an *ordinal* in its header (`hash-field.ts`), by which readers sort. The head row
 * of such an *ordered* hash ends with the u16 ordinal of the next new field.
 *
 * When a hash exceeds a threshold, that counter becomes NO_ORDINAL for good, and the remaining ordinals are ignored.
 * A hash from before level 4 has neither the counter nor ordinals.
 */

import { assert, EMPTY_BYTES, u16At } from "../../../../base/index.ts";
import type { Cursor } from "../../../../storage/btree/index.ts";
import { NO_ORDINAL, ordinalAt } from "./hash-field.ts";

/** Redis' default of `hash-max-listpack-entries`. */
export const ORDERED_FIELDS_MAX = 512;
/** Redis' default of `hash-max-listpack-value`. Such a field never has an overflow page. */
const ORDERED_BYTES_MAX = 64;

export const FIRST_ORDINAL = 1;

/** True if a hash stays ordered when this field is set, after which it has `fieldCount` fields. */
export const staysOrdered = (field: Uint8Array, value: Uint8Array, fieldCount: number): boolean =>
  fieldCount <= ORDERED_FIELDS_MAX && field.length <= ORDERED_BYTES_MAX && value.length <= ORDERED_BYTES_MAX;

/** Decodes a hash's type-specific data, which starts at `at`. Returns NO_ORDINAL if the hash is not ordered. */
export const nextOrdinalAt = (bytes: Uint8Array, at: number): number =>
  at < bytes.length ? u16At(bytes, at) : NO_ORDINAL;

const typeData = new Uint8Array(2);

/** The reverse of `nextOrdinalAt`. The result is valid until the next call. */
export function encodeNextOrdinal(ordinal: number): Uint8Array {
  typeData[0] = ordinal;
  typeData[1] = ordinal >>> 8;
  return typeData;
}

/** Returns the ordinal of the field at the cursor of an ordered hash. */
export function ordinalOf(tree: Cursor): number {
  const isInline = tree.locate();
  assert(isInline, "a field of an ordered hash has no overflow page");
  return ordinalAt(tree.page, tree.valueFrom);
}

/** The position of each field by its rank in the tree. Commands run one at a time, so they share these arrays. */
const leaves: Uint8Array[] = Array.from({ length: ORDERED_FIELDS_MAX }, () => EMPTY_BYTES);
const entries = new Uint16Array(ORDERED_FIELDS_MAX);
/** Each item has a field's ordinal in its high half, and the field's rank in its low half. */
const order = new Uint32Array(ORDERED_FIELDS_MAX);

/**
 * Calls `visit` with the cursor at each field, including expired ones. That is in insertion order, unless `nextOrdinal`
 * is NO_ORDINAL. `visit` must not move the cursor or change the tree.
 */
export function eachFieldInOrder(tree: Cursor, nextOrdinal: number, visit: () => void): void {
  if (nextOrdinal === NO_ORDINAL) {
    for (let exists = tree.seekAt(0); exists; exists = tree.next()) visit();
    return;
  }
  const { count } = tree;
  // Unless a field has been deleted, the ordinals are consecutive, and need no sorting.
  const hasGaps = nextOrdinal !== FIRST_ORDINAL + count;
  for (let rank = 0, exists = tree.seekAt(0); exists; rank += 1, exists = tree.next()) {
    const ordinal = ordinalOf(tree);
    order[hasGaps ? rank : ordinal - FIRST_ORDINAL] = (ordinal << 16) | rank;
    leaves[rank] = tree.page;
    entries[rank] = tree.entry;
  }
  if (hasGaps) order.subarray(0, count).sort();
  for (let at = 0; at < count; at += 1) {
    const rank = (order[at] as number) & 0xffff;
    tree.returnTo(leaves[rank] as Uint8Array, entries[rank] as number);
    // The array must not keep the page's memory alive.
    leaves[rank] = EMPTY_BYTES;
    visit();
  }
}
