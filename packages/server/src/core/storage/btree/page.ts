import { coverageProbe, u16At, u32At } from "../../base/index.ts";
import { allocatePage } from "./page-allocator.ts";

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
const LONG = 0x8000;
/** Selects the inline suffix length from the first u16 of a body with the LONG flag. */
const INLINE = 0xff;
const LONG_HEADER_BYTES = 14;
/** The length of the inline prefix of a long suffix. It is nearly always enough to decide a comparison. */
export const INLINE_NAME_BYTES_MAX = 64;
/** An entry gets an overflow page if it is larger than 1 / OVERFLOW_DIVISOR of the maximum page size. */
const OVERFLOW_DIVISOR = 4;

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
const bodiesAt = (page: Uint8Array): number => slotAt(page, entriesOf(page));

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

/**
 * Returns a copy of the page in which `removed` entries are deleted at index `at`, and `entry`, if given, is inserted
 * there.
 */
export function splice(page: Uint8Array, at: number, removed: number, entry: NewEntry | undefined): Uint8Array {
  const slotBytes = slotBytesOf(page);
  const bodies = bodiesAt(page);
  const from = bodyAt(page, at);
  const to = removed === 0 ? from : bodyAt(page, at + removed);
  const added = entry === undefined ? 0 : 1;
  const length = entry === undefined ? 0 : entry.body.length;
  const out = allocatePage(page.length + (added - removed) * slotBytes + length - (to - from));
  const entries = entriesOf(page) + added - removed;
  out[0] = page[0] as number;
  out[1] = page[1] as number;
  putU16(out, 2, entries);
  const slot = HEADER_BYTES + at * slotBytes;
  const newBodies = HEADER_BYTES + entries * slotBytes;
  out.set(page.subarray(HEADER_BYTES, slot), HEADER_BYTES);
  out.set(page.subarray(slot + removed * slotBytes, bodies), slot + added * slotBytes);
  out.set(page.subarray(bodies, from), newBodies);
  out.set(page.subarray(to), newBodies + from - bodies + length);
  if (entry !== undefined) {
    const keyBytes = keyBytesOf(page);
    out.set(entry.key, slot);
    putU16(out, slot + keyBytes, from - bodies);
    if (heightOf(page) > 0) {
      putU32(out, slot + keyBytes + 2, entry.child);
      putU32(out, slot + keyBytes + 6, entry.subtreeCount);
    }
    out.set(entry.body, newBodies + from - bodies);
  }
  shiftBodies(out, at + added, entries, length - (to - from));
  return out;
}

function shiftBodies(page: Uint8Array, from: number, to: number, by: number): void {
  if (by === 0) return;
  shiftBodyOffsets(page, slotAt(page, from) + keyBytesOf(page), slotAt(page, to), slotBytesOf(page), by);
}

/** Adds `by` to the body offsets of consecutive slots. `from` is the position of the first slot's offset field. */
export function shiftBodyOffsets(buffer: Uint8Array, from: number, to: number, slotBytes: number, by: number): void {
  for (let at = from; at < to; at += slotBytes) putU16(buffer, at, u16At(buffer, at) + by);
}

/** Builds a page from slots and bodies that are already in page layout. */
export function pageOfEntries(
  height: number,
  keyBytes: number,
  entries: number,
  slots: Uint8Array,
  bodies: Uint8Array,
): Uint8Array {
  const out = allocatePage(HEADER_BYTES + slots.length + bodies.length);
  out[0] = height;
  out[1] = keyBytes;
  putU16(out, 2, entries);
  out.set(slots, HEADER_BYTES);
  out.set(bodies, HEADER_BYTES + slots.length);
  return out;
}

/** Returns a copy of the page without the given entries, whose indexes must be ascending. */
export function withoutEntries(page: Uint8Array, removed: readonly number[]): Uint8Array {
  const slotBytes = slotBytesOf(page);
  const entries = entriesOf(page) - removed.length;
  let length = page.length - removed.length * slotBytes;
  for (const entry of removed) length -= bodyAt(page, entry + 1) - bodyAt(page, entry);
  const out = allocatePage(length);
  out[0] = page[0] as number;
  out[1] = page[1] as number;
  putU16(out, 2, entries);
  const bodies = bodiesAt(page);
  let slot = HEADER_BYTES;
  let body = HEADER_BYTES + entries * slotBytes;
  const start = body;
  for (let at = 0, kept = 0; at <= removed.length; at += 1) {
    // Copy the entries up to the next removed one.
    const end = removed[at] ?? entriesOf(page);
    const from = bodyAt(page, kept);
    const to = bodyAt(page, end);
    out.set(page.subarray(slotAt(page, kept), slotAt(page, end)), slot);
    out.set(page.subarray(from, to), body);
    const first = (slot - HEADER_BYTES) / slotBytes;
    shiftBodies(out, first, first + end - kept, body - start - (from - bodies));
    slot += (end - kept) * slotBytes;
    body += to - from;
    kept = end + 1;
  }
  return out;
}

/** Returns a new page with the entries from `first` up to, but excluding, `end`. */
export function slicePage(page: Uint8Array, first: number, end: number): Uint8Array {
  const from = bodyAt(page, first);
  const to = bodyAt(page, end);
  const slots = (end - first) * slotBytesOf(page);
  const out = allocatePage(HEADER_BYTES + slots + to - from);
  out[0] = page[0] as number;
  out[1] = page[1] as number;
  putU16(out, 2, end - first);
  out.set(page.subarray(slotAt(page, first), slotAt(page, end)), HEADER_BYTES);
  out.set(page.subarray(from, to), HEADER_BYTES + slots);
  shiftBodies(out, 0, end - first, bodiesAt(page) - from);
  return out;
}

/** Returns a new page with the entries of both pages. */
export function joinPages(left: Uint8Array, right: Uint8Array): Uint8Array {
  const first = entriesOf(left);
  const entries = first + entriesOf(right);
  const out = allocatePage(left.length + right.length - HEADER_BYTES);
  out[0] = left[0] as number;
  out[1] = left[1] as number;
  putU16(out, 2, entries);
  const middle = slotAt(left, first);
  out.set(left.subarray(HEADER_BYTES, middle), HEADER_BYTES);
  out.set(right.subarray(HEADER_BYTES, bodiesAt(right)), middle);
  const bodies = bodiesAt(out);
  out.set(left.subarray(middle), bodies);
  out.set(right.subarray(bodiesAt(right)), bodies + left.length - middle);
  shiftBodies(out, first, entries, left.length - middle);
  return out;
}

// --- bodies

/** The layout of a tree's entries. */
export interface EntryShape {
  /** The length of the fixed-size key by which elements are ordered first. If 0, elements are ordered by position. */
  readonly keyBytes: number;
  /** The number of leading bytes of each value that are readable without its overflow page. Defaults to 0. */
  readonly inlineValueBytes?: number;
}

/** True if an entry needs an overflow page when it is stored in a page of at most `limit` bytes. */
export const needsOverflowPage = (
  { keyBytes }: EntryShape,
  nameBytes: number,
  valueBytes: number,
  limit: number,
): boolean => keyBytes + nameBytes + valueBytes > limit / OVERFLOW_DIVISOR;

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
