import { databaseOf, type Slot } from "../../../base/index.ts";

/** The keys that a node remembers. Each takes 8 bytes. */
const ACCESS_TABLE_KEYS: number = 2 ** 20;
/** A key's count of accesses is halved for each such period without an access. */
export const ACCESS_HALF_LIFE_MS: number = 10 * 60_000;
const COUNT_MASK = 0xff;
/** An entry has two words: 24 bits of the key's hash with the count, and the time. A set has four entries. */
const SET_WORDS = 8;
/** With this unit, the difference of two 32-bit times covers a year. */
const TIME_UNIT_MS = 16;
/** An access further in the future was recorded under a wrong clock. */
const CLOCK_SKEW_MS_MAX = 60_000;

export interface Access {
  readonly idleMs: number;
  readonly count: number;
}

/** The score of the LFU policies. A key with ten times the accesses may stay idle a hundred times as long. */
export const lfuScoreOf = (idleMs: number, count: number): number => idleMs / Math.max(1, count) ** 2;

/**
 * Remembers when and how often keys were looked up on this node. It is a set-associative cache, which forgets the key
 * that the policy would evict first. Unlike a count-min sketch, it does not make cold keys look hot when it is full.
 */
export class AccessTable {
  prefersFrequent = false;
  readonly #words: Int32Array;
  /** The first word of the set, and the hash bits, of the key that `#find` has looked for. */
  #set = 0;
  #tag = 0;

  /** `keys` must be a power of two. */
  constructor(keys: number = ACCESS_TABLE_KEYS) {
    this.#words = new Int32Array(2 * keys);
  }

  record(slot: Slot, key: Uint8Array, nowMs: number): void {
    const found = this.#find(slot, key);
    const count = found < 0 ? 0 : this.#countAt(found, nowMs);
    const at = found < 0 ? this.#entryToReplace(nowMs) : found;
    this.#words[at] = this.#tag | Math.min(count + 1, COUNT_MASK);
    this.#words[at + 1] = nowMs / TIME_UNIT_MS;
  }

  lookUp(slot: Slot, key: Uint8Array, nowMs: number): Access | undefined {
    const at = this.#find(slot, key);
    return at < 0 ? undefined : { idleMs: this.#idleMsAt(at, nowMs), count: this.#countAt(at, nowMs) };
  }

  /** A collision only changes the order of evictions, so two multiplicative hashes without a secret suffice. */
  #find(slot: Slot, key: Uint8Array): number {
    let first = Math.imul(databaseOf(slot) + 1, 0x811c_9dc5);
    let second = first;
    for (let i = 0; i < key.length; i += 1) {
      first = Math.imul(first ^ (key[i] as number), 0x0100_0193);
      second = Math.imul(second ^ (key[i] as number), 0x9e37_79b1);
    }
    const words = this.#words;
    this.#set = Math.imul(first ^ (first >>> 15), SET_WORDS) & (words.length - 1);
    this.#tag = second & ~COUNT_MASK;
    for (let at = this.#set; at < this.#set + SET_WORDS; at += 2) {
      if (words[at] !== 0 && ((words[at] as number) & ~COUNT_MASK) === this.#tag) return at;
    }
    return -1;
  }

  #entryToReplace(nowMs: number): number {
    let chosen = this.#set;
    let highest = -1;
    for (let at = this.#set; at < this.#set + SET_WORDS; at += 2) {
      if (this.#words[at] === 0) return at;
      const idleMs = this.#idleMsAt(at, nowMs);
      const score = this.prefersFrequent ? lfuScoreOf(idleMs, this.#countAt(at, nowMs)) : idleMs;
      if (score <= highest) continue;
      highest = score;
      chosen = at;
    }
    return chosen;
  }

  #idleMsAt(at: number, nowMs: number): number {
    const idleMs = ((nowMs / TIME_UNIT_MS - (this.#words[at + 1] as number)) | 0) * TIME_UNIT_MS;
    return idleMs < -CLOCK_SKEW_MS_MAX ? Number.POSITIVE_INFINITY : Math.max(0, idleMs);
  }

  #countAt(at: number, nowMs: number): number {
    return ((this.#words[at] as number) & COUNT_MASK) >> Math.min(8, this.#idleMsAt(at, nowMs) / ACCESS_HALF_LIFE_MS);
  }
}
