import { latin1Bytes, u32At } from "../base/index.ts";

/** An integer is a bigint only if a number cannot hold it exactly. */
export type Integer = number | bigint;

/** Reads a little-endian signed integer of 1 to 4 bytes, or of 8. */
export function signedAt(bytes: Uint8Array, at: number, size: number): Integer {
  if (size === 8) {
    const [low, high] = [u32At(bytes, at), u32At(bytes, at + 4) | 0];
    const value = high * 2 ** 32 + low;
    return Number.isSafeInteger(value) ? value : (BigInt(high) << 32n) + BigInt(low);
  }
  let value = 0;
  for (let i = 0; i < size; i += 1) value |= (bytes[at + i] as number) << (8 * i);
  const unused = 32 - 8 * size;
  return (value << unused) >> unused;
}

export const u32BigEndianAt = (bytes: Uint8Array, at: number): number =>
  (bytes[at] as number) * 2 ** 24 +
  (((bytes[at + 1] as number) << 16) | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number));

/** RDB stores many strings that are decimal integers as integers. This restores the string. */
export const digitsOf = (value: Integer): Uint8Array => latin1Bytes(String(value));
