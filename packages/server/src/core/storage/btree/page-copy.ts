/**
 * Functions that add or remove entries by building a new page. They leave the old page unchanged, because a stored row
 * or a reply may refer to it.
 */

import {
  bodiesAt,
  bodyAt,
  entryCountOf,
  entryHeaderAt,
  entryHeaderBytesOf,
  heightOf,
  keyBytesOf,
  type NewEntry,
  PAGE_HEADER_BYTES,
  putU16,
  putU32,
  shiftBodyOffsets,
} from "./page.ts";
import { allocatePage } from "./page-allocator.ts";

/**
 * Works like `Array.toSpliced`: returns a copy of the page without `removed` entries from index `at` on, and with
 * `entry`, if given, in their place.
 */
export function splice(page: Uint8Array, at: number, removed: number, entry: NewEntry | undefined): Uint8Array {
  const headerBytes = entryHeaderBytesOf(page);
  const bodies = bodiesAt(page);
  const from = bodyAt(page, at);
  const to = removed === 0 ? from : bodyAt(page, at + removed);
  const added = entry === undefined ? 0 : 1;
  const length = entry === undefined ? 0 : entry.body.length;
  const out = allocatePage(page.length + (added - removed) * headerBytes + length - (to - from));
  const entries = entryCountOf(page) + added - removed;
  out[0] = page[0] as number;
  out[1] = page[1] as number;
  putU16(out, 2, entries);
  const header = PAGE_HEADER_BYTES + at * headerBytes;
  const newBodies = PAGE_HEADER_BYTES + entries * headerBytes;
  out.set(page.subarray(PAGE_HEADER_BYTES, header), PAGE_HEADER_BYTES);
  out.set(page.subarray(header + removed * headerBytes, bodies), header + added * headerBytes);
  out.set(page.subarray(bodies, from), newBodies);
  out.set(page.subarray(to), newBodies + from - bodies + length);
  if (entry !== undefined) {
    const keyBytes = keyBytesOf(page);
    out.set(entry.key, header);
    putU16(out, header + keyBytes, from - bodies);
    if (heightOf(page) > 0) {
      putU32(out, header + keyBytes + 2, entry.child);
      putU32(out, header + keyBytes + 6, entry.subtreeCount);
    }
    out.set(entry.body, newBodies + from - bodies);
  }
  shiftBodies(out, at + added, entries, length - (to - from));
  return out;
}

/** Adds `by` to the body offsets of the entries in the range [from, to). */
function shiftBodies(page: Uint8Array, from: number, to: number, by: number): void {
  if (by === 0) return;
  shiftBodyOffsets(
    page,
    entryHeaderAt(page, from) + keyBytesOf(page),
    entryHeaderAt(page, to),
    entryHeaderBytesOf(page),
    by,
  );
}

/** Builds a page from entry headers and bodies that are already encoded. */
export function pageOfEntries(
  height: number,
  keyBytes: number,
  entries: number,
  headers: Uint8Array,
  bodies: Uint8Array,
): Uint8Array {
  const out = allocatePage(PAGE_HEADER_BYTES + headers.length + bodies.length);
  out[0] = height;
  out[1] = keyBytes;
  putU16(out, 2, entries);
  out.set(headers, PAGE_HEADER_BYTES);
  out.set(bodies, PAGE_HEADER_BYTES + headers.length);
  return out;
}

/** Returns a copy of the page without the given entries, whose indexes must be ascending. */
export function withoutEntries(page: Uint8Array, removed: readonly number[]): Uint8Array {
  const headerBytes = entryHeaderBytesOf(page);
  const entries = entryCountOf(page) - removed.length;
  let length = page.length - removed.length * headerBytes;
  for (const entry of removed) length -= bodyAt(page, entry + 1) - bodyAt(page, entry);
  const out = allocatePage(length);
  out[0] = page[0] as number;
  out[1] = page[1] as number;
  putU16(out, 2, entries);
  const bodies = bodiesAt(page);
  let header = PAGE_HEADER_BYTES;
  let body = PAGE_HEADER_BYTES + entries * headerBytes;
  const start = body;
  for (let at = 0, kept = 0; at <= removed.length; at += 1) {
    // Copy the entries up to the next removed one.
    const end = removed[at] ?? entryCountOf(page);
    const from = bodyAt(page, kept);
    const to = bodyAt(page, end);
    out.set(page.subarray(entryHeaderAt(page, kept), entryHeaderAt(page, end)), header);
    out.set(page.subarray(from, to), body);
    const first = (header - PAGE_HEADER_BYTES) / headerBytes;
    shiftBodies(out, first, first + end - kept, body - start - (from - bodies));
    header += (end - kept) * headerBytes;
    body += to - from;
    kept = end + 1;
  }
  return out;
}

/** Returns a new page with the entries from `first` up to, but excluding, `end`. */
export function slicePage(page: Uint8Array, first: number, end: number): Uint8Array {
  const from = bodyAt(page, first);
  const to = bodyAt(page, end);
  const headersLength = (end - first) * entryHeaderBytesOf(page);
  const out = allocatePage(PAGE_HEADER_BYTES + headersLength + to - from);
  out[0] = page[0] as number;
  out[1] = page[1] as number;
  putU16(out, 2, end - first);
  out.set(page.subarray(entryHeaderAt(page, first), entryHeaderAt(page, end)), PAGE_HEADER_BYTES);
  out.set(page.subarray(from, to), PAGE_HEADER_BYTES + headersLength);
  shiftBodies(out, 0, end - first, bodiesAt(page) - from);
  return out;
}

/** Returns a new page with the entries of both pages. */
export function joinPages(left: Uint8Array, right: Uint8Array): Uint8Array {
  const first = entryCountOf(left);
  const entries = first + entryCountOf(right);
  const out = allocatePage(left.length + right.length - PAGE_HEADER_BYTES);
  out[0] = left[0] as number;
  out[1] = left[1] as number;
  putU16(out, 2, entries);
  const middle = entryHeaderAt(left, first);
  out.set(left.subarray(PAGE_HEADER_BYTES, middle), PAGE_HEADER_BYTES);
  out.set(right.subarray(PAGE_HEADER_BYTES, bodiesAt(right)), middle);
  const bodies = bodiesAt(out);
  out.set(left.subarray(middle), bodies);
  out.set(right.subarray(bodiesAt(right)), bodies + left.length - middle);
  shiftBodies(out, first, entries, left.length - middle);
  return out;
}
