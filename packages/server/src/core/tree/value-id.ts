import { HAS_EXCLUSIVE_ID, HAS_PAGES, idOf, rootNumber, rootsOf } from "./tree-value.ts";

/**
 * A page is named by its slot, its value's id and its number. Level 2 could give the same id to several values, so at level 3 an id
 * is trusted only as far as this file says. An id without the flag HAS_EXCLUSIVE_ID is called a legacy id.
 *
 * Values that share an id and are still intact have different page numbers. In particular at most one of them has the root of its
 * first tree in a page, because that root always has number 1. That value keeps the id and continues with page numbers that the others
 * cannot have. Every other value with a legacy id moves its few pages to a new id before it writes a page.
 */

/** A value that keeps its legacy id numbers its new pages from here on. Level 2 counted up from 16. */
export const FIRST_EXCLUSIVE_PAGE: number = 2 ** 28;

export const hasLegacyId = (payload: Uint8Array): boolean =>
  ((payload[0] as number) & (HAS_PAGES | HAS_EXCLUSIVE_ID)) === HAS_PAGES;

/** Changes the head row in place. The row must have an id. */
export function markIdExclusive(payload: Uint8Array): void {
  payload[0] = (payload[0] as number) | HAS_EXCLUSIVE_ID;
}

/** Whether the root of the tree is stored in a page and not in the head row. */
export const hasRootPage = (payload: Uint8Array, tree: number): boolean =>
  rootsOf(payload).some(({ page, leaf }) => page === rootNumber(tree) && leaf === undefined);

/** The id if, together with the slot, it identifies this value; otherwise 0. */
export const identifyingIdOf = (payload: Uint8Array): number =>
  !hasLegacyId(payload) || hasRootPage(payload, 0) ? idOf(payload) : 0;
