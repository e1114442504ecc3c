/**
 * The value of a `KeyTable` entry. If the key's row is in memory, the value is the row's address. Otherwise the entry
 * is cold: its value is negative, and has a 29-bit fingerprint of the key and two flags in the low bits.
 */

/** A flag of a cold entry: the row in the engine has an expiry. */
export const HAS_EXPIRY = 1;
/**
 * A flag of a cold entry: the key was deleted, although a running scan of an older engine snapshot may still find it.
 */
export const REMOVED = 2;
export const COLD_FLAGS: number = HAS_EXPIRY | REMOVED;

/** A flag in the tag: the row was accessed since the `Evictor` last visited it. */
export const USED = 2;
