import { assert } from "sherd/core/base";

const MASK_64 = (1n << 64n) - 1n;

/** Derives a stream's seed from its parent's seed and its name, with FNV-1a. */
function mixName(seed: bigint, name: string): bigint {
  let hash = (seed ^ 0xcbf29ce484222325n) & MASK_64;
  for (let at = 0; at < name.length; at += 1) {
    hash = ((hash ^ BigInt(name.charCodeAt(at))) * 0x100000001b3n) & MASK_64;
  }
  return hash;
}

/**
 * A stream of random numbers (sfc32). Each purpose has its own stream, so that an extra draw for, say, a disk delay
 * does not change what the clients do.
 *
 * The server's `SeededRandom` has another algorithm, and neither can replace the other. The seeds of the deliberate
 * bugs depend on this sequence, and the seeds that `sherd bench` and `sherd check` have printed depend on that one.
 */
export class Random {
  readonly #seed: bigint;
  #a = 0;
  #b = 0;
  #c = 0;
  #counter = 1;

  constructor(seed: bigint) {
    this.#seed = seed & MASK_64;
    this.#a = Number(this.#seed & 0xffff_ffffn) | 0;
    this.#b = Number(this.#seed >> 32n) | 0;
    this.#c = 0x9e37_79b9 | 0;
    for (let round = 0; round < 16; round += 1) this.u32();
  }

  /** Returns a child stream, which depends only on the seed and the name, not on earlier draws. */
  stream(name: string): Random {
    return new Random(mixName(this.#seed, name));
  }

  u32(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0;
    return sum >>> 0;
  }

  /** Returns a number in [0, 1). */
  fraction(): number {
    return this.u32() / 2 ** 32;
  }

  /** Returns an integer in [0, count). */
  below(count: number): number {
    assert(count > 0, "the range of a random choice is not empty");
    return Math.floor(this.fraction() * count);
  }

  between(low: number, high: number): number {
    return low + (high - low) * this.fraction();
  }

  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }
}
