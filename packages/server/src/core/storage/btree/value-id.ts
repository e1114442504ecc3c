import { HAS_CLAIM_PAGE, HAS_PAGES, HAS_UNSHARED_ID, idOf } from "./head-row.ts";
import { elementCountOf, heightOf, keyBytesOf } from "./page.ts";

/*
 * A page is named by its slot, its value's id and its number. Level 2 could give the same id to several values, so
 * level 3 does not trust an id without the flag HAS_UNSHARED_ID. Such an id is called a legacy id.
 *
 * Values that share an id and are still intact have different page numbers. Before one of them writes a page at level
 * 3, it claims the id by storing CLAIM_PAGE, and continues with page numbers that the others cannot have. If the id is
 * claimed already, or another value has one of the root pages, whose numbers are fixed, it moves to a new id instead
 * (`commands/collections/unshared-id.ts`).
 */

/** A value that claims its legacy id numbers its new pages from here on. Level 2 counted up from 16. */
export const FIRST_UNSHARED_PAGE: number = 2 ** 28;

/**
 * The coordinator numbers the values that it creates from here on. Each shard counts its own values up from 1, and
 * ignores these ids when it does.
 */
export const FIRST_COORDINATOR_VALUE_ID: number = 2 ** 47;

export const hasLegacyId = (payload: Uint8Array): boolean =>
  ((payload[0] as number) & (HAS_PAGES | HAS_UNSHARED_ID)) === HAS_PAGES;

/** The value's id, or 0 if it has none or only a legacy id. */
export const unsharedIdOf = (payload: Uint8Array): number => (hasLegacyId(payload) ? 0 : idOf(payload));

/** Changes the head row in place. The row must have an id. */
export function markIdUnshared(payload: Uint8Array, withClaimPage: boolean): void {
  payload[0] = (payload[0] as number) | HAS_UNSHARED_ID | (withClaimPage ? HAS_CLAIM_PAGE : 0);
}

/**
 * Whether the page can be the root of a tree with this many elements. A root that another value has overwritten rarely
 * can.
 */
export const isRootOf = (page: Uint8Array, keyBytes: number, count: number): boolean =>
  heightOf(page) > 0 && keyBytesOf(page) === keyBytes && elementCountOf(page) === count;
