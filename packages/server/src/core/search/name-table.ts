import { latin1Bytes } from "../base/index.ts";
import type { HashEntry } from "./model.ts";

export const NO_NAME = -1;

/** FNV-1a. */
export function hashOf(bytes: Uint8Array, from: number, to: number): number {
  let hash = 0x811c_9dc5 | 0;
  for (let at = from; at < to; at += 1) hash = Math.imul(hash ^ (bytes[at] as number), 0x0100_0193);
  return hash ^ (hash >>> 16);
}

/** Numbers the distinct names in a list, and finds a name in a range of bytes without creating a string. */
export class NameTable {
  /** The distinct names, by their numbers. */
  readonly names: Uint8Array[] = [];
  /** The number of each name in the list, or NO_NAME where that has none. */
  readonly numbers: readonly number[];
  /** A hash table with linear probing, which is at most a quarter full. */
  readonly #buckets: number[];
  #lengthMax = 0;

  constructor(list: readonly (Uint8Array | undefined)[]) {
    this.#buckets = new Array<number>(4 << (32 - Math.clz32(list.length))).fill(NO_NAME);
    this.numbers = list.map((name) => (name === undefined ? NO_NAME : this.#add(name)));
  }

  /** Returns the name's number, or NO_NAME. */
  find(bytes: Uint8Array, from: number, to: number): number {
    return to - from > this.#lengthMax ? NO_NAME : (this.#buckets[this.#bucketOf(bytes, from, to)] as number);
  }

  /** Returns a hash's value for each name in the list. */
  valuesIn(entries: readonly HashEntry[]): (Uint8Array | undefined)[] {
    const values = new Array<Uint8Array | undefined>(this.names.length);
    for (const entry of entries) {
      const number = this.find(entry[0], 0, entry[0].length);
      if (number !== NO_NAME) values[number] = entry[1];
    }
    return values.length === this.numbers.length ? values : this.numbers.map((number) => values[number]);
  }

  #add(name: Uint8Array): number {
    const bucket = this.#bucketOf(name, 0, name.length);
    if (this.#buckets[bucket] === NO_NAME) this.#buckets[bucket] = this.names.push(name) - 1;
    this.#lengthMax = Math.max(this.#lengthMax, name.length);
    return this.#buckets[bucket] as number;
  }

  /** Returns the name's bucket, or the empty one where it belongs. */
  #bucketOf(bytes: Uint8Array, from: number, to: number): number {
    const mask = this.#buckets.length - 1;
    for (let bucket = hashOf(bytes, from, to) & mask; ; bucket = (bucket + 1) & mask) {
      const number = this.#buckets[bucket] as number;
      if (number === NO_NAME) return bucket;
      const name = this.names[number] as Uint8Array;
      if (name.length === to - from && startsWith(bytes, from, name)) return bucket;
    }
  }
}

export const tableOf = (names: readonly string[]): NameTable => new NameTable(names.map(latin1Bytes));

export function startsWith(bytes: Uint8Array, from: number, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at += 1) if (bytes[from + at] !== prefix[at]) return false;
  return true;
}
