/**
 * How a hash stores the value of a field. A header comes before the value:
 *
 *   u8 flags           the upper 6 bits are the low bits of the ordinal
 *   u8                 only with HAS_ORDINAL: the high bits of the ordinal (`hash-order.ts`)
 *   u64 expiry time    only with HAS_TTL
 */

import { u16At } from "../../../../base/index.ts";

const HAS_TTL = 1;
const HAS_ORDINAL = 2;
const FLAG_BITS = 2;
const EXPIRY_BYTES = 8;

export const NO_ORDINAL = 0;
export const ORDINAL_MAX: number = 2 ** (16 - FLAG_BITS) - 1;

const expiryOffsetOf = (flags: number): number => ((flags & HAS_ORDINAL) === 0 ? 1 : 2);

/** Encodes an expiry time in big-endian order, so that expiry times sort as bytes. */
export function expiryKey(expiresAtMs: number): Uint8Array {
  const key = new Uint8Array(8);
  for (let at = 7, left = expiresAtMs; at >= 0; at -= 1, left = Math.floor(left / 256)) key[at] = left;
  return key;
}

/** Decodes the expiry time at an offset. */
export function expiryAt(bytes: Uint8Array, at: number): number {
  let ms = 0;
  for (let i = at; i < at + 8; i += 1) ms = ms * 256 + (bytes[i] as number);
  return ms;
}

/**
 * Returns the flags in a header's first byte. A hash from before level 4 has no ordinals, but may have pages that
 * another value has overwritten (`btree/value-id.ts`). Earlier releases read any byte there but HAS_TTL as no flags,
 * and all replicas must agree.
 */
const flagsOf = (byte: number | undefined, mayHaveOrdinals: boolean): number =>
  mayHaveOrdinals || byte === HAS_TTL ? (byte as number) : 0;

/** Returns the length of the header that precedes a field's value, given the header's first byte. */
export function headerBytesOf(byte: number | undefined, mayHaveOrdinals: boolean): number {
  const flags = flagsOf(byte, mayHaveOrdinals);
  return expiryOffsetOf(flags) + ((flags & HAS_TTL) === 0 ? 0 : EXPIRY_BYTES);
}

/** Like `headerBytesOf`, for a hash without TTLs. */
export const shortHeaderBytesOf = (byte: number | undefined, mayHaveOrdinals: boolean): number =>
  expiryOffsetOf(flagsOf(byte, mayHaveOrdinals));

/** Returns the ordinal in the header at an offset, or NO_ORDINAL. */
export const ordinalAt = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) & HAS_ORDINAL) === 0 ? NO_ORDINAL : u16At(bytes, at) >>> FLAG_BITS;

/** Returns a field's expiry time, or 0 if it has no TTL. The stored value, or at least its header, is at `at`. */
export function expiryOfField(bytes: Uint8Array, mayHaveOrdinals: boolean, at = 0): number {
  const flags = flagsOf(bytes[at], mayHaveOrdinals);
  return (flags & HAS_TTL) === 0 ? 0 : expiryAt(bytes, at + expiryOffsetOf(flags));
}

/**
 * A buffer that all short values reuse. That is safe, because the slow path copies a value at once, and the fast path
 * applies its edit before the next value is encoded.
 */
const scratch = new Uint8Array(16 * 1024);
const { buffer: scratchBuffer } = scratch;

/** Encodes a field's header and value. The result is valid until the next call. */
export function encodeField(value: Uint8Array, expiresAtMs: number, ordinal: number): Uint8Array {
  const flags = (expiresAtMs === 0 ? 0 : HAS_TTL) | (ordinal === NO_ORDINAL ? 0 : HAS_ORDINAL);
  const headerBytes = headerBytesOf(flags, true);
  const length = headerBytes + value.length;
  const bytes = length <= scratch.length ? new Uint8Array(scratchBuffer, 0, length) : new Uint8Array(length);
  bytes[0] = flags | (ordinal << FLAG_BITS);
  if (ordinal !== NO_ORDINAL) bytes[1] = ordinal >>> (8 - FLAG_BITS);
  if (expiresAtMs !== 0) bytes.set(expiryKey(expiresAtMs), expiryOffsetOf(flags));
  bytes.set(value, headerBytes);
  return bytes;
}
