/** Returns the population count of a 32-bit word, by summing pairs of bits, then nibbles, then bytes. */
export function onesIn(word32: number): number {
  let sums = word32 - ((word32 >>> 1) & 0x5555_5555);
  sums = (sums & 0x3333_3333) + ((sums >>> 2) & 0x3333_3333);
  sums = (sums + (sums >>> 4)) & 0x0f0f_0f0f;
  return Math.imul(sums, 0x0101_0101) >>> 24;
}
