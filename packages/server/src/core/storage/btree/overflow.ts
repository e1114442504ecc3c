/** Reads an entry's name and value, which may continue in overflow pages. `entry-body.ts` describes the layout. */

import { EMPTY_BYTES } from "../../base/index.ts";
import {
  compareInlineName,
  inlineName,
  inlineNameBytes,
  inlineValue,
  nameLengthAt,
  overflowBytesAt,
  overflowPageAt,
  overflowPageBytesAt,
  valueLengthAt,
} from "./entry-body.ts";
import { bodyAt, entryHeaderAt, heightOf, keyBytesOf } from "./page.ts";

/** Reads overflow pages by number. */
export interface OverflowPages {
  /** True if the page is in memory. Otherwise the page is queued for fetching. */
  has(number: number): boolean;
  /** Returns the page. Aborts the command if the page is not in memory. */
  read(number: number): Uint8Array;
  /** Charges the command for copying bytes. Aborts the command if that exceeds its limits. */
  chargeCopy(bytes: number): void;
}

/** Returns the complete name, reading overflow pages if necessary. */
export function nameAt(page: Uint8Array, entry: number, pages: OverflowPages): Uint8Array {
  const body = bodyAt(page, entry);
  const inline = inlineName(page, body);
  const length = nameLengthAt(page, body);
  return inline.length === length ? inline : readOverflow(inline, page, entry, pages, 0, length - inline.length);
}

/** Compares an entry's name with `name`, and reads overflow pages only if the inline part does not decide. */
export function compareNameAt(page: Uint8Array, entry: number, name: Uint8Array, pages: OverflowPages): number {
  const order = compareInlineName(page, bodyAt(page, entry), name);
  if (order !== undefined) return order;
  const whole = nameAt(page, entry, pages);
  const common = Math.min(whole.length, name.length);
  for (let i = 0; i < common; i += 1) {
    const difference = (whole[i] as number) - (name[i] as number);
    if (difference !== 0) return difference;
  }
  return whole.length - name.length;
}

/** True if the entry has this name. The comparison starts at the last byte, because names often share a prefix. */
export function hasNameAt(page: Uint8Array, entry: number, name: Uint8Array, pages: OverflowPages): boolean {
  const body = bodyAt(page, entry);
  const length = inlineNameBytes(page, body);
  if (length < 0) return compareNameAt(page, entry, name, pages) === 0;
  if (length !== name.length) return false;
  for (let i = length - 1; i >= 0; i -= 1) if (page[body + 2 + i] !== name[i]) return false;
  return true;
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
  return length === 0 ? EMPTY_BYTES : readOverflow(EMPTY_BYTES, page, entry, pages, end - length, end);
}

/** Returns `prefix`, followed by the bytes `[from, to)` of the entry's overflow pages. */
function readOverflow(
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
    // Queue all missing pages first, because `read` aborts the command at the first missing one.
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
 * Returns the separator for a split of the page before `entry`. In a leaf, this is the shortest key and name that are
 * greater than the previous entry and not greater than `entry` (suffix truncation). In an inner page, it is the key and
 * name of `entry`.
 */
export function separatorAt(
  page: Uint8Array,
  entry: number,
  pages: OverflowPages,
): { key: Uint8Array; name: Uint8Array } {
  const keyBytes = keyBytesOf(page);
  const previousHeader = entryHeaderAt(page, entry - 1);
  const header = entryHeaderAt(page, entry);
  const key = page.slice(header, header + keyBytes);
  let isSameKey = true;
  for (let i = 0; i < keyBytes && isSameKey; i += 1) isSameKey = page[previousHeader + i] === key[i];
  if (heightOf(page) === 0 && !isSameKey) return { key, name: EMPTY_BYTES };
  const name = nameAt(page, entry, pages);
  if (heightOf(page) > 0 || name.length === 0) return { key, name };
  const previousName = nameAt(page, entry - 1, pages);
  let length = 0;
  while (length < previousName.length && previousName[length] === name[length]) length += 1;
  return { key, name: name.subarray(0, length + 1) };
}
