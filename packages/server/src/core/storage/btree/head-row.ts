import { ByteReader, ByteWriter, u32At, u64At } from "../../base/index.ts";
import { entriesOf } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";
import { pagesBelow, type UnlinkedPage } from "./unlinked-pages.ts";

/**
 * The layout of a collection's head row (docs/formats/values.md):
 *
 *   u8 flags | [if it has pages: u64 id | u32 next page number] | [if elements have TTLs: u64 earliest expiry] |
 *   u8 number of trees | trees | type-specific data
 *   tree   u16 length of the root leaf | the root leaf     or, if the root is a page:     u16 0 | u32 element count
 *
 * The root of tree n is page n + 1. Trailing empty trees are omitted.
 */
export const HAS_PAGES = 1;

export const HAS_OVERFLOW_PAGES = 2;

export const HAS_EXPIRIES = 4;

/**
 * No other collection in the slot has pages under this id. `BufferedCollection.save` does not write this flag: see
 * `value-id.ts`.
 */
export const HAS_UNSHARED_ID = 8;

/**
 * The collection has stored the marker page CLAIM_PAGE (see `value-id.ts`). `BufferedCollection.save` does not write this flag
 * either.
 */
export const HAS_CLAIM_PAGE = 16;

export const CLAIM_PAGE = 0;

/** The combined size of the id and the next page number. */
export const ID_BYTES = 12;

/** The first page number after those reserved for roots. */
export const FIRST_PAGE = 16;

export const rootNumber = (tree: number): number => tree + 1;

/** The result of saving a collection: its head row and the changes to its pages. */
export interface EncodedChanges {
  /** The head row. Valid until the next collection is saved. */
  readonly payload: Uint8Array;
  /** The collection's id, or 0 if it has no pages. */
  readonly id: number;
  /** New and rewritten pages. Null marks a deleted page. */
  readonly pages: ReadonlyMap<number, Uint8Array | null>;
  /** In-place edits of pages that are not in `pages`. */
  readonly edits: readonly PageEdit[];
  readonly unlinked: readonly UnlinkedPage[];
}

/** Returns the collection id in a head row, or 0 if the collection has no pages. */
export const idOf = (payload: Uint8Array): number =>
  ((payload[0] as number) & HAS_PAGES) === 0 ? 0 : u64At(payload, 1);

/** Returns the earliest element expiry in a head row, or 0 if no element has a TTL. */
export function nextExpiryOf(payload: Uint8Array): number {
  const flags = payload[0] as number;
  if ((flags & HAS_EXPIRIES) === 0) return 0;
  return u64At(payload, (flags & HAS_PAGES) === 0 ? 1 : 1 + ID_BYTES);
}

/** Returns a copy of the head row with another collection id. */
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
  if ((flags & HAS_PAGES) !== 0) input.take(ID_BYTES);
  if ((flags & HAS_EXPIRIES) !== 0) input.u64();
  const roots: Root[] = [];
  for (let i = 0, trees = input.u8(); i < trees; i += 1) {
    const length = input.u16();
    const leaf = length === 0 ? undefined : input.take(length);
    roots.push({ page: rootNumber(i), leaf, elementCount: leaf === undefined ? input.u32() : entriesOf(leaf) });
  }
  return roots;
}

/** Returns a copy of the head row in which the next page number is at least `next`. The row must have an id. */
export function withNextPage(payload: Uint8Array, next: number): Uint8Array {
  const copy = payload.slice();
  new DataView(copy.buffer).setUint32(9, Math.max(next, u32At(payload, 9)), true);
  return copy;
}

export const hasClaimPage = (payload: Uint8Array): boolean => ((payload[0] as number) & HAS_CLAIM_PAGE) !== 0;

/** Returns the pages that a head row references directly. All other pages of the collection are reachable from them. */
export function topPagesOf(payload: Uint8Array): UnlinkedPage[] {
  const flags = payload[0] as number;
  if ((flags & HAS_PAGES) === 0) return [];
  // Garbage collection deletes the first page of this list last, so the id stays claimed until all other pages are
  // gone.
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
