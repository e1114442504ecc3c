import { latin1 } from "../../../../base/index.ts";

const MINUS = 0x2d;
const DIGIT_0 = 0x30;
/** A double represents every integer with this many digits exactly. */
export const SHORT_DIGITS_MAX = 15;
/** The length of `-9223372036854775808`. */
export const INT64_TEXT_BYTES_MAX = 20;
export const INT64_MIN: bigint = -(2n ** 63n);
const INT64_MAX: bigint = 2n ** 63n - 1n;

/**
 * Returns true if the text in [begin, end) is an integer as Redis reads it: an optional minus, then digits without a
 * leading zero.
 */
function isIntegerText(text: Uint8Array, begin: number, end: number): boolean {
  const from = text[begin] === MINUS ? begin + 1 : begin;
  const digits = end - from;
  if (digits < 1 || (text[from] === DIGIT_0 && end > begin + 1)) return false;
  for (let at = from; at < end; at += 1) {
    const digit = (text[at] as number) - DIGIT_0;
    if (digit < 0 || digit > 9) return false;
  }
  return true;
}

/**
 * Parses an integer of up to 15 digits in the range [begin, end). Returns NaN for anything else, including longer
 * integers, which need `parseInt64`. This is the fast path of the counters, because it avoids bigints.
 */
export function parseShortInteger(text: Uint8Array, begin = 0, end: number = text.length): number {
  const from = text[begin] === MINUS ? begin + 1 : begin;
  if (end - from > SHORT_DIGITS_MAX || !isIntegerText(text, begin, end)) return Number.NaN;
  let value = 0;
  for (let at = from; at < end; at += 1) value = value * 10 + (text[at] as number) - DIGIT_0;
  return from === begin ? value : -value;
}

/** Works like `parseInt64`, but returns a plain number for up to 15 digits. */
export function parseAnyInteger(text: Uint8Array): number | bigint | undefined {
  const short = parseShortInteger(text);
  return Number.isNaN(short) ? parseInt64(text) : short;
}

/**
 * Parses a 64-bit integer as Redis does: no plus sign, spaces or leading zeros. Returns undefined for any other text.
 */
export function parseInt64(text: Uint8Array): bigint | undefined {
  const short = parseShortInteger(text);
  if (!Number.isNaN(short)) return BigInt(short);
  if (text.length > INT64_TEXT_BYTES_MAX || !isIntegerText(text, 0, text.length)) return undefined;
  const value = BigInt(latin1(text));
  return isInt64(value) ? value : undefined;
}

export const isInt64 = (value: bigint): boolean => value >= INT64_MIN && value <= INT64_MAX;

/** Converts a bigint to a number unless that would lose precision. */
export const toNumberIfSafe = (value: bigint): number | bigint => {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
};
