/**
 * The layout of a B+tree page, and functions that read its fields. In a leaf, each entry is an element of the tree. In
 * an inner page, each entry points to a child page.
 *
 * An entry is stored in two parts. Its header has a fixed size, so that a binary search can find the header by the
 * entry's index. Its body has a variable size, and holds the name and the value (`entry-body.ts`). Integers are
 * little-endian (docs/formats/values.md):
 *
 *   page           page header | the headers of all entries | the bodies of all entries, in the same order
 *   page header    u8 height (0 for a leaf) | u8 key length | u16 number of entries
 *   entry header   key | u16 offset of the entry's body, counted from the first body
 *                  and in an inner page also: u32 child page | u32 number of elements in the child's subtree
 *
 * A parameter named `entry` is an entry's index in its page. `page-copy.ts` and `page-in-place.ts` change pages.
 */

import { u16At, u32At } from "../../base/index.ts";

export const PAGE_HEADER_BYTES = 4;
/** The extra bytes in an entry header of an inner page: the child's page number and element count. */
export const CHILD_BYTES = 8;

export function putU16(page: Uint8Array, at: number, value: number): void {
  page[at] = value;
  page[at + 1] = value >>> 8;
}

export function putU32(page: Uint8Array, at: number, value: number): void {
  putU16(page, at, value);
  putU16(page, at + 2, value >>> 16);
}

// The next functions run many times per command. They repeat each other's code instead of calling each other, because
// V8 limits how much code it inlines into one caller.

export const heightOf = (page: Uint8Array): number => page[0] as number;
export const entryCountOf = (page: Uint8Array): number => (page[2] as number) | ((page[3] as number) << 8);
export const keyBytesOf = (page: Uint8Array): number => page[1] as number;
export const entryHeaderBytesOf = (page: Uint8Array): number =>
  (page[1] as number) + (page[0] === 0 ? 2 : 2 + CHILD_BYTES);
/** Returns the offset of an entry's header, which starts with the entry's key. */
export const entryHeaderAt = (page: Uint8Array, entry: number): number =>
  PAGE_HEADER_BYTES + entry * entryHeaderBytesOf(page);
export const bodiesAt = (page: Uint8Array): number => entryHeaderAt(page, entryCountOf(page));

/** Returns the offset of an entry's body. For the index after the last entry, it returns the end of the page. */
export function bodyAt(page: Uint8Array, entry: number): number {
  const entries = entryCountOf(page);
  if (entry === entries) return page.length;
  const headerBytes = entryHeaderBytesOf(page);
  return (
    PAGE_HEADER_BYTES +
    entries * headerBytes +
    u16At(page, PAGE_HEADER_BYTES + entry * headerBytes + (page[1] as number))
  );
}

/** True if the entry's key equals the first bytes of `key`. */
export function hasKeyAt(page: Uint8Array, entry: number, key: Uint8Array): boolean {
  const header = entryHeaderAt(page, entry);
  return page.subarray(header, header + keyBytesOf(page)).every((byte, at) => byte === key[at]);
}

/** Compares the `length` bytes at an offset of a page with those at an offset of other bytes. */
export function compareKeys(page: Uint8Array, at: number, other: Uint8Array, otherAt: number, length: number): number {
  for (let i = 0; i < length; i += 1) {
    const difference = (page[at + i] as number) - (other[otherAt + i] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Returns the total size of an entry's header and body. */
export const entryBytesAt = (page: Uint8Array, entry: number): number =>
  entryHeaderBytesOf(page) + bodyAt(page, entry + 1) - bodyAt(page, entry);

/** Returns the offset just after an entry's header in an inner page. */
const innerHeaderEndAt = (page: Uint8Array, entry: number): number =>
  PAGE_HEADER_BYTES + (entry + 1) * ((page[1] as number) + 2 + CHILD_BYTES);

export const childAt = (page: Uint8Array, entry: number): number =>
  u32At(page, innerHeaderEndAt(page, entry) - CHILD_BYTES);
export const subtreeCountAt = (page: Uint8Array, entry: number): number =>
  u32At(page, innerHeaderEndAt(page, entry) - 4);

/** Sets an inner entry's element count in place. That is safe, because replies never refer to counts. */
export const setSubtreeCount = (page: Uint8Array, entry: number, elementCount: number): void =>
  putU32(page, innerHeaderEndAt(page, entry) - 4, elementCount);

export function addSubtreeCount(page: Uint8Array, entry: number, elementCount: number): void {
  const at = innerHeaderEndAt(page, entry) - 4;
  putU32(page, at, u32At(page, at) + elementCount);
}

/** Returns the number of elements in the page's subtree. */
export function elementCountOf(page: Uint8Array): number {
  const entries = entryCountOf(page);
  if (heightOf(page) === 0) return entries;
  let elementCount = 0;
  for (let i = 0; i < entries; i += 1) elementCount += subtreeCountAt(page, i);
  return elementCount;
}

/** Returns the number of elements in the subtrees before this entry of an inner page. */
export function elementsBefore(page: Uint8Array, entry: number): number {
  const headerBytes = entryHeaderBytesOf(page);
  const first = PAGE_HEADER_BYTES + keyBytesOf(page) + 6;
  let elementCount = 0;
  for (let at = first, end = first + entry * headerBytes; at < end; at += headerBytes) elementCount += u32At(page, at);
  return elementCount;
}

export function emptyPage(height: number, keyBytes: number): Uint8Array {
  const page = new Uint8Array(PAGE_HEADER_BYTES);
  page[0] = height;
  page[1] = keyBytes;
  return page;
}

/** An entry to insert into a page. */
export interface NewEntry {
  readonly key: Uint8Array;
  readonly body: Uint8Array;
  /** The child's page number, and the number of elements in its subtree. A leaf ignores both. */
  readonly child: number;
  readonly subtreeCount: number;
}

/**
 * Adds `by` to the body offsets in consecutive entry headers. `from` is the position of the first of these body
 * offsets, and `to` is the end of the last header.
 */
export function shiftBodyOffsets(buffer: Uint8Array, from: number, to: number, headerBytes: number, by: number): void {
  for (let at = from; at < to; at += headerBytes) {
    const offset = ((buffer[at] as number) | ((buffer[at + 1] as number) << 8)) + by;
    buffer[at] = offset;
    buffer[at + 1] = offset >>> 8;
  }
}
