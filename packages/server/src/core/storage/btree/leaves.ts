/**
 * Access to single pages, for tools such as `sherd export`, which load a tree's pages in bulk and walk it themselves.
 */

import { latin1 } from "../../base/index.ts";
import {
  INLINE_NAME_BYTES_MAX,
  inlineName,
  inlineNameBytes,
  overflowBytesAt,
  overflowCountAt,
  overflowPageAt,
} from "./entry-body.ts";
import { nameAt, type OverflowPages, valueAt } from "./overflow.ts";
import { bodyAt, childAt, entryCountOf, entryHeaderAt, keyBytesOf } from "./page.ts";

export interface Element {
  readonly key: Uint8Array;
  readonly name: Uint8Array;
  readonly value: Uint8Array;
}

interface EntryPosition {
  readonly leaf: Uint8Array;
  readonly at: number;
}

/** The page numbers of an inner page's children, in the tree's order. */
export const childrenOf = (page: Uint8Array): number[] =>
  Array.from({ length: entryCountOf(page) }, (_, entry) => childAt(page, entry));

/** The overflow pages of an entry, and their total size. Undefined if it has none. */
export function overflowOf(page: Uint8Array, entry: number): { pages: number[]; bytes: number } | undefined {
  const first = overflowPageAt(page, entry);
  if (first === 0) return undefined;
  const pages = Array.from({ length: overflowCountAt(page, entry) }, (_, at) => first + at);
  return { pages, bytes: overflowBytesAt(page, entry) };
}

/** Returns the element at an entry of a leaf. If it has overflow pages, `overflow` must be able to return them. */
export function elementAt(leaf: Uint8Array, entry: number, overflow: OverflowPages): Element {
  const header = entryHeaderAt(leaf, entry);
  const key = leaf.subarray(header, header + keyBytesOf(leaf));
  return { key, name: nameAt(leaf, entry, overflow), value: valueAt(leaf, entry, overflow) };
}

/** The offsets of an element in its leaf. The name ends where the value begins. */
export interface InlineElement {
  readonly keyAt: number;
  readonly nameAt: number;
  readonly valueAt: number;
  readonly end: number;
}

/** Locates all elements of a leaf. Returns undefined if one of them has overflow pages. */
export function inlineElementsOf(leaf: Uint8Array): InlineElement[] | undefined {
  const elements: InlineElement[] = [];
  for (let entry = 0, count = entryCountOf(leaf); entry < count; entry += 1) {
    const body = bodyAt(leaf, entry);
    const nameBytes = inlineNameBytes(leaf, body);
    if (nameBytes < 0) return undefined;
    const end = bodyAt(leaf, entry + 1);
    elements.push({ keyAt: entryHeaderAt(leaf, entry), nameAt: body + 2, valueAt: body + 2 + nameBytes, end });
  }
  return elements;
}

/**
 * Returns an entry's key and the start of its name, with one character for each byte. Entries with different prefixes
 * are in the order of these strings.
 */
export function sortPrefixAt(page: Uint8Array, entry: number): string {
  const header = entryHeaderAt(page, entry);
  const name = inlineName(page, bodyAt(page, entry)).subarray(0, INLINE_NAME_BYTES_MAX);
  return latin1(page.subarray(header, header + keyBytesOf(page))) + latin1(name);
}

/**
 * True if entries in two versions of a tree have the same bytes and the same overflow pages, and thus hold the same
 * element. `written` must have the pages that were written between the versions. An overflow page never changes, but its
 * number can be reused.
 */
export function isSameEntry(
  { leaf, at: entry }: EntryPosition,
  { leaf: otherLeaf, at: otherEntry }: EntryPosition,
  written: ReadonlySet<number>,
): boolean {
  const overflow = overflowPageAt(leaf, entry);
  if (overflow !== 0 && written.has(overflow)) return false;
  const matches = (at: number, otherAt: number, length: number): boolean => {
    for (let i = 0; i < length; i += 1) if (leaf[at + i] !== otherLeaf[otherAt + i]) return false;
    return true;
  };
  const body = bodyAt(leaf, entry);
  const otherBody = bodyAt(otherLeaf, otherEntry);
  const length = bodyAt(leaf, entry + 1) - body;
  return (
    length === bodyAt(otherLeaf, otherEntry + 1) - otherBody &&
    matches(entryHeaderAt(leaf, entry), entryHeaderAt(otherLeaf, otherEntry), keyBytesOf(leaf)) &&
    matches(body, otherBody, length)
  );
}
