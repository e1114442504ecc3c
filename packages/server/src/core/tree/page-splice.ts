import { u16At } from "../base/index.ts";
import { CHILD_BYTES, HEAD_BYTES, type NewEntry, putU16, putU32, shiftStarts } from "./page.ts";

/**
 * The functions in this file change one entry of a page in place. The page occupies `length` bytes from offset `start`
 * of the buffer, which must be large enough for the result.
 */

const slotBytesIn = (room: Uint8Array, start: number): number =>
  (room[start + 1] as number) + (room[start] === 0 ? 2 : 2 + CHILD_BYTES);

/** Inserts an entry without an overflow page into a leaf, before entry `at`. */
export function insertIn(
  room: Uint8Array,
  start: number,
  length: number,
  at: number,
  key: Uint8Array,
  tail: Uint8Array,
  value: Uint8Array,
): void {
  const body = makeWay(room, start, length, at, key, 2 + tail.length + value.length);
  putU16(room, body, tail.length);
  if (tail.length > 0) room.set(tail, body + 2);
  if (value.length > 0) room.set(value, body + 2 + tail.length);
}

/** Inserts an entry into an inner page, which must be at offset 0 of the buffer. */
export function insertChildIn(
  room: Uint8Array,
  length: number,
  at: number,
  { key, body, child, below }: NewEntry,
): void {
  room.set(body, makeWay(room, 0, length, at, key, body.length));
  const childAt = HEAD_BYTES + at * slotBytesIn(room, 0) + key.length + 2;
  putU32(room, childAt, child);
  putU32(room, childAt + 4, below);
}

/** Opens gaps for a new entry's slot and body, and writes the slot's key. Returns the offset of the body. */
function makeWay(
  room: Uint8Array,
  start: number,
  length: number,
  at: number,
  key: Uint8Array,
  bodyBytes: number,
): number {
  const keyBytes = key.length;
  const slotBytes = slotBytesIn(room, start);
  const entries = u16At(room, start + 2);
  const slot = start + HEAD_BYTES + at * slotBytes;
  const bodies = start + HEAD_BYTES + entries * slotBytes;
  const end = start + length;
  const body = at === entries ? end : bodies + u16At(room, slot + keyBytes);
  if (body < end) room.copyWithin(body + slotBytes + bodyBytes, body, end);
  if (slot < body) room.copyWithin(slot + slotBytes, slot, body);
  putU16(room, start + 2, entries + 1);
  for (let i = 0; i < keyBytes; i += 1) room[slot + i] = key[i] as number;
  putU16(room, slot + keyBytes, body - bodies);
  shiftStarts(room, slot + slotBytes + keyBytes, bodies + slotBytes, slotBytes, bodyBytes);
  return body + slotBytes;
}

/** Removes an entry and returns the page's new length. */
export function removeIn(room: Uint8Array, start: number, length: number, at: number): number {
  const keyBytes = room[start + 1] as number;
  const slotBytes = slotBytesIn(room, start);
  const entries = u16At(room, start + 2);
  const slot = start + HEAD_BYTES + at * slotBytes;
  const bodies = start + HEAD_BYTES + entries * slotBytes;
  const end = start + length;
  const body = bodies + u16At(room, slot + keyBytes);
  const behind = at + 1 === entries ? end : bodies + u16At(room, slot + slotBytes + keyBytes);
  room.copyWithin(slot, slot + slotBytes, body);
  if (behind < end) room.copyWithin(body - slotBytes, behind, end);
  putU16(room, start + 2, entries - 1);
  shiftStarts(room, slot + keyBytes, bodies - slotBytes, slotBytes, body - behind);
  return length - slotBytes - (behind - body);
}

/** Replaces the value of a leaf's entry, which must not have an overflow page. */
export function giveValueIn(room: Uint8Array, start: number, length: number, at: number, value: Uint8Array): void {
  const keyBytes = room[start + 1] as number;
  const slotBytes = keyBytes + 2;
  const entries = u16At(room, start + 2);
  const bodies = start + HEAD_BYTES + entries * slotBytes;
  const place = start + HEAD_BYTES + at * slotBytes + keyBytes;
  const end = start + length;
  const body = bodies + u16At(room, place);
  const from = body + 2 + u16At(room, body);
  const to = at + 1 === entries ? end : bodies + u16At(room, place + slotBytes);
  const by = value.length - (to - from);
  if (by !== 0) {
    if (to < end) room.copyWithin(to + by, to, end);
    shiftStarts(room, place + slotBytes, bodies, slotBytes, by);
  }
  room.set(value, from);
}
