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

export function latin1Bytes(text: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i += 1) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** V8 hashes a string of 16,384 characters or more by its length alone. This leaves room for a short prefix. */
const HASHED_LENGTH_MAX = 16_000;

/**
 * Returns a string that identifies a latin1 key in a Map. The longest keys are packed into two bytes per character,
 * because they would all collide, and filling the Map would take quadratic time.
 */
export function mapKeyOf(key: string): string {
  if (key.length <= HASHED_LENGTH_MAX) return key;
  const units = new Uint16Array(1 + Math.ceil(key.length / 2));
  // No latin1 string starts with such a character.
  units[0] = 0x200 + (key.length % 2);
  for (let at = 0; at < key.length; at += 2) units[1 + at / 2] = key.charCodeAt(at) | (key.charCodeAt(at + 1) << 8);
  return String.fromCharCode.apply(null, units as unknown as number[]);
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Decodes names, messages and addresses. Never use it for keys or values, which may not be valid UTF-8. */
export const utf8 = (bytes: Uint8Array): string => decoder.decode(bytes);
export const utf8Bytes = (text: string): Uint8Array<ArrayBuffer> => encoder.encode(text) as Uint8Array<ArrayBuffer>;
