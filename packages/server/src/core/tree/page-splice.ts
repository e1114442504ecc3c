import { copyPart, u16At } from "../base/index.ts";
import { bodyAt, entriesOf, HEAD_BYTES, keyBytesOf, type NewEntry, putU16, putU32, slotBytesOf } from "./page.ts";
import { roomFor } from "./room.ts";

/** Changes of one entry of a page, where the page stands. */

/** What a slot of an inner page has more than one of a leaf. */
const CHILD_BYTES = 8;

/** Key and body of an entry that is wholly there. */
export function shortEntry(key: Uint8Array, tail: Uint8Array, value: Uint8Array): Uint8Array {
  const keyBytes = key.length;
  const tailBytes = tail.length;
  const entry = roomFor(keyBytes + 2 + tailBytes + value.length);
  for (let i = 0; i < keyBytes; i += 1) entry[i] = key[i] as number;
  entry[keyBytes] = tailBytes;
  entry[keyBytes + 1] = tailBytes >>> 8;
  entry.set(tail, keyBytes + 2);
  entry.set(value, keyBytes + 2 + tailBytes);
  return entry;
}

/** The same of an entry of an inner page; between them stand the child and its members. */
export function childEntry({ key, body, child, below }: NewEntry): Uint8Array {
  const keyBytes = key.length;
  const entry = roomFor(keyBytes + CHILD_BYTES + body.length);
  entry.set(key, 0);
  putU32(entry, keyBytes, child);
  putU32(entry, keyBytes + 4, below);
  entry.set(body, keyBytes + CHILD_BYTES);
  return entry;
}

/** How long a page is without `removed` entries from `at` on, and with `added`, another one as `shortEntry` or `childEntry` makes it. */
export const splicedLength = (page: Uint8Array, at: number, removed: 0 | 1, added: Uint8Array | undefined): number =>
  page.length +
  (added === undefined ? 0 : added.length + 2) -
  (removed === 0 ? 0 : slotBytesOf(page) + bodyAt(page, at + 1) - bodyAt(page, at));

/**
 * As `splice`, where the page stands: its bytes are the first `length` ones of `room`, which has room for what it becomes.
 */
export function spliceIn(
  room: Uint8Array,
  length: number,
  at: number,
  removed: 0 | 1,
  added: Uint8Array | undefined,
): void {
  const keyBytes = keyBytesOf(room);
  const slotBytes = slotBytesOf(room);
  const entries = entriesOf(room);
  const bodies = HEAD_BYTES + entries * slotBytes;
  const slot = HEAD_BYTES + at * slotBytes;
  const start = at === entries ? length - bodies : u16At(room, slot + keyBytes);
  const from = bodies + start;
  const to = removed === 0 ? from : at + 1 === entries ? length : bodies + u16At(room, slot + slotBytes + keyBytes);
  /** Where the body begins in `added`. */
  const bodyFrom = slotBytes - 2;
  const bodyBytes = added === undefined ? 0 : added.length - bodyFrom;
  /** By so much the slots and bodies before the entry's body move, and those behind it. */
  const bySlots = ((added === undefined ? 0 : 1) - removed) * slotBytes;
  const byBodies = bodyBytes - (to - from);
  const behind = slot + removed * slotBytes;
  if (bySlots + byBodies > 0) {
    if (to < length) room.copyWithin(to + bySlots + byBodies, to, length);
    if (bySlots !== 0) room.copyWithin(behind + bySlots, behind, from);
  } else {
    if (bySlots !== 0) room.copyWithin(behind + bySlots, behind, from);
    if (bySlots + byBodies !== 0 && to < length) room.copyWithin(to + bySlots + byBodies, to, length);
  }
  if (bySlots !== 0) putU16(room, 2, bySlots > 0 ? entries + 1 : entries - 1);
  if (added !== undefined) {
    for (let i = 0; i < keyBytes; i += 1) room[slot + i] = added[i] as number;
    putU16(room, slot + keyBytes, start);
    for (let i = keyBytes; i < bodyFrom; i += 1) room[slot + 2 + i] = added[i] as number;
    copyPart(room, from + bySlots, added, bodyFrom, added.length);
  }
  if (byBodies === 0) return;
  const end = HEAD_BYTES + entriesOf(room) * slotBytes;
  for (let i = slot + (added === undefined ? 0 : slotBytes) + keyBytes; i < end; i += slotBytes)
    putU16(room, i, u16At(room, i) + byBodies);
}

/** The same for a leaf in which an entry, which is wholly there, gets another value. */
export function giveValueIn(room: Uint8Array, length: number, entry: number, value: Uint8Array): void {
  const keyBytes = keyBytesOf(room);
  const slotBytes = keyBytes + 2;
  const entries = entriesOf(room);
  const bodies = HEAD_BYTES + entries * slotBytes;
  const slot = HEAD_BYTES + entry * slotBytes + keyBytes;
  const body = bodies + u16At(room, slot);
  const from = body + 2 + u16At(room, body);
  const to = entry + 1 === entries ? length : bodies + u16At(room, slot + slotBytes);
  const by = value.length - (to - from);
  if (by !== 0) {
    if (to < length) room.copyWithin(to + by, to, length);
    for (let at = slot + slotBytes; at < bodies; at += slotBytes) putU16(room, at, u16At(room, at) + by);
  }
  room.set(value, from);
}
