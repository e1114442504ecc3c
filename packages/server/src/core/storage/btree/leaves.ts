/**
 * Access to single pages, for tools such as `sherd export`, which load a tree's pages in bulk and walk it themselves.
 */

import { overflowBytesAt, overflowCountAt, overflowPageAt } from "./entry-body.ts";
import { nameAt, type OverflowPages, valueAt } from "./overflow.ts";
import { childAt, entryCountOf, entryHeaderAt, keyBytesOf } from "./page.ts";

export interface Element {
  readonly key: Uint8Array;
  readonly name: Uint8Array;
  readonly value: Uint8Array;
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
