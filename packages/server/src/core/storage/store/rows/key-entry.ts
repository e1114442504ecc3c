/**
 * An entry of a `KeyTable` has two words: the key's hash code, and a value. There are two kinds of entries:
 * - If the key's row is in memory, the value is the row's address, which is positive. A lookup compares its key with
 *   the key in that row.
 * - If the row is only in the engine, the entry is *cold*. Its value is negative, and has two flags and a reference to
 *   a record (`cold-records.ts`).
 *
 * A cold entry does not store its key. It identifies the key by 134 bits of two independently seeded hashes: 8 in its
 * partition (`KeyHash.partitionOf`), 30 in its hash code, and 96 of the fingerprint in its record.
 */

/** A flag of a cold entry: the row in the engine has an expiry. */
export const HAS_EXPIRY = 1;
/**
 * A flag of a cold entry: the key was deleted. The entry keeps `KeyIndexLoader` from adding the key again from its
 * older engine snapshot.
 */
export const REMOVED = 2;
export const COLD_FLAGS: number = HAS_EXPIRY | REMOVED;

/**
 * The reference bit of the CLOCK algorithm: the row was accessed since the `Evictor` last visited it. This flag is in
 * the entry's first word, in a bit that no hash code uses.
 */
export const USED = 2;
