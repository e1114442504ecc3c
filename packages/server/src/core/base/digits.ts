const DIGIT_ZERO = 0x30;
/**
 * Numbers are split into groups of nine digits, because a 32-bit division is much cheaper than a floating-point one.
 */
const SHORT = 1e9;
const SHORT_DIGITS = 9;

/** Returns the number of decimal digits of a non-negative safe integer. */
export function digitsOf(value: number): number {
  // Current Unix timestamps in milliseconds have 13 digits, so the count starts there for large values.
  let digits = value < 1e12 ? 1 : 13;
  for (let bound = value < 1e12 ? 10 : 1e13; value >= bound; bound *= 10) digits += 1;
  return digits;
}

/** Writes `value` as exactly `digits` decimal digits, and returns the offset after the last one. */
export function putDigits(to: Uint8Array, at: number, digits: number, value: number): number {
  let rest = value;
  let end = at + digits;
  while (rest >= SHORT) {
    const high = Math.floor(rest / SHORT);
    putShort(to, end - SHORT_DIGITS, end, rest - high * SHORT);
    end -= SHORT_DIGITS;
    rest = high;
  }
  putShort(to, at, end, rest);
  return at + digits;
}

function putShort(to: Uint8Array, from: number, end: number, value: number): void {
  let rest = value | 0;
  for (let i = end - 1; i >= from; i -= 1) {
    const tens = (rest / 10) | 0;
    to[i] = DIGIT_ZERO + rest - tens * 10;
    rest = tens;
  }
}
