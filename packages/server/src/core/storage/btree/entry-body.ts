/**
 * The body of a page's entry, which holds the entry's name and value. It has one of two layouts.
 *
 * A small entry has an inline body. The value ends where the next body begins:
 *
 *   u16 length of the name | name | value
 *
 * A large entry (see `needsOverflow`) has an overflow body, and continues in overflow pages:
 *
 *   u16   bits 0 to 7: the length of the inline part of the name
 *         bits 8 to 14: log2 of the size of an overflow page, or 0 if there is only one overflow page
 *         bit 15: always 1, which distinguishes the two layouts
 *   u32   the length of the whole name
 *   u32   the length of the whole value
 *   u32   the number of the first overflow page; further ones have consecutive numbers
 *   bytes the inline part of the name: its first 64 bytes, or all of a shorter name
 *   bytes the inline part of the value: its first `Shape.inlineValueBytes` bytes
 *
 * The overflow pages hold the rest of the name, followed by the whole value. `overflow.ts` reads them.
 *
 * A parameter named `entry` is an entry's index in the page, and one named `body` is the offset of its body.
 */

import { coverageProbe, u16At, u32At } from "../../base/index.ts";
import { bodyAt, entryCountOf, putU16, putU32 } from "./page.ts";
import { allocatePage } from "./page-allocator.ts";
import { needsOverflow, type Shape } from "./shape.ts";

/** This bit of a body's first u16 is set in an overflow body. No name in an inline body is long enough to set it. */
const OVERFLOW_FLAG = 0x8000;
const INLINE_LENGTH_MASK = 0xff;
/** The offsets of the other fields in an overflow body. */
const NAME_LENGTH_AT = 2;
const VALUE_LENGTH_AT = 6;
const FIRST_PAGE_AT = 10;
const INLINE_NAME_AT = 14;
/** An overflow body keeps this much of the name, which is nearly always enough to decide a comparison. */
export const INLINE_NAME_BYTES_MAX = 64;

/** Returns the length that an entry's body has in a page of at most `limit` bytes. */
export const bodyBytes = (shape: Shape, nameBytes: number, valueBytes: number, limit: number): number =>
  needsOverflow(shape, nameBytes, valueBytes, limit)
    ? INLINE_NAME_AT + Math.min(nameBytes, INLINE_NAME_BYTES_MAX) + Math.min(valueBytes, shape.inlineValueBytes ?? 0)
    : 2 + nameBytes + valueBytes;

export function inlineBody(name: Uint8Array, value: Uint8Array): Uint8Array {
  const body = allocatePage(2 + name.length + value.length);
  putU16(body, 0, name.length);
  body.set(name, 2);
  body.set(value, 2 + name.length);
  return body;
}

/** Stores overflow pages. */
export interface OverflowWriter {
  /** The maximum size of one overflow page. */
  readonly overflowPageBytes: number;
  /** Returns the first of `count` consecutive numbers. The caller must `put` their pages before it asks for more. */
  numberOverflowPages(count: number): number;
  put(number: number, page: Uint8Array): void;
}

/**
 * Encodes an entry's body for a page of at most `limit` bytes. If the entry is too large for an inline body, `writer`
 * stores its overflow pages.
 */
export function encodeBody(
  shape: Shape,
  name: Uint8Array,
  value: Uint8Array,
  limit: number,
  writer: OverflowWriter,
): Uint8Array {
  if (!needsOverflow(shape, name.length, value.length, limit)) return inlineBody(name, value);
  const inlineBytes = Math.min(name.length, INLINE_NAME_BYTES_MAX);
  const inlineValue = value.subarray(0, shape.inlineValueBytes ?? 0);
  const body = new Uint8Array(INLINE_NAME_AT + inlineBytes + inlineValue.length);
  putU16(body, 0, inlineBytes | OVERFLOW_FLAG);
  putU32(body, NAME_LENGTH_AT, name.length);
  putU32(body, VALUE_LENGTH_AT, value.length);
  body.set(name.subarray(0, inlineBytes), INLINE_NAME_AT);
  body.set(inlineValue, INLINE_NAME_AT + inlineBytes);
  const overflowBytes = name.length - inlineBytes + value.length;
  const pageBytes = Math.min(overflowBytes, writer.overflowPageBytes);
  if (pageBytes < overflowBytes) {
    coverageProbe("btree: element gets several overflow pages");
    putU16(body, 0, inlineBytes | OVERFLOW_FLAG | (Math.log2(pageBytes) << 8));
  }
  const first = writer.numberOverflowPages(Math.ceil(overflowBytes / pageBytes));
  putU32(body, FIRST_PAGE_AT, first);
  for (let from = 0; from < overflowBytes; from += pageBytes) {
    const overflow = allocatePage(Math.min(pageBytes, overflowBytes - from));
    const namePart = name.subarray(inlineBytes + from, inlineBytes + from + overflow.length);
    const valueFrom = Math.max(0, inlineBytes + from - name.length);
    overflow.set(namePart);
    overflow.set(value.subarray(valueFrom, valueFrom + overflow.length - namePart.length), namePart.length);
    writer.put(first + from / pageBytes, overflow);
  }
  return body;
}

/** Returns the number of the entry's first overflow page, or 0 if it has none. */
export function overflowPageAt(page: Uint8Array, entry: number): number {
  const body = bodyAt(page, entry);
  return (u16At(page, body) & OVERFLOW_FLAG) === 0 ? 0 : u32At(page, body + FIRST_PAGE_AT);
}

/** Returns the total size of the overflow pages of the page's entries. */
export function overflowBytesOf(page: Uint8Array): number {
  let bytes = 0;
  for (let entry = 0, entries = entryCountOf(page); entry < entries; entry += 1) bytes += overflowBytesAt(page, entry);
  return bytes;
}

/** Returns the total size of the entry's overflow pages, or 0 if it has none. */
export function overflowBytesAt(page: Uint8Array, entry: number): number {
  if (overflowPageAt(page, entry) === 0) return 0;
  const body = bodyAt(page, entry);
  return nameLengthAt(page, body) - inlineName(page, body).length + valueLengthAt(page, entry);
}

/**
 * Returns the size of each overflow page, of which only the last may be smaller. Returns 0 unless the entry has several
 * overflow pages.
 */
export function overflowPageBytesAt(page: Uint8Array, entry: number): number {
  const shift = (u16At(page, bodyAt(page, entry)) & ~OVERFLOW_FLAG) >>> 8;
  return shift === 0 ? 0 : 2 ** shift;
}

/** Returns how many overflow pages the entry has. Their numbers are consecutive. */
export function overflowCountAt(page: Uint8Array, entry: number): number {
  if (overflowPageAt(page, entry) === 0) return 0;
  const pageBytes = overflowPageBytesAt(page, entry);
  return pageBytes === 0 ? 1 : Math.ceil(overflowBytesAt(page, entry) / pageBytes);
}

/** True if a part of the entry's name is in its overflow pages. */
export const hasOverflowName = (page: Uint8Array, entry: number): boolean =>
  overflowPageAt(page, entry) !== 0 && nameLengthAt(page, bodyAt(page, entry)) > INLINE_NAME_BYTES_MAX;

/** Returns the length of the whole name, including any part in overflow pages. */
export function nameLengthAt(page: Uint8Array, body: number): number {
  const firstField = u16At(page, body);
  return (firstField & OVERFLOW_FLAG) === 0 ? firstField : u32At(page, body + NAME_LENGTH_AT);
}

/** Returns the inline part of the name. */
export function inlineName(page: Uint8Array, body: number): Uint8Array {
  const firstField = u16At(page, body);
  if ((firstField & OVERFLOW_FLAG) === 0) return page.subarray(body + 2, body + 2 + firstField);
  return page.subarray(body + INLINE_NAME_AT, body + INLINE_NAME_AT + (firstField & INLINE_LENGTH_MASK));
}

/** Returns the length of the name in an inline body, or -1 for an overflow body. */
export function inlineNameBytes(page: Uint8Array, body: number): number {
  const firstField = u16At(page, body);
  return (firstField & OVERFLOW_FLAG) === 0 ? firstField : -1;
}

/** Returns the length of the whole value, even if the value is in overflow pages. */
export function valueLengthAt(page: Uint8Array, entry: number): number {
  const body = bodyAt(page, entry);
  const firstField = u16At(page, body);
  return (firstField & OVERFLOW_FLAG) === 0
    ? bodyAt(page, entry + 1) - body - 2 - firstField
    : u32At(page, body + VALUE_LENGTH_AT);
}

/** Returns the inline part of the value: all of it in an inline body, and its first bytes in an overflow body. */
export function valuePrefix(page: Uint8Array, entry: number): Uint8Array {
  const body = bodyAt(page, entry);
  const firstField = u16At(page, body);
  const valueOffset =
    (firstField & OVERFLOW_FLAG) === 0 ? 2 + firstField : INLINE_NAME_AT + (firstField & INLINE_LENGTH_MASK);
  return page.subarray(body + valueOffset, bodyAt(page, entry + 1));
}

/** Returns the value of an entry with an inline body. */
export function inlineValue(page: Uint8Array, entry: number): Uint8Array {
  const body = bodyAt(page, entry);
  return page.subarray(body + 2 + u16At(page, body), bodyAt(page, entry + 1));
}

/**
 * Tests whether an entry has this value. Returns undefined if that depends on its overflow pages. The comparison starts
 * at the last byte, because values often share a prefix.
 */
export function hasInlineValue(page: Uint8Array, entry: number, value: Uint8Array): boolean | undefined {
  if (valueLengthAt(page, entry) !== value.length) return false;
  const body = bodyAt(page, entry);
  const nameBytes = inlineNameBytes(page, body);
  if (nameBytes < 0) return undefined;
  for (let i = value.length - 1; i >= 0; i -= 1) if (page[body + 2 + nameBytes + i] !== value[i]) return false;
  return true;
}

/** Compares the names of two entries. Returns undefined unless both have inline bodies. */
export function compareInlineBodies(
  page: Uint8Array,
  body: number,
  otherPage: Uint8Array,
  otherBody: number,
): number | undefined {
  const length = u16At(page, body);
  const otherLength = u16At(otherPage, otherBody);
  if (((length | otherLength) & OVERFLOW_FLAG) !== 0) return undefined;
  for (let i = 2, end = 2 + Math.min(length, otherLength); i < end; i += 1) {
    const difference = (page[body + i] as number) - (otherPage[otherBody + i] as number);
    if (difference !== 0) return difference;
  }
  return length - otherLength;
}

/**
 * Compares an entry's name with `name` without reading overflow pages. Returns a negative number, 0 or a positive
 * number, or undefined if the inline part does not decide the order.
 */
export function compareInlineName(page: Uint8Array, body: number, name: Uint8Array): number | undefined {
  const firstField = u16At(page, body);
  const hasOverflow = (firstField & OVERFLOW_FLAG) !== 0;
  const inlineBytes = hasOverflow ? firstField & INLINE_LENGTH_MASK : firstField;
  const at = body + (hasOverflow ? INLINE_NAME_AT : 2);
  const common = inlineBytes < name.length ? inlineBytes : name.length;
  for (let i = 0; i < common; i += 1) {
    const difference = (page[at + i] as number) - (name[i] as number);
    if (difference !== 0) return difference;
  }
  if (inlineBytes >= name.length)
    return hasOverflow ? u32At(page, body + NAME_LENGTH_AT) - name.length : inlineBytes - name.length;
  return hasOverflow && u32At(page, body + NAME_LENGTH_AT) > inlineBytes ? undefined : inlineBytes - name.length;
}
