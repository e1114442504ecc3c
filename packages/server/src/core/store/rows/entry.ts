/**
 * What stands under a tag in a `KeyTable`: the place of the key's row in memory; or, as a negative number, 29 further bits of
 * the key's hash, and two marks in its low bits.
 */

/** Of an entry without a row in memory: the row in the engine has an end. */
export const HAS_EXPIRY = 1;
/** The key was deleted, whatever a scan that began before may still say of it. */
export const REMOVED = 2;
export const COLD_FLAGS: number = HAS_EXPIRY | REMOVED;

/** In the tag itself: the entry was used since `Tidying` last passed it. */
export const USED = 2;
