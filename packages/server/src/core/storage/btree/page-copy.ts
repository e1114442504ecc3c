import {
  bodiesAt,
  bodyAt,
  entriesOf,
  HEADER_BYTES,
  heightOf,
  keyBytesOf,
  type NewEntry,
  putU16,
  putU32,
  shiftBodyOffsets,
  slotAt,
  slotBytesOf,
} from "./page.ts";
import { allocatePage } from "./page-allocator.ts";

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
