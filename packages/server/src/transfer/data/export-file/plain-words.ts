const ONES = 0x0101_0101;
const SPACES = 0x2020_2020;
const QUOTES = 0x2222_2222;
const BACKSLASHES = 0x5c5c_5c5c;
const HIGH_BITS = 0x8080_8080 | 0;

/**
 * Skips printable ASCII that needs no escape in JSON, four bytes at a time (SIMD within a register). Returns the position
 * from which the caller must check single bytes.
 */
export function skipPlainWords(view: DataView, from: number, end: number): number {
  let at = from;
  for (; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true);
    const unprintable = word | (word - SPACES) | (word + ONES);
    if (((unprintable | ((word ^ QUOTES) - ONES) | ((word ^ BACKSLASHES) - ONES)) & HIGH_BITS) !== 0) break;
  }
  return at;
}
