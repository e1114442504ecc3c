/**
 * A page is identified by its slot, the value id of its collection, and its page number. This file deals with a bug of
 * format level 2, which could give the same value id to several collections. Format level 3 therefore does not trust an
 * id without the flag HAS_UNSHARED_ID, and calls it a legacy id.
 *
 * Collections that share an id overwrite each other's pages if their page numbers collide. Any that are still intact
 * therefore use different page numbers. When such a collection is first changed at level 3, it does one of two things
 * (`commands/families/collections/unshared-id.ts`):
 * - It claims the id by storing CLAIM_PAGE, and from then on uses page numbers that the other collections cannot have.
 * - It moves to a new id. This is necessary if the id is already claimed, or if another collection has one of the root
 *   pages, whose numbers are fixed.
 */

import { HAS_CLAIM_PAGE, HAS_UNSHARED_ID, HAS_VALUE_ID, idOf } from "./head-row.ts";
import { elementCountOf, heightOf, keyBytesOf } from "./page.ts";

/** A collection that claims its legacy id numbers its new pages from here on. Format level 2 counted up from 16. */
export const FIRST_UNSHARED_PAGE: number = 2 ** 28;

/**
 * The coordinator, which runs cross-shard commands, allocates value ids from here on. Each shard allocates its own ids
 * from 1 on, and ignores the coordinator's ids when it does so.
 */
export const FIRST_COORDINATOR_VALUE_ID: number = 2 ** 47;

export const hasLegacyId = (payload: Uint8Array): boolean =>
  ((payload[0] as number) & (HAS_VALUE_ID | HAS_UNSHARED_ID)) === HAS_VALUE_ID;

/** Returns the value id in a head row, or 0 if the row has no id or a legacy id. */
export const unsharedIdOf = (payload: Uint8Array): number => (hasLegacyId(payload) ? 0 : idOf(payload));

/** Sets HAS_UNSHARED_ID in a head row, in place. The row must have a value id. */
export function markIdUnshared(payload: Uint8Array, withClaimPage: boolean): void {
  payload[0] = (payload[0] as number) | HAS_UNSHARED_ID | (withClaimPage ? HAS_CLAIM_PAGE : 0);
}

/**
 * True if the page can be the root of a tree with `count` elements. A root that another collection has overwritten
 * rarely passes this test.
 */
export const isRootOf = (page: Uint8Array, keyBytes: number, count: number): boolean =>
  heightOf(page) > 0 && keyBytesOf(page) === keyBytes && elementCountOf(page) === count;
