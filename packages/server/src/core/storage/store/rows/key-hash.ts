import { KEY_BYTES_MAX } from "../../../base/index.ts";
import { SipHash, type SipHashSeeds } from "./siphash.ts";

/** The number of hash bits that take part in choosing a key's partition. */
export const PARTITION_BITS = 8;
export const PARTITION_MASK: number = 2 ** PARTITION_BITS - 1;

const T0 = 0x6c79_6765;
const T1 = 0x7465_6462;

/**
 * Holds one key as 32-bit words, together with its hash. The hash is HalfSipHash-1-3 with a random seed, so clients
 * cannot provoke collisions. One object serves all keys without allocating: call a `set` method, and then use the
 * fields.
 */
export class KeyHash {
  /** The key, four bytes per word, padded with zeros. */
  readonly words: Int32Array = new Int32Array(KEY_BYTES_MAX / 4 + 1);
  /** The key's length in bytes, or -1 before the first key. */
  length = -1;
  /**
   * 30 bits of the hash, followed by the bits 01. A hash code is therefore never 0, and has one bit free for a flag.
   */
  hashCode = 0;
  /** PARTITION_BITS further bits of the hash, for `partitionOf`. */
  partitionBits = 0;
  readonly #seed0: number;
  readonly #seed1: number;
  readonly #sipHash: SipHash;
  #hasFingerprint = false;

  constructor(seed0: number, seed1: number, fingerprintSeeds: SipHashSeeds) {
    this.#sipHash = new SipHash(fingerprintSeeds);
    this.#seed0 = seed0 | 0;
    this.#seed1 = seed1 | 0;
  }

  /**
   * Sets the key to `bytes[from, to)`. A command looks its key up several times, so an unchanged key is not rehashed.
   */
  set(bytes: Uint8Array, from = 0, to: number = bytes.length): void {
    const length = to - from;
    const full = length >> 2;
    const { words } = this;
    let differs = length !== this.length;
    for (let i = 0, at = from; i < full; i += 1, at += 4) {
      const word =
        (bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24);
      if (words[i] === word) continue;
      words[i] = word;
      differs = true;
    }
    let last = 0;
    for (let i = to - 1, end = from + full * 4; i >= end; i -= 1) last = (last << 8) | (bytes[i] as number);
    if (words[full] === last && !differs) return;
    words[full] = last;
    this.#hash(length);
  }

  /** Sets the key from a latin1 string. */
  setText(key: string): void {
    const { words } = this;
    const { length } = key;
    const full = length >> 2;
    for (let i = 0, at = 0; i < full; i += 1, at += 4) {
      words[i] =
        key.charCodeAt(at) |
        (key.charCodeAt(at + 1) << 8) |
        (key.charCodeAt(at + 2) << 16) |
        (key.charCodeAt(at + 3) << 24);
    }
    let last = 0;
    for (let i = length - 1, end = full * 4; i >= end; i -= 1) last = (last << 8) | key.charCodeAt(i);
    words[full] = last;
    this.#hash(length);
  }

  /** Sets a key that is already in the layout of `words`. */
  setWords(source: Int32Array, from: number, length: number): void {
    const full = length >> 2;
    const { words } = this;
    for (let i = 0; i < full; i += 1) words[i] = source[from + i] as number;
    words[full] = (length & 3) === 0 ? 0 : (source[from + full] as number);
    this.#hash(length);
  }

  /**
   * Returns the partition of `KeyTable` that holds the key. It is the key's slot, with the low bits changed by the
   * hash. Keys with one hash tag thus spread over 256 partitions, which makes it 256 times less likely that two of them
   * have the same cold entry (`key-entry.ts`).
   */
  partitionOf(slot: number): number {
    return slot ^ this.partitionBits;
  }

  /** A second, slower hash of 128 bits. Only cold entries need it, so it is computed on demand. */
  get fingerprint(): Int32Array {
    if (!this.#hasFingerprint) this.#sipHash.hash(this.words, this.length);
    this.#hasFingerprint = true;
    return this.#sipHash.result;
  }

  #hash(length: number): void {
    const { words } = this;
    let v0 = this.#seed0;
    let v1 = this.#seed1 ^ 0xee;
    let v2 = T0 ^ this.#seed0;
    let v3 = T1 ^ this.#seed1;
    const full = length >> 2;
    for (let i = 0; i <= full; i += 1) {
      // The last word includes the length, as SipHash specifies.
      const word = i < full ? (words[i] as number) : (words[i] as number) | (length << 24);
      v3 ^= word;
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
      v0 ^= word;
    }
    v2 ^= 0xee;
    for (let round = 0; round < 3; round += 1) {
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
    }
    this.length = length;
    this.#hasFingerprint = false;
    this.hashCode = ((v1 ^ v3) & ~3) | 1;
    // The output is `v1 ^ v3`. The other half of the state is mixed equally well, and costs no further rounds.
    this.partitionBits = (v0 ^ v2) & PARTITION_MASK;
  }
}
