/** The 128-bit secret key of SipHash, as little-endian words. */
export type SipHashSeeds = readonly [number, number, number, number];

/** Returns the carry of the 32-bit addition `a + b = sum`. */
const carry = (a: number, b: number, sum: number): number => ((a & b) | ((a | b) & ~sum)) >>> 31;

/**
 * SipHash-2-4 with a 128-bit result (Aumasson and Bernstein). It allocates nothing: each 64-bit variable of the
 * algorithm is a low and a high word.
 */
export class SipHash {
  /** The last hash, as four little-endian words. */
  readonly result: Int32Array = new Int32Array(4);
  readonly #initial: Int32Array;
  /** v0 to v3, each with its low word first. */
  readonly #state: Int32Array = new Int32Array(8);

  constructor([k0Low, k0High, k1Low, k1High]: SipHashSeeds) {
    this.#initial = Int32Array.of(
      k0Low ^ 0x7073_6575,
      k0High ^ 0x736f_6d65,
      k1Low ^ 0x6e64_6f6d ^ 0xee,
      k1High ^ 0x646f_7261,
      k0Low ^ 0x6e65_7261,
      k0High ^ 0x6c79_6765,
      k1Low ^ 0x7974_6573,
      k1High ^ 0x7465_6462,
    );
  }

  /** Hashes `length` bytes in little-endian words. Zeros must follow them up to the end of word `length >> 2`. */
  hash(words: Int32Array, length: number): void {
    const state = this.#state;
    for (let i = 0; i < 8; i += 1) state[i] = this.#initial[i] as number;
    const last = (length >> 3) * 2;
    for (let at = 0; at < last; at += 2) this.#mix(2, words[at] as number, words[at + 1] as number);
    this.#mix(2, words[last] as number, ((length & 4) === 0 ? 0 : (words[last + 1] as number)) | (length << 24));
    state[4] = (state[4] as number) ^ 0xee;
    this.#output(0);
    state[2] = (state[2] as number) ^ 0xdd;
    this.#output(2);
  }

  #output(at: number): void {
    this.#mix(4, 0, 0);
    const v = this.#state;
    this.result[at] = (v[0] as number) ^ (v[2] as number) ^ (v[4] as number) ^ (v[6] as number);
    this.result[at + 1] = (v[1] as number) ^ (v[3] as number) ^ (v[5] as number) ^ (v[7] as number);
  }

  /** Mixes 64 bits of the message into the state. */
  #mix(rounds: number, low: number, high: number): void {
    const state = this.#state;
    let low0 = state[0] as number;
    let high0 = state[1] as number;
    let low1 = state[2] as number;
    let high1 = state[3] as number;
    let low2 = state[4] as number;
    let high2 = state[5] as number;
    let low3 = (state[6] as number) ^ low;
    let high3 = (state[7] as number) ^ high;
    for (let round = 0; round < rounds; round += 1) {
      // a = v0 + v1, b = (v1 <<< 13) ^ a
      const lowA = (low0 + low1) | 0;
      const highA = (high0 + high1 + carry(low0, low1, lowA)) | 0;
      const lowB = ((low1 << 13) | (high1 >>> 19)) ^ lowA;
      const highB = ((high1 << 13) | (low1 >>> 19)) ^ highA;
      // c = v2 + v3, d = (v3 <<< 16) ^ c
      const lowC = (low2 + low3) | 0;
      const highC = (high2 + high3 + carry(low2, low3, lowC)) | 0;
      const lowD = ((low3 << 16) | (high3 >>> 16)) ^ lowC;
      const highD = ((high3 << 16) | (low3 >>> 16)) ^ highC;
      // v0 = (a <<< 32) + d, v3 = (d <<< 21) ^ v0
      low0 = (highA + lowD) | 0;
      high0 = (lowA + highD + carry(highA, lowD, low0)) | 0;
      low3 = ((lowD << 21) | (highD >>> 11)) ^ low0;
      high3 = ((highD << 21) | (lowD >>> 11)) ^ high0;
      // v2 = (c + b) <<< 32, v1 = (b <<< 17) ^ (c + b)
      high2 = (lowC + lowB) | 0;
      low2 = (highC + highB + carry(lowC, lowB, high2)) | 0;
      low1 = ((lowB << 17) | (highB >>> 15)) ^ high2;
      high1 = ((highB << 17) | (lowB >>> 15)) ^ low2;
    }
    state[0] = low0 ^ low;
    state[1] = high0 ^ high;
    state[2] = low1;
    state[3] = high1;
    state[4] = low2;
    state[5] = high2;
    state[6] = low3;
    state[7] = high3;
  }
}
