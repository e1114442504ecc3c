import { coverageProbe, u16At, u32At } from "../../base/index.ts";
import { bodyAt, entriesOf, putU16, putU32 } from "./page.ts";
import { allocatePage } from "./page-allocator.ts";
import { type EntryShape, needsOverflowPage } from "./shape.ts";

const LONG = 0x8000;

/** Selects the inline suffix length from the first u16 of a body with the LONG flag. */
const INLINE = 0xff;

const LONG_HEADER_BYTES = 14;

/** The length of the inline prefix of a long suffix. It is nearly always enough to decide a comparison. */
export const INLINE_NAME_BYTES_MAX = 64;

/** The length of an entry's body in a page of at most `limit` bytes. */
export const bodyBytes = (shape: EntryShape, nameBytes: number, valueBytes: number, limit: number): number =>
  needsOverflowPage(shape, nameBytes, valueBytes, limit)
    ? LONG_HEADER_BYTES + Math.min(nameBytes, INLINE_NAME_BYTES_MAX) + Math.min(valueBytes, shape.inlineValueBytes ?? 0)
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
  /** Returns the number of the new page. Consecutive calls return consecutive numbers. */
  addOverflowPage(page: Uint8Array): number;
}

/**
 * Encodes an entry's body for a page of at most `limit` bytes. If the entry is too long, `writer` stores its overflow
 * pages. The first bytes of the value are then stored both in the body and in the overflow pages.
 */
export function bodyOf(
  shape: EntryShape,
  name: Uint8Array,
  value: Uint8Array,
  limit: number,
  writer: OverflowWriter,
): Uint8Array {
  if (!needsOverflowPage(shape, name.length, value.length, limit)) return inlineBody(name, value);
  const here = Math.min(name.length, INLINE_NAME_BYTES_MAX);
  const first = value.subarray(0, shape.inlineValueBytes ?? 0);
  const body = new Uint8Array(LONG_HEADER_BYTES + here + first.length);
  putU16(body, 0, here | LONG);
  putU32(body, 2, name.length);
  putU32(body, 6, value.length);
  body.set(name.subarray(0, here), LONG_HEADER_BYTES);
  body.set(first, LONG_HEADER_BYTES + here);
  const bytes = name.length - here + value.length;
  const pageBytes = Math.min(bytes, writer.overflowPageBytes);
  if (pageBytes < bytes) {
    coverageProbe("btree: element gets several overflow pages");
    putU16(body, 0, here | LONG | (Math.log2(pageBytes) << 8));
  }
  for (let from = 0; from < bytes; from += pageBytes) {
    const overflow = new Uint8Array(Math.min(pageBytes, bytes - from));
    const ofName = name.subarray(here + from, here + from + overflow.length);
    const valueFrom = Math.max(0, here + from - name.length);
    overflow.set(ofName);
    overflow.set(value.subarray(valueFrom, valueFrom + overflow.length - ofName.length), ofName.length);
    const number = writer.addOverflowPage(overflow);
    if (from === 0) putU32(body, 10, number);
  }
  return body;
}

/** Returns the number of the entry's first overflow page, or 0 if it has none. */
export function overflowPageAt(page: Uint8Array, entry: number): number {
  const body = bodyAt(page, entry);
  return (u16At(page, body) & LONG) === 0 ? 0 : u32At(page, body + 10);
}

/** Returns the total size of the overflow pages of the page's entries. */
export function overflowBytesOf(page: Uint8Array): number {
  let bytes = 0;
  for (let entry = 0, entries = entriesOf(page); entry < entries; entry += 1) bytes += overflowBytesAt(page, entry);
  return bytes;
}

/** Returns the total size of the entry's overflow pages, or 0 if it has none. */
export function overflowBytesAt(page: Uint8Array, entry: number): number {
  if (overflowPageAt(page, entry) === 0) return 0;
  const body = bodyAt(page, entry);
  return nameLengthAt(page, body) - inlineName(page, body).length + valueLengthAt(page, entry);
}

/**
 * If the entry has several overflow pages, returns their size. Only the last one may be smaller. Otherwise returns 0.
 */
export function overflowPageBytesAt(page: Uint8Array, entry: number): number {
  const shift = (u16At(page, bodyAt(page, entry)) & ~LONG) >>> 8;
  return shift === 0 ? 0 : 2 ** shift;
}

/** Returns how many overflow pages the entry has. Their numbers are consecutive. */
export function overflowCountAt(page: Uint8Array, entry: number): number {
  if (overflowPageAt(page, entry) === 0) return 0;
  const pageBytes = overflowPageBytesAt(page, entry);
  return pageBytes === 0 ? 1 : Math.ceil(overflowBytesAt(page, entry) / pageBytes);
}

/** True if a part of the entry's suffix is in its overflow page. */
export const hasOverflowName = (page: Uint8Array, entry: number): boolean =>
  overflowPageAt(page, entry) !== 0 && nameLengthAt(page, bodyAt(page, entry)) > INLINE_NAME_BYTES_MAX;

/** Returns the length of the suffix, including any part in the overflow page. */
export function nameLengthAt(page: Uint8Array, body: number): number {
  const length = u16At(page, body);
  return (length & LONG) === 0 ? length : u32At(page, body + 2);
}

/** Returns the inline part of the suffix. */
export function inlineName(page: Uint8Array, body: number): Uint8Array {
  const length = u16At(page, body);
  if ((length & LONG) === 0) return page.subarray(body + 2, body + 2 + length);
  return page.subarray(body + LONG_HEADER_BYTES, body + LONG_HEADER_BYTES + (length & INLINE));
}

/** Returns the length of the suffix, or -1 if the entry has an overflow page. */
export function inlineNameBytes(page: Uint8Array, body: number): number {
  const length = u16At(page, body);
  return (length & LONG) === 0 ? length : -1;
}

/** Returns the length of the value, even if the value is in an overflow page. */
export function valueLengthAt(page: Uint8Array, entry: number): number {
  const body = bodyAt(page, entry);
  const length = u16At(page, body);
  return (length & LONG) === 0 ? bodyAt(page, entry + 1) - body - 2 - length : u32At(page, body + 6);
}

/** Returns the inline part of the value: all of it, or its first bytes (`EntryShape.firstBytes`). */
export function valueStart(page: Uint8Array, entry: number): Uint8Array {
  const body = bodyAt(page, entry);
  const length = u16At(page, body);
  const name = (length & LONG) === 0 ? 2 + length : LONG_HEADER_BYTES + (length & INLINE);
  return page.subarray(body + name, bodyAt(page, entry + 1));
}

/** Returns the value of an entry that has no overflow page. */
export function inlineValue(page: Uint8Array, entry: number): Uint8Array {
  const body = bodyAt(page, entry);
  return page.subarray(body + 2 + u16At(page, body), bodyAt(page, entry + 1));
}

/**
 * Compares the inline part of an entry's suffix with `suffix`, and returns a negative number, 0 or a positive number.
 * Returns undefined if the result depends on the overflow page.
 */
export function compareInline(page: Uint8Array, body: number, name: Uint8Array): number | undefined {
  const length = u16At(page, body);
  const needsOverflowPage = (length & LONG) !== 0;
  const here = needsOverflowPage ? length & INLINE : length;
  const at = body + (needsOverflowPage ? LONG_HEADER_BYTES : 2);
  const common = here < name.length ? here : name.length;
  for (let i = 0; i < common; i += 1) {
    const difference = (page[at + i] as number) - (name[i] as number);
    if (difference !== 0) return difference;
  }
  if (here >= name.length) return needsOverflowPage ? u32At(page, body + 2) - name.length : here - name.length;
  return needsOverflowPage && u32At(page, body + 2) > here ? undefined : here - name.length;
}
