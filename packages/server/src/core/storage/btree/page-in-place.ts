/**
 * Functions that change one entry of a page in place, for `PageEdit`. The page occupies `length` bytes of `buffer` from
 * offset `start` on, and the buffer must be large enough for the result.
 */

import { u16At } from "../../base/index.ts";
import { CHILD_BYTES, type NewEntry, PAGE_HEADER_BYTES, putU16, putU32, shiftBodyOffsets } from "./page.ts";

const entryHeaderBytesIn = (buffer: Uint8Array, start: number): number =>
  (buffer[start + 1] as number) + (buffer[start] === 0 ? 2 : 2 + CHILD_BYTES);

/** Inserts an entry without an overflow page into a leaf, before entry `at`. */
export function insertIn(
  buffer: Uint8Array,
  start: number,
  length: number,
  at: number,
  key: Uint8Array,
  name: Uint8Array,
  value: Uint8Array,
): void {
  const body = openGap(buffer, start, length, at, key, 2 + name.length + value.length);
  putU16(buffer, body, name.length);
  if (name.length > 0) buffer.set(name, body + 2);
  if (value.length > 0) buffer.set(value, body + 2 + name.length);
}

/** Inserts an entry into an inner page, which must be at offset 0 of the buffer. */
export function insertChildIn(
  buffer: Uint8Array,
  length: number,
  at: number,
  { key, body, child, subtreeCount }: NewEntry,
): void {
  buffer.set(body, openGap(buffer, 0, length, at, key, body.length));
  const childAt = PAGE_HEADER_BYTES + at * entryHeaderBytesIn(buffer, 0) + key.length + 2;
  putU32(buffer, childAt, child);
  putU32(buffer, childAt + 4, subtreeCount);
}

/**
 * Makes room for a new entry's header and body, and writes the header's key and body offset. Returns the position of
 * the body in the buffer.
 */
function openGap(
  buffer: Uint8Array,
  start: number,
  length: number,
  at: number,
  key: Uint8Array,
  bodyBytes: number,
): number {
  const keyBytes = key.length;
  const headerBytes = entryHeaderBytesIn(buffer, start);
  const entries = u16At(buffer, start + 2);
  const header = start + PAGE_HEADER_BYTES + at * headerBytes;
  const bodies = start + PAGE_HEADER_BYTES + entries * headerBytes;
  const end = start + length;
  const body = at === entries ? end : bodies + u16At(buffer, header + keyBytes);
  if (body < end) buffer.copyWithin(body + headerBytes + bodyBytes, body, end);
  if (header < body) buffer.copyWithin(header + headerBytes, header, body);
  putU16(buffer, start + 2, entries + 1);
  for (let i = 0; i < keyBytes; i += 1) buffer[header + i] = key[i] as number;
  putU16(buffer, header + keyBytes, body - bodies);
  shiftBodyOffsets(buffer, header + headerBytes + keyBytes, bodies + headerBytes, headerBytes, bodyBytes);
  return body + headerBytes;
}

/** Removes an entry and returns the page's new length. */
export function removeIn(buffer: Uint8Array, start: number, length: number, at: number): number {
  const keyBytes = buffer[start + 1] as number;
  const headerBytes = entryHeaderBytesIn(buffer, start);
  const entries = u16At(buffer, start + 2);
  const header = start + PAGE_HEADER_BYTES + at * headerBytes;
  const bodies = start + PAGE_HEADER_BYTES + entries * headerBytes;
  const end = start + length;
  const body = bodies + u16At(buffer, header + keyBytes);
  const following = at + 1 === entries ? end : bodies + u16At(buffer, header + headerBytes + keyBytes);
  buffer.copyWithin(header, header + headerBytes, body);
  if (following < end) buffer.copyWithin(body - headerBytes, following, end);
  putU16(buffer, start + 2, entries - 1);
  shiftBodyOffsets(buffer, header + keyBytes, bodies - headerBytes, headerBytes, body - following);
  return length - headerBytes - (following - body);
}

/** Replaces the value of a leaf's entry, which must not have an overflow page. */
export function replaceValueIn(buffer: Uint8Array, start: number, length: number, at: number, value: Uint8Array): void {
  const keyBytes = buffer[start + 1] as number;
  const headerBytes = keyBytes + 2;
  const entries = u16At(buffer, start + 2);
  const bodies = start + PAGE_HEADER_BYTES + entries * headerBytes;
  const offsetField = start + PAGE_HEADER_BYTES + at * headerBytes + keyBytes;
  const end = start + length;
  const body = bodies + u16At(buffer, offsetField);
  const from = body + 2 + u16At(buffer, body);
  const to = at + 1 === entries ? end : bodies + u16At(buffer, offsetField + headerBytes);
  const by = value.length - (to - from);
  if (by !== 0) {
    if (to < end) buffer.copyWithin(to + by, to, end);
    shiftBodyOffsets(buffer, offsetField + headerBytes, bodies, headerBytes, by);
  }
  buffer.set(value, from);
}
