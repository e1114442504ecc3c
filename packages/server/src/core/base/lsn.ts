import { type Index, index } from "./ids.ts";

export const LSNS_PER_ENTRY = 8192;

/**
 * The log sequence number (LSN) of a command: the index of its Raft entry × LSNS_PER_ENTRY + its position in that entry.
 *
 * From the index 2^40 on, which a busy shard reaches within years, a double cannot hold that number. The LSN is then a
 * string of DIGITS decimal digits. Unlike a bigint, both forms pass through JSON. `===`, `<` and `>` are exact for any
 * two LSNs, because all strings have the same length and are above all numbers. The compiler rejects arithmetic.
 */
export type Lsn = number | string;

const DIGITS = 19;
const FIRST_STRING_INDEX = 2 ** 53 / LSNS_PER_ENTRY;
const PER_ENTRY = BigInt(LSNS_PER_ENTRY);

/** A bound above all LSNs. It is never stored. */
export const LSN_END: Lsn = Number.POSITIVE_INFINITY;

export const lsnAt = (entryIndex: number, position = 0): Lsn =>
  entryIndex < FIRST_STRING_INDEX
    ? entryIndex * LSNS_PER_ENTRY + position
    : String(BigInt(entryIndex) * PER_ENTRY + BigInt(position)).padStart(DIGITS, "0");

export const entryIndexOf = (lsn: Lsn): Index =>
  index(typeof lsn === "number" ? Math.floor(lsn / LSNS_PER_ENTRY) : Number(BigInt(lsn) / PER_ENTRY));

export const positionInEntry = (lsn: Lsn): number =>
  typeof lsn === "number" ? lsn % LSNS_PER_ENTRY : Number(BigInt(lsn) % PER_ENTRY);

export const compareLsns = (one: Lsn, other: Lsn): number => Number(one > other) - Number(one < other);

export const minLsn = (one: Lsn, other: Lsn): Lsn => (other < one ? other : one);

/** Parses decimal digits, with or without leading zeros. */
export const parseLsn = (text: string): Lsn | undefined =>
  text.length <= DIGITS && /^\d+$/.test(text) ? lsnAt(entryIndexOf(text), positionInEntry(text)) : undefined;

/** Checks a value from JSON. Each LSN has only one valid form. */
export const isLsn = (value: unknown): value is Lsn =>
  (typeof value === "number" || typeof value === "string") && parseLsn(String(value)) === value;
