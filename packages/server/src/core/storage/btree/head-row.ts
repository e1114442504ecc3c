/**
 * The layout of a head row, which is the row under a collection's Redis key (docs/formats/values.md):
 *
 *   u8 flags
 *   u64 value id | u32 number of the next new page     only with HAS_VALUE_ID
 *   u64 earliest expiry time of a hash field           only with HAS_EXPIRIES
 *   u8 number of trees                                 empty trees at the end are omitted
 *   the root of each tree
 *   type-specific data, such as a stream's last ID
 *
 * A tree's root has one of two forms:
 *
 *   u16 length | a leaf            the tree consists of this one leaf
 *   u16 0 | u32 element count      the root is a separate page, whose number is `rootNumber(tree)`
 *
 * The value id identifies the collection's pages in the store. In these functions, `payload` is the payload of a head
 * row.
 */

import { ByteReader, ByteWriter, u32At, u64At } from "../../base/index.ts";
import { entryCountOf } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";
import { pagesBelow, type UnlinkedPage } from "./unlinked-pages.ts";

/** The flags in the first byte. A collection gets its value id with its first page, and then keeps the id. */
export const HAS_VALUE_ID = 1;
export const HAS_OVERFLOW_PAGES = 2;
export const HAS_EXPIRIES = 4;
/**
 * No other collection in the slot has pages under this value id. Only `markIdUnshared` sets this flag and the next one
 * for a collection (`value-id.ts`).
 */
export const HAS_UNSHARED_ID = 8;
/** The collection has stored the page CLAIM_PAGE to reserve its value id. */
export const HAS_CLAIM_PAGE = 16;
/** The page numbers have wrapped around, so the next one may be in use (`page-numbers.ts`). */
export const HAS_WRAPPED = 32;

export const CLAIM_PAGE = 0;

/** The combined size of the value id and the number of the next page. */
export const ID_AND_NEXT_PAGE_BYTES = 12;

/** Lower page numbers are reserved for CLAIM_PAGE and the roots. */
export const FIRST_PAGE = 16;

/** Returns the page number of a tree's root. Trees are numbered from 0. */
export const rootNumber = (tree: number): number => tree + 1;

/** What a command must store to make its changes to a collection or a large string take effect. */
export interface EncodedChanges {
  /** The new head row. It is valid only until the next call of `encodeChanges`. */
  readonly payload: Uint8Array;
  /** The value id, or 0 if the collection has never had pages. */
  readonly id: number;
  /** New and rewritten pages. Null marks a deleted page. */
  readonly pages: ReadonlyMap<number, Uint8Array | null>;
  /** In-place edits of pages that are not in `pages`. */
  readonly edits: readonly PageEdit[];
  /** The roots of removed subtrees, for garbage collection. */
  readonly unlinked: readonly UnlinkedPage[];
}

/** Returns the value id in a head row, or 0 if the collection has never had pages. */
export const idOf = (payload: Uint8Array): number =>
  ((payload[0] as number) & HAS_VALUE_ID) === 0 ? 0 : u64At(payload, 1);

/** Returns the earliest expiry time of a hash's fields, or 0 if no field has a TTL. */
export function nextExpiryOf(payload: Uint8Array): number {
  const flags = payload[0] as number;
  if ((flags & HAS_EXPIRIES) === 0) return 0;
  return u64At(payload, (flags & HAS_VALUE_ID) === 0 ? 1 : 1 + ID_AND_NEXT_PAGE_BYTES);
}

/** Returns a copy of the head row with another value id. */
export function withId(payload: Uint8Array, id: number): Uint8Array {
  const copy = payload.slice();
  const out = new ByteWriter(8);
  out.u64(id);
  copy.set(out.view(), 1);
  return copy;
}

/** The root of one of a collection's trees. */
export interface Root {
  readonly page: number;
  /** The root itself, if it is stored inline in the head row. */
  readonly leaf: Uint8Array | undefined;
  readonly elementCount: number;
}

export function rootsOf(payload: Uint8Array): Root[] {
  const input = new ByteReader(payload);
  const flags = input.u8();
  if ((flags & HAS_VALUE_ID) !== 0) input.take(ID_AND_NEXT_PAGE_BYTES);
  if ((flags & HAS_EXPIRIES) !== 0) input.u64();
  const roots: Root[] = [];
  for (let i = 0, trees = input.u8(); i < trees; i += 1) {
    const length = input.u16();
    const leaf = length === 0 ? undefined : input.take(length);
    roots.push({ page: rootNumber(i), leaf, elementCount: leaf === undefined ? input.u32() : entryCountOf(leaf) });
  }
  return roots;
}

/** Returns the number of a collection's next new page. The row must have an id. */
export const nextPageOf = (payload: Uint8Array): number => u32At(payload, 9);

/** Returns a copy of the head row in which the next page number is at least `next`. The row must have an id. */
export function withNextPage(payload: Uint8Array, next: number): Uint8Array {
  const copy = payload.slice();
  new DataView(copy.buffer).setUint32(9, Math.max(next, nextPageOf(payload)), true);
  return copy;
}

export const hasWrapped = (payload: Uint8Array): boolean => ((payload[0] as number) & HAS_WRAPPED) !== 0;

export const hasClaimPage = (payload: Uint8Array): boolean => ((payload[0] as number) & HAS_CLAIM_PAGE) !== 0;

/** Returns the pages that a head row refers to directly. All other pages of the value can be reached from these. */
export function topPagesOf(payload: Uint8Array): UnlinkedPage[] {
  const flags = payload[0] as number;
  if ((flags & HAS_VALUE_ID) === 0) return [];
  // The claim page comes first, because the garbage collector deletes the pages from last to first. The value id thus
  // stays reserved until all other pages are gone.
  const pages: UnlinkedPage[] = hasClaimPage(payload)
    ? [{ page: CLAIM_PAGE, mayHaveLinks: false, hasOverflowPages: false }]
    : [];
  for (const { page, leaf } of rootsOf(payload)) {
    if (leaf === undefined)
      pages.push({ page, mayHaveLinks: true, hasOverflowPages: (flags & HAS_OVERFLOW_PAGES) !== 0 });
    else pages.push(...pagesBelow(leaf, false));
  }
  return pages;
}
