import { latin1 } from "../../base/index.ts";

/** The memory of one arena block. */
export interface BlockMemory {
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  readonly buffer: ArrayBufferLike;
  readonly external: readonly (Uint8Array | undefined)[];
}

/**
 * A row in a page, in words of four bytes:
 *
 *   tag · slot (14 bits), kind (8), marks · payload's length · key's length (11 bits), end's upper 21 · end's lower 32 ·
 *   version's lower 32 · version's upper 21, room (11 bits) · number of its home · key · payload, or its number in `Page.own`
 *
 * The room is that of the payload in words, if it is more than the payload takes. Nothing but the marks changes after the row was written,
 * and of values with members what `Rows.roomIn` gives.
 */
export const HEAD_WORDS = 8;
/** Where a page's first row lies: no row has the place 0. */
export const FIRST_WORD = 2;

export const At = {
  tag: 0,
  flags: 1,
  length: 2,
  keyLength: 3,
  expiry: 4,
  version: 5,
  versionHigh: 6,
  keyIndex: 7,
} as const;

/** What became of a row since it was written. Not content: only `rows/` looks at them. */
export const Flag: Readonly<Record<"dead" | "superseded" | "external" | "headOnly" | "indexed" | "shared", number>> = {
  /** Another took its place before a flush began to carry it: none does. */
  dead: 1 << 22,
  /** Another took its place later. */
  superseded: 1 << 23,
  /** The payload has a buffer of its own. */
  external: 1 << 24,
  /** The payload is in the engine alone; its length is known. */
  headOnly: 1 << 25,
  /** The engine's index of endings has this row's end, or will with the running flush. */
  indexed: 1 << 26,
  /** A reply may point to its payload, which stays as it is. */
  shared: 1 << 27,
};
const VERSION_BITS = 21;
const CAPACITY_WORDS_MAX = 2 ** 11 - 1;
export const CAPACITY_BYTES_MAX: number = CAPACITY_WORDS_MAX * 4;
export const GONE: number = Flag.dead | Flag.superseded;

/** Of a deleted key, until the engine knows of it. */
export const DELETED = 0;

export const slotIn = (flags: number): number => flags & 0x3fff;
export const kindIn = (flags: number): number => (flags >>> 14) & 0xff;

export const keyBytesAt = (words: Int32Array, at: number): number => (words[at + At.keyLength] as number) & 0x7ff;

export const payloadAt = (words: Int32Array, at: number): number =>
  at + HEAD_WORDS + ((keyBytesAt(words, at) + 3) >> 2);

/** latin1 of its key's bytes. */
export function keyAt({ words, bytes }: BlockMemory, at: number): string {
  const from = (at + HEAD_WORDS) * 4;
  return latin1(bytes.subarray(from, from + keyBytesAt(words, at)));
}

/** A view. Once the row is `shown` its bytes never change; else they are others when the event ends, or the row changes. */
export function payloadOf({ words, buffer, external }: BlockMemory, at: number): Uint8Array {
  const from = payloadAt(words, at);
  if (((words[at + At.flags] as number) & Flag.external) !== 0) return external[words[from] as number] as Uint8Array;
  return new Uint8Array(buffer, from * 4, words[at + At.length] as number);
}

/** What stands with the upper bits of a version where the payload has another room than it takes. */
export const capacityBits = (words: number): number => words << VERSION_BITS;

/** The payload has so many bytes from now on, for which there is room. */
export function setLength(words: Int32Array, at: number, length: number): void {
  const high = words[at + At.versionHigh] as number;
  if (high >>> VERSION_BITS === 0) words[at + At.versionHigh] = high | capacityBits(capacityAt(words, at));
  words[at + At.length] = length;
}

export function setVersion(words: Int32Array, at: number, version: number): void {
  const high = Math.floor(version / 2 ** 32);
  words[at + At.version] = version - high * 2 ** 32;
  words[at + At.versionHigh] = ((words[at + At.versionHigh] as number) & ~(2 ** VERSION_BITS - 1)) | high;
}

/** Words that the payload takes, or may take. */
export const capacityAt = (words: Int32Array, at: number): number =>
  (words[at + At.versionHigh] as number) >>> VERSION_BITS || ((words[at + At.length] as number) + 3) >> 2;

/** An even number of words. */
export function sizeAt(words: Int32Array, at: number): number {
  const flags = words[at + At.flags] as number;
  let payload = capacityAt(words, at);
  if ((flags & Flag.external) !== 0) payload = 1;
  else if ((flags & Flag.headOnly) !== 0) payload = 0;
  return (payloadAt(words, at) - at + payload + 1) & ~1;
}

/** Milliseconds; 0: never. */
export const expiryAt = (words: Int32Array, at: number): number =>
  ((words[at + At.expiry] as number) >>> 0) + ((words[at + At.keyLength] as number) >>> 11) * 2 ** 32;

export const versionAt = (words: Int32Array, at: number): number =>
  ((words[at + At.version] as number) >>> 0) +
  ((words[at + At.versionHigh] as number) & (2 ** VERSION_BITS - 1)) * 2 ** 32;
