import { overflowBytesAt, overflowCountAt, overflowPageAt } from "./entry-body.ts";
import { nameAt, type OverflowPages, valueAt } from "./overflow.ts";
import { childAt, entriesOf, keyBytesOf, slotAt } from "./page.ts";

/* Access to single pages, for programs that walk a stored tree themselves because they load its pages in bulk. */

export interface Element {
  readonly key: Uint8Array;
  readonly name: Uint8Array;
  readonly value: Uint8Array;
}

export const entryCountOf = (page: Uint8Array): number => entriesOf(page);

/** The page numbers of an inner page's children, in the tree's order. */
export const childrenOf = (page: Uint8Array): number[] =>
  Array.from({ length: entriesOf(page) }, (_, entry) => childAt(page, entry));

/** The overflow pages of an entry, and their total size. Undefined if it has none. */
export function overflowOf(page: Uint8Array, entry: number): { pages: number[]; bytes: number } | undefined {
  const first = overflowPageAt(page, entry);
  if (first === 0) return undefined;
  const pages = Array.from({ length: overflowCountAt(page, entry) }, (_, at) => first + at);
  return { pages, bytes: overflowBytesAt(page, entry) };
}

/** An entry of a leaf. `overflow` must have its overflow pages. */
export function elementAt(leaf: Uint8Array, entry: number, overflow: OverflowPages): Element {
  const slot = slotAt(leaf, entry);
  const key = leaf.subarray(slot, slot + keyBytesOf(leaf));
  return { key, name: nameAt(leaf, entry, overflow), value: valueAt(leaf, entry, overflow) };
}
