import { compareParts, IntegerList, RecordList } from "./lists.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

/** Spreads the bits of a 32-bit integer. */
export function mixed(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2_ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

/**
 * The hash function of tables, filters and key dictionaries. Each index has a random seed. A word is mixed only after it
 * has met the seed, so that no input collides under every seed.
 */
export function hashOf(seed: number, bytes: Uint8Array, from: number, to: number): number {
  let hash = seed ^ (to - from);
  let at = from;
  for (; at + 4 <= to; at += 4) {
    const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
    const word = low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24);
    hash = Math.imul(hash ^ word, 0x9e37_79b1);
    hash = Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b);
    hash ^= hash >>> 13;
  }
  let rest = 0;
  for (; at < to; at += 1) rest = (rest << 8) | (bytes[at] as number);
  return mixed(hash ^ rest);
}

const SLOTS_MIN = 8;
/** The memory of an item besides its bytes: its end, its hash and up to four slots. */
const ITEM_BYTES = 24;

/** A set of byte strings, which numbers them in the order of their arrival. The caller computes the hashes. */
export class BytesTable {
  readonly records: RecordList = new RecordList();
  readonly hashes: IntegerList = new IntegerList();
  /** Open addressing. A slot has an item's number plus 1, or 0. */
  #slots: Uint32Array = new Uint32Array(SLOTS_MIN);

  get size(): number {
    return this.hashes.length;
  }

  get memoryBytes(): number {
    return this.records.out.length + ITEM_BYTES * this.size;
  }

  has(hash: number, bytes: Uint8Array, from: number, to: number): boolean {
    return this.#slots[this.#slotOf(hash, bytes, from, to)] !== 0;
  }

  /** Returns the item's number. For a new item, that is the former size. */
  add(hash: number, bytes: Uint8Array, from: number, to: number): number {
    const slot = this.#slotOf(hash, bytes, from, to);
    const found = this.#slots[slot] as number;
    if (found !== 0) return found - 1;
    this.records.append(bytes, from, to);
    this.records.endRecord();
    this.hashes.push(hash);
    this.#slots[slot] = this.size;
    if (2 * this.size > this.#slots.length) this.#grow();
    return this.size - 1;
  }

  #slotOf(hash: number, bytes: Uint8Array, from: number, to: number): number {
    const { records } = this;
    const mask = this.#slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const item = (this.#slots[slot] as number) - 1;
      if (item < 0) return slot;
      if (this.hashes.at(item) !== hash) continue;
      if (compareParts(records.out.raw, records.startOf(item), records.endOf(item), bytes, from, to) === 0) return slot;
    }
  }

  #grow(): void {
    const slots = new Uint32Array(2 * this.#slots.length);
    const mask = slots.length - 1;
    for (let item = 0; item < this.size; item += 1) {
      let slot = this.hashes.at(item) & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = item + 1;
    }
    this.#slots = slots;
  }

  /** Returns the items' numbers in the order of their bytes. It is a merge sort, because that can pause. */
  *sorted(): Work<Uint32Array> {
    const { size } = this;
    let [source, target] = [new Uint32Array(size), new Uint32Array(size)];
    for (let item = 0; item < size; item += 1) source[item] = item;
    for (let width = 1, moved = 0; width < size; width *= 2) {
      for (let from = 0; from < size; from += 2 * width) {
        this.#mergeRuns(source, target, from, Math.min(size, from + width), Math.min(size, from + 2 * width));
        moved += 2 * width;
        if (moved < 4 * STEP_ITEMS) continue;
        moved = 0;
        yield STEP_COST;
      }
      [source, target] = [target, source];
    }
    return source;
  }

  #mergeRuns(source: Uint32Array, target: Uint32Array, from: number, middle: number, to: number): void {
    // Ids that begin with a time arrive in order.
    const isOrdered = middle === to || this.#precedes(source[middle - 1] as number, source[middle] as number);
    for (let at = from, left = from, right = middle; at < to; at += 1) {
      const takesLeft =
        left < middle && (isOrdered || right === to || this.#precedes(source[left] as number, source[right] as number));
      target[at] = source[takesLeft ? left++ : right++] as number;
    }
  }

  #precedes(one: number, other: number): boolean {
    const { records } = this;
    const { raw } = records.out;
    const from = records.startOf(one);
    return compareParts(raw, from, records.endOf(one), raw, records.startOf(other), records.endOf(other)) < 0;
  }
}
