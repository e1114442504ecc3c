import { u16At } from "../../base/index.ts";
import { CHILD_BYTES, HEADER_BYTES, type NewEntry, putU16, putU32, shiftBodyOffsets } from "./page.ts";

/**
 * The functions in this file change one entry of a page in place. The page occupies `length` bytes from offset `start`
 * of the buffer, which must be large enough for the result.
 */

const slotBytesIn = (buffer: Uint8Array, start: number): number =>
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
  const childAt = HEADER_BYTES + at * slotBytesIn(buffer, 0) + key.length + 2;
  putU32(buffer, childAt, child);
  putU32(buffer, childAt + 4, subtreeCount);
}

/** Opens gaps for a new entry's slot and body, and writes the slot's key. Returns the offset of the body. */
function openGap(
  buffer: Uint8Array,
  start: number,
  length: number,
  at: number,
  key: Uint8Array,
  bodyBytes: number,
): number {
  const keyBytes = key.length;
  const slotBytes = slotBytesIn(buffer, start);
  const entries = u16At(buffer, start + 2);
  const slot = start + HEADER_BYTES + at * slotBytes;
  const bodies = start + HEADER_BYTES + entries * slotBytes;
  const end = start + length;
  const body = at === entries ? end : bodies + u16At(buffer, slot + keyBytes);
  if (body < end) buffer.copyWithin(body + slotBytes + bodyBytes, body, end);
  if (slot < body) buffer.copyWithin(slot + slotBytes, slot, body);
  putU16(buffer, start + 2, entries + 1);
  for (let i = 0; i < keyBytes; i += 1) buffer[slot + i] = key[i] as number;
  putU16(buffer, slot + keyBytes, body - bodies);
  shiftBodyOffsets(buffer, slot + slotBytes + keyBytes, bodies + slotBytes, slotBytes, bodyBytes);
  return body + slotBytes;
}

/** Removes an entry and returns the page's new length. */
export function removeIn(buffer: Uint8Array, start: number, length: number, at: number): number {
  const keyBytes = buffer[start + 1] as number;
  const slotBytes = slotBytesIn(buffer, start);
  const entries = u16At(buffer, start + 2);
  const slot = start + HEADER_BYTES + at * slotBytes;
  const bodies = start + HEADER_BYTES + entries * slotBytes;
  const end = start + length;
  const body = bodies + u16At(buffer, slot + keyBytes);
  const following = at + 1 === entries ? end : bodies + u16At(buffer, slot + slotBytes + keyBytes);
  buffer.copyWithin(slot, slot + slotBytes, body);
  if (following < end) buffer.copyWithin(body - slotBytes, following, end);
  putU16(buffer, start + 2, entries - 1);
  shiftBodyOffsets(buffer, slot + keyBytes, bodies - slotBytes, slotBytes, body - following);
  return length - slotBytes - (following - body);
}

/** Replaces the value of a leaf's entry, which must not have an overflow page. */
export function replaceValueIn(buffer: Uint8Array, start: number, length: number, at: number, value: Uint8Array): void {
  const keyBytes = buffer[start + 1] as number;
  const slotBytes = keyBytes + 2;
  const entries = u16At(buffer, start + 2);
  const bodies = start + HEADER_BYTES + entries * slotBytes;
  const position = start + HEADER_BYTES + at * slotBytes + keyBytes;
  const end = start + length;
  const body = bodies + u16At(buffer, position);
  const from = body + 2 + u16At(buffer, body);
  const to = at + 1 === entries ? end : bodies + u16At(buffer, position + slotBytes);
  const by = value.length - (to - from);
  if (by !== 0) {
    if (to < end) buffer.copyWithin(to + by, to, end);
    shiftBodyOffsets(buffer, position + slotBytes, bodies, slotBytes, by);
  }
  buffer.set(value, from);
}
