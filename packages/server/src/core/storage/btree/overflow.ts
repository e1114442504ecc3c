import { EMPTY_BYTES } from "../../base/index.ts";
import {
  inlineName,
  inlineValue,
  nameLengthAt,
  overflowBytesAt,
  overflowPageAt,
  overflowPageBytesAt,
  valueLengthAt,
} from "./entry-body.ts";
import { bodyAt, heightOf, keyBytesOf, slotAt } from "./page.ts";

/*
 * Reads of an entry's suffix and value, which may continue in overflow pages. Those hold the rest of the suffix, followed
 * by the value.
 */

/** Reads overflow pages by number. */
export interface OverflowPages {
  /** True if the page is in memory. Otherwise the page is queued for fetching. */
  has(number: number): boolean;
  /** Throws `CommandAborted`, which aborts the command, if the page is not in memory. */
  read(number: number): Uint8Array;
  /** Charges the command for copying. Throws `CommandAborted` if that exceeds its limits. */
  chargeCopy(bytes: number): void;
}

/** Returns the complete suffix, reading overflow pages if necessary. */
export function nameAt(page: Uint8Array, entry: number, pages: OverflowPages): Uint8Array {
  const body = bodyAt(page, entry);
  const here = inlineName(page, body);
  const length = nameLengthAt(page, body);
  return here.length === length ? here : joined(here, page, entry, pages, 0, length - here.length);
}

export function valueAt(page: Uint8Array, entry: number, pages: OverflowPages): Uint8Array {
  const first = overflowPageAt(page, entry);
  if (first === 0) return inlineValue(page, entry);
  const length = valueLengthAt(page, entry);
  if (overflowPageBytesAt(page, entry) === 0) {
    const bytes = pages.read(first);
    return bytes.subarray(bytes.length - length);
  }
  const end = overflowBytesAt(page, entry);
  return length === 0 ? EMPTY_BYTES : joined(EMPTY_BYTES, page, entry, pages, end - length, end);
}

/** Returns `prefix`, followed by the bytes `[from, to)` of the entry's overflow pages. */
function joined(
  prefix: Uint8Array,
  page: Uint8Array,
  entry: number,
  pages: OverflowPages,
  from: number,
  to: number,
): Uint8Array {
  const first = overflowPageAt(page, entry);
  const pageBytes = overflowPageBytesAt(page, entry);
  const parts: Uint8Array[] = [];
  if (pageBytes === 0) parts.push(pages.read(first).subarray(from, to));
  else {
    const start = Math.floor(from / pageBytes);
    // All missing pages are queued before the first of them aborts the command.
    for (let at = start; at * pageBytes < to; at += 1) pages.has(first + at);
    for (let at = start; at * pageBytes < to; at += 1)
      parts.push(pages.read(first + at).subarray(Math.max(0, from - at * pageBytes), to - at * pageBytes));
    pages.chargeCopy(to - from);
  }
  const bytes = new Uint8Array(prefix.length + to - from);
  bytes.set(prefix);
  let length = prefix.length;
  for (const part of parts) {
    bytes.set(part, length);
    length += part.length;
  }
  return bytes;
}

/**
 * Returns the shortest separator that is greater than the previous entry and not greater than this one (suffix
 * truncation).
 */
export function separatorAt(
  page: Uint8Array,
  entry: number,
  pages: OverflowPages,
): { key: Uint8Array; name: Uint8Array } {
  const keyBytes = keyBytesOf(page);
  const before = slotAt(page, entry - 1);
  const slot = slotAt(page, entry);
  const key = page.slice(slot, slot + keyBytes);
  let isSame = true;
  for (let i = 0; i < keyBytes && isSame; i += 1) isSame = page[before + i] === key[i];
  if (heightOf(page) === 0 && !isSame) return { key, name: EMPTY_BYTES };
  const name = nameAt(page, entry, pages);
  if (heightOf(page) > 0 || name.length === 0) return { key, name };
  const other = nameAt(page, entry - 1, pages);
  let length = 0;
  while (length < other.length && other[length] === name[length]) length += 1;
  return { key, name: name.subarray(0, length + 1) };
}
