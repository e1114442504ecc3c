/**
 * Computes the CRC-32 of a large log entry only once. The entry's bytes are part of several checksums: the entry's own
 * in the WAL, that of its WAL frame, and that of a frame to each follower. CRC-32 is linear, so those can be derived
 * from one cached value, as zlib's `crc32_combine` does. This matters because zlib checksums about 1 GB a second, which
 * is ten times slower than copying.
 */
import { isImmutable } from "./immutable-buffers.ts";
import { REFERENCED_BYTES_MIN } from "./zero-copy-writer.ts";

interface Checksummer {
  checksum(bytes: Uint8Array, seed?: number): number;
}

/** The polynomial of CRC-32. As in a checksum, the highest bit is the coefficient of x^0. */
const POLYNOMIAL = 0xedb8_8320;

/** Multiplies two polynomials modulo POLYNOMIAL. */
function multiply(left: number, right: number): number {
  let product = 0;
  for (let bits = left | 0, term = right | 0; bits !== 0; bits <<= 1) {
    if (bits < 0) product ^= term;
    term = (term >>> 1) ^ (-(term & 1) & POLYNOMIAL);
  }
  return product;
}

/** Element n is x^(8 × 2^n), the factor by which 2^n further bytes shift a checksum. */
const SHIFTS: Int32Array = new Int32Array(32);
for (let n = 0, shift = 1 << 23; n < SHIFTS.length; n += 1, shift = multiply(shift, shift)) SHIFTS[n] = shift;

/** Returns the checksum of two byte strings in a row, given the checksum of each and the length of the second. */
function combine(first: number, second: number, secondBytes: number): number {
  let shifted = first;
  for (let n = 0, rest = secondBytes; rest !== 0; n += 1, rest >>>= 1) {
    if ((rest & 1) !== 0) shifted = multiply(SHIFTS[n] as number, shifted);
  }
  return (shifted ^ second) >>> 0;
}

const known: WeakMap<Uint8Array, number> = new WeakMap();

/**
 * Returns `env.checksum(bytes, seed)`. A large array that was passed to `markImmutable` is read only once. Any other is
 * read each time, because its memory may have been reused.
 */
export function cachedChecksum(env: Checksummer, bytes: Uint8Array, seed = 0): number {
  if (bytes.length < REFERENCED_BYTES_MIN || !isImmutable(bytes)) return env.checksum(bytes, seed);
  let checksum = known.get(bytes);
  if (checksum === undefined) {
    checksum = env.checksum(bytes);
    known.set(bytes, checksum);
  }
  return combine(seed, checksum, bytes.length);
}
