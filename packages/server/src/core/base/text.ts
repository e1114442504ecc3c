/**
 * Keys are byte arrays on the wire, but latin1 strings (one character per byte) inside maps, because JavaScript
 * compares strings by value and typed arrays by identity. The conversion is lossless in both directions.
 */
const CHUNK = 4096;
/** Up to this length, which covers most command options, concatenating characters is faster than `apply`. */
const CONCATENATED_BYTES_MAX = 6;

export function latin1(bytes: Uint8Array): string {
  if (bytes.length <= CONCATENATED_BYTES_MAX) {
    let short = "";
    for (let at = 0; at < bytes.length; at += 1) short += String.fromCharCode(bytes[at] as number);
    return short;
  }
  if (bytes.length <= CHUNK) return String.fromCharCode.apply(null, bytes as unknown as number[]);
  let text = "";
  for (let at = 0; at < bytes.length; at += CHUNK) {
    text += String.fromCharCode.apply(null, bytes.subarray(at, at + CHUNK) as unknown as number[]);
  }
  return text;
}

/** Arrays of character codes by their length, for `latin1Part`. */
const CODES = Array.from({ length: 65 }, (_, length) => Array.from({ length }, () => 0));

/** Like `latin1` for `bytes[from, to)`. For short text it creates no view, which would cost more than the text. */
export function latin1Part(bytes: Uint8Array, from: number, to: number): string {
  if (to - from >= CODES.length) return latin1(bytes.subarray(from, to));
  const codes = CODES[to - from] as number[];
  for (let i = 0; i < codes.length; i += 1) codes[i] = bytes[from + i] as number;
  return String.fromCharCode.apply(null, codes);
}

export function latin1Bytes(text: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i += 1) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** V8 hashes a string of 16,384 characters or more by its length alone. This leaves room for a short prefix. */
const HASHED_LENGTH_MAX = 16_000;
/** The first character of a packed key, plus 1 if the key's length is odd. No latin1 string has such a character. */
const PACKED = 0x200;

/**
 * Returns a string that identifies a latin1 key in a Map. That is the key itself, unless it is so long that V8 would
 * hash only its length. Such keys would collide, and filling the Map would take quadratic time, so they are shortened
 * by packing two bytes into each character.
 */
export function mapKeyOf(key: string): string {
  // Packing would not help a longer string, which no valid key is.
  if (key.length <= HASHED_LENGTH_MAX || key.length > 2 * HASHED_LENGTH_MAX) return key;
  const units = new Uint16Array(1 + Math.ceil(key.length / 2));
  units[0] = PACKED + (key.length % 2);
  for (let at = 0; at < key.length; at += 2) units[1 + at / 2] = key.charCodeAt(at) | (key.charCodeAt(at + 1) << 8);
  return String.fromCharCode.apply(null, units as unknown as number[]);
}

/** The inverse of `mapKeyOf`. */
export function keyOfMapKey(mapKey: string): string {
  if (mapKey === "" || mapKey.charCodeAt(0) < PACKED) return mapKey;
  const bytes = new Uint8Array(2 * (mapKey.length - 1) - (mapKey.charCodeAt(0) - PACKED));
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = mapKey.charCodeAt(1 + (at >> 1)) >> (8 * (at & 1));
  return latin1(bytes);
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Decodes names, messages and addresses. Never use it for keys or values, which may not be valid UTF-8. */
export const utf8 = (bytes: Uint8Array): string => decoder.decode(bytes);
export const utf8Bytes = (text: string): Uint8Array<ArrayBuffer> => encoder.encode(text) as Uint8Array<ArrayBuffer>;
