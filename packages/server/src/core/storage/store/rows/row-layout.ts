/**
 * The layout of a row in memory. Rows lie one after the other in a block, and are measured in 32-bit words:
 *
 *   word  content
 *   0     hash code of the key
 *   1     slot (14 bits), kind (8 bits), flags (6 bits), upper 4 bits of the key length
 *   2     payload length in bytes
 *   3     lower 11 bits of the key length, upper 21 bits of the expiry
 *   4     lower 32 bits of the expiry
 *   5     lower 32 bits of the version
 *   6     upper 21 bits of the version, payload capacity in words (11 bits; 0 if there is no spare capacity)
 *   7     number of the key index that the row belongs to (24 bits), `KeyHash.partitionBits` (8 bits)
 *   8...  the key, then the payload
 *
 * The payload is the key's value. A large payload is *external*: it has its own buffer, and the row holds only an index
 * into `Block.external`.
 *
 * After a row is written, only its flags change, unless `MemoryRows.editInPlace` edits its payload. In this folder,
 * `at` is the offset in words of a row within its block.
 */
import { latin1Part } from "../../../base/index.ts";
import { PARTITION_BITS, PARTITION_MASK } from "./key-hash.ts";

/** The memory of one arena block. */
export interface BlockMemory {
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  readonly buffer: ArrayBufferLike;
  readonly external: readonly (Uint8Array | undefined)[];
}

/** The size of a row's header. */
export const HEADER_WORDS = 8;
/** The offset of a block's first row. It is not 0, so that no row has the address 0. */
export const FIRST_WORD = 2;

/** The offset of each header word, named after its main field. */
export const Word = {
  hashCode: 0,
  flags: 1,
  length: 2,
  keyLength: 3,
  expiry: 4,
  version: 5,
  versionHigh: 6,
  keyIndex: 7,
} as const;

/** The flags of a row in memory. They are not stored in the engine. */
export const Flag: Readonly<
  Record<
    "replacedBeforeFreeze" | "replacedAfterFreeze" | "external" | "metadataOnly" | "expiryIndexed" | "shared",
    number
  >
> = {
  /** The row was replaced or moved while it was in the memtable, so no flush writes it. */
  replacedBeforeFreeze: 1 << 22,
  /** The row was replaced, moved or evicted after it was frozen or cached. A flush in flight still writes it. */
  replacedAfterFreeze: 1 << 23,
  /** The payload has its own buffer. */
  external: 1 << 24,
  /** The payload is only in the engine, but its length is known. */
  metadataOnly: 1 << 25,
  /** The key expiry index already has this row's expiry, or will have it after the flush in flight. */
  expiryIndexed: 1 << 26,
  /** A reply may reference the payload, so it must not be edited in place. */
  shared: 1 << 27,
};
const VERSION_BITS = 21;
const CAPACITY_WORDS_MAX = 2 ** 11 - 1;
export const CAPACITY_BYTES_MAX: number = CAPACITY_WORDS_MAX * 4;
/** A row with one of these flags is no longer in its key index. */
export const REPLACED: number = Flag.replacedBeforeFreeze | Flag.replacedAfterFreeze;

/** The kind of a tombstone. It hides the key's old row in the engine, so it stays at least until it is flushed. */
export const DELETED = 0;

export const slotIn = (flags: number): number => flags & 0x3fff;
export const kindIn = (flags: number): number => (flags >>> 14) & 0xff;

export const KEY_INDEX_NUMBER_MAX: number = 2 ** (32 - PARTITION_BITS) - 1;

export const keyIndexNumberAt = (words: Int32Array, at: number): number =>
  (words[at + Word.keyIndex] as number) >>> PARTITION_BITS;

/** Returns the same as `KeyHash.partitionOf`, without hashing the row's key again. */
export const partitionAt = (words: Int32Array, at: number): number =>
  slotIn(words[at + Word.flags] as number) ^ ((words[at + Word.keyIndex] as number) & PARTITION_MASK);

export const keyBytesAt = (words: Int32Array, at: number): number =>
  ((words[at + Word.keyLength] as number) & 0x7ff) | (((words[at + Word.flags] as number) >>> 28) << 11);

export const payloadAt = (words: Int32Array, at: number): number =>
  at + HEADER_WORDS + ((keyBytesAt(words, at) + 3) >> 2);

/** Returns the row's key as a latin1 string. */
export function keyAt({ words, bytes }: BlockMemory, at: number): string {
  const from = (at + HEADER_WORDS) * 4;
  return latin1Part(bytes, from, from + keyBytesAt(words, at));
}

/** Compares the row's key with a latin1 text. It creates no string. */
export function compareKeyAt({ words, bytes }: BlockMemory, at: number, text: string): number {
  const start = (at + HEADER_WORDS) * 4;
  const length = keyBytesAt(words, at);
  const shared = Math.min(length, text.length);
  for (let i = 0; i < shared; i += 1) {
    const difference = (bytes[start + i] as number) - text.charCodeAt(i);
    if (difference !== 0) return difference;
  }
  return length - text.length;
}

/**
 * Returns a view of the payload. Unless the row is `shared`, the view is valid only until the row changes or the
 * current event ends.
 */
export function payloadOf({ words, buffer, external }: BlockMemory, at: number): Uint8Array {
  const from = payloadAt(words, at);
  if (((words[at + Word.flags] as number) & Flag.external) !== 0) return external[words[from] as number] as Uint8Array;
  return new Uint8Array(buffer, from * 4, words[at + Word.length] as number);
}

/** Encodes a capacity for the word that it shares with the upper bits of the version. */
export const capacityBits = (words: number): number => words << VERSION_BITS;

/** Sets the payload's length, which must fit its capacity. */
export function setLength(words: Int32Array, at: number, length: number): void {
  const high = words[at + Word.versionHigh] as number;
  if (high >>> VERSION_BITS === 0) words[at + Word.versionHigh] = high | capacityBits(capacityAt(words, at));
  words[at + Word.length] = length;
}

export function setVersion(words: Int32Array, at: number, version: number): void {
  const high = Math.floor(version / 2 ** 32);
  words[at + Word.version] = version - high * 2 ** 32;
  words[at + Word.versionHigh] = ((words[at + Word.versionHigh] as number) & ~(2 ** VERSION_BITS - 1)) | high;
}

/** Returns the payload's capacity in words. */
export const capacityAt = (words: Int32Array, at: number): number =>
  (words[at + Word.versionHigh] as number) >>> VERSION_BITS || ((words[at + Word.length] as number) + 3) >> 2;

/** Returns the row's size in words, which is always even. */
export function sizeAt(words: Int32Array, at: number): number {
  const flags = words[at + Word.flags] as number;
  let payload = capacityAt(words, at);
  if ((flags & Flag.external) !== 0) payload = 1;
  else if ((flags & Flag.metadataOnly) !== 0) payload = 0;
  return (payloadAt(words, at) - at + payload + 1) & ~1;
}

/** Returns the expiry in milliseconds, or 0 if the key has no TTL. */
export const expiryAt = (words: Int32Array, at: number): number =>
  ((words[at + Word.expiry] as number) >>> 0) + ((words[at + Word.keyLength] as number) >>> 11) * 2 ** 32;

export const versionAt = (words: Int32Array, at: number): number =>
  ((words[at + Word.version] as number) >>> 0) +
  ((words[at + Word.versionHigh] as number) & (2 ** VERSION_BITS - 1)) * 2 ** 32;
