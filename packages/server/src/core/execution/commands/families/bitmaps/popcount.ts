/** Returns the population count of a 32-bit word, by summing pairs of bits, then nibbles, then bytes. */
export function onesIn(word32: number): number {
  let sums = word32 - ((word32 >>> 1) & 0x5555_5555);
  sums = (sums & 0x3333_3333) + ((sums >>> 2) & 0x3333_3333);
  sums = (sums + (sums >>> 4)) & 0x0f0f_0f0f;
  return Math.imul(sums, 0x0101_0101) >>> 24;
}

/** With this many groups of words, the count in each byte of the running sum stays below 256. */
const GROUPS_AT_ONCE = 10;

/** Returns the population count of an array. This is faster than calling `onesIn` for each word. */
export function onesInAll(words: Int32Array): number {
  let ones = 0;
  let at = 0;
  while (at + 3 <= words.length) {
    const end = Math.min(words.length - 2, at + 3 * GROUPS_AT_ONCE);
    let bytes = 0;
    for (; at < end; at += 3) {
      const first = words[at] as number;
      const second = words[at + 1] as number;
      const third = words[at + 2] as number;
      // A sum of a pair has room for one more: half of the third word's bits go with each of the others.
      const left = first - ((first >>> 1) & 0x5555_5555) + (third & 0x5555_5555);
      const right = second - ((second >>> 1) & 0x5555_5555) + ((third >>> 1) & 0x5555_5555);
      const fours =
        (left & 0x3333_3333) + ((left >>> 2) & 0x3333_3333) + (right & 0x3333_3333) + ((right >>> 2) & 0x3333_3333);
      bytes = (bytes + (fours & 0x0f0f_0f0f) + ((fours >>> 4) & 0x0f0f_0f0f)) | 0;
    }
    const halves = (bytes & 0x00ff_00ff) + ((bytes >>> 8) & 0x00ff_00ff);
    ones += (halves & 0xffff) + (halves >>> 16);
  }
  for (; at < words.length; at += 1) ones += onesIn(words[at] as number);
  return ones;
}
