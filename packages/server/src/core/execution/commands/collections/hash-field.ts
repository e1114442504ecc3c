/**
 * How a hash stores the value of a field. A header comes before the value:
 *
 *   u8 0 | value                       a field without a TTL
 *   u8 1 | u64 expiry time | value     a field with a TTL
 */

const FLAG_NO_TTL = 0;
const FLAG_HAS_TTL = 1;
export const FLAG_BYTES = 1;
const TTL_HEADER_BYTES = 9;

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

/** Returns the length of the header that precedes a field's value, given the header's first byte. */
export const headerBytesOf = (flag: number | undefined): number =>
  flag === FLAG_HAS_TTL ? TTL_HEADER_BYTES : FLAG_BYTES;

/** Returns a field's expiry time, or 0 if it has no TTL. `start` is the stored value, or at least its header. */
export const expiryOfField = (start: Uint8Array): number =>
  start[0] === FLAG_HAS_TTL ? expiryAt(start, FLAG_BYTES) : 0;

/**
 * A buffer that all short values reuse. That is safe, because the slow path copies a value at once, and the fast path
 * applies its edit before the next value is encoded.
 */
const scratch = new Uint8Array(1024);
const { buffer: scratchBuffer } = scratch;

/** Encodes a field's header and value. The result is valid until the next call. */
export function encodeField(value: Uint8Array, expiresAtMs: number): Uint8Array {
  const headerBytes = expiresAtMs === 0 ? FLAG_BYTES : TTL_HEADER_BYTES;
  const length = headerBytes + value.length;
  const bytes = length <= scratch.length ? new Uint8Array(scratchBuffer, 0, length) : new Uint8Array(length);
  bytes[0] = expiresAtMs === 0 ? FLAG_NO_TTL : FLAG_HAS_TTL;
  if (expiresAtMs !== 0) bytes.set(expiryKey(expiresAtMs), FLAG_BYTES);
  bytes.set(value, headerBytes);
  return bytes;
}
