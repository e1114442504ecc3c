import { u16At, u32At } from "../../base/index.ts";

/**
 * The layout of a B+tree page. Each entry has a fixed-size *key*, a variable-size *suffix*, and a *value*. The suffix
 * is the rest of the sort key: entries are ordered by key and then by suffix. In a Redis hash, the key is a hash code
 * of the field's name and the suffix is the name. In a sorted set, the key is the score and the suffix is the member.
 *
 * The page is a slotted page: an array of fixed-size slots (unrelated to hash slots) points to variable-size bodies. An
 * entry that is too large for the page continues in overflow pages, and its body has the layout that is marked "or"
 * below. Integers are little-endian (docs/formats/values.md):
 *
 *   page   u8 height (0: leaf) | u8 key length | u16 number of entries | slots | bodies
 *   slot   key | u16 offset of the body | in inner pages: u32 child, u32 number of elements in the subtree
 *   body   u16 suffix length | suffix | value
 *   or     u8 inline suffix length | u8 the LONG flag, and log2 of the overflow page size if there are several |
 *          u32 suffix length | u32 value length | u32 first overflow page |
 *          inline part of the suffix | first bytes of the value
 *
 * Functions that add or remove entries return a new page, because a stored row or a reply may reference the old one.
 */
export const HEADER_BYTES = 4;
/** The extra bytes in a slot of an inner page: the child's page number and element count. */
export const CHILD_BYTES = 8;

export function putU16(page: Uint8Array, at: number, value: number): void {
  page[at] = value;
  page[at + 1] = value >>> 8;
}

export function putU32(page: Uint8Array, at: number, value: number): void {
  putU16(page, at, value);
  putU16(page, at + 2, value >>> 16);
}

// These run many times per command, so they avoid calling each other: V8 limits how much code it inlines into one
// caller.

export const heightOf = (page: Uint8Array): number => page[0] as number;
export const entriesOf = (page: Uint8Array): number => (page[2] as number) | ((page[3] as number) << 8);
export const keyBytesOf = (page: Uint8Array): number => page[1] as number;
export const slotBytesOf = (page: Uint8Array): number => (page[1] as number) + (page[0] === 0 ? 2 : 2 + CHILD_BYTES);
export const slotAt = (page: Uint8Array, entry: number): number => HEADER_BYTES + entry * slotBytesOf(page);
export const bodiesAt = (page: Uint8Array): number => slotAt(page, entriesOf(page));

export function bodyAt(page: Uint8Array, entry: number): number {
  const entries = entriesOf(page);
  if (entry === entries) return page.length;
  const slotBytes = slotBytesOf(page);
  return HEADER_BYTES + entries * slotBytes + u16At(page, HEADER_BYTES + entry * slotBytes + (page[1] as number));
}

/** True if the entry's key equals the first bytes of `key`. */
export function hasKeyAt(page: Uint8Array, entry: number, key: Uint8Array): boolean {
  const slot = slotAt(page, entry);
  return page.subarray(slot, slot + keyBytesOf(page)).every((byte, at) => byte === key[at]);
}

/** The total size of an entry's slot and body. */
export const entryBytesAt = (page: Uint8Array, entry: number): number =>
  slotBytesOf(page) + bodyAt(page, entry + 1) - bodyAt(page, entry);

/** The end offset of a slot in an inner page. */
const slotEndAt = (page: Uint8Array, entry: number): number =>
  HEADER_BYTES + (entry + 1) * ((page[1] as number) + 2 + CHILD_BYTES);

export const childAt = (page: Uint8Array, entry: number): number => u32At(page, slotEndAt(page, entry) - CHILD_BYTES);
export const subtreeCountAt = (page: Uint8Array, entry: number): number => u32At(page, slotEndAt(page, entry) - 4);

/** Sets an entry's element count in place. That is safe because replies never reference counts. */
export const setSubtreeCount = (page: Uint8Array, entry: number, elementCount: number): void =>
  putU32(page, slotEndAt(page, entry) - 4, elementCount);

export function addSubtreeCount(page: Uint8Array, entry: number, elementCount: number): void {
  const at = slotEndAt(page, entry) - 4;
  putU32(page, at, u32At(page, at) + elementCount);
}

export function elementCountOf(page: Uint8Array): number {
  const entries = entriesOf(page);
  if (heightOf(page) === 0) return entries;
  let elementCount = 0;
  for (let i = 0; i < entries; i += 1) elementCount += subtreeCountAt(page, i);
  return elementCount;
}

/** Returns the number of elements in the subtrees before this entry of an inner page. */
export function elementsBefore(page: Uint8Array, entry: number): number {
  const slotBytes = slotBytesOf(page);
  const first = HEADER_BYTES + keyBytesOf(page) + 6;
  let elementCount = 0;
  for (let at = first, end = first + entry * slotBytes; at < end; at += slotBytes) elementCount += u32At(page, at);
  return elementCount;
}

export function emptyPage(height: number, keyBytes: number): Uint8Array {
  const page = new Uint8Array(HEADER_BYTES);
  page[0] = height;
  page[1] = keyBytes;
  return page;
}

/**
 * An entry to insert into a page. `child` (a page number) and `subtreeCount` (the number of elements in that child's
 * subtree) apply to inner pages only.
 */
export interface NewEntry {
  readonly key: Uint8Array;
  readonly body: Uint8Array;
  readonly child: number;
  readonly subtreeCount: number;
}

/** Adds `by` to the body offsets of consecutive slots. `from` is the position of the first slot's offset field. */
export function shiftBodyOffsets(buffer: Uint8Array, from: number, to: number, slotBytes: number, by: number): void {
  for (let at = from; at < to; at += slotBytes) putU16(buffer, at, u16At(buffer, at) + by);
}
