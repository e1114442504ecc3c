/** Growing lists that allocate nothing per item. */

import { ByteWriter, copyPart, u32At } from "../base/index.ts";

const CAPACITY_MIN = 8;

export class IntegerList {
  /** Only the first `length` items are valid. The array is replaced when the list grows. */
  items: Uint32Array = new Uint32Array(CAPACITY_MIN);
  length = 0;

  at(index: number): number {
    return this.items[index] as number;
  }

  push(value: number): void {
    if (this.length === this.items.length) {
      const larger = new Uint32Array(2 * this.length);
      larger.set(this.items);
      this.items = larger;
    }
    this.items[this.length++] = value;
  }

  copy(): Uint32Array {
    return this.items.slice(0, this.length);
  }
}

export class DoubleList {
  /** As in `IntegerList`. */
  items: Float64Array = new Float64Array(CAPACITY_MIN);
  length = 0;

  at(index: number): number {
    return this.items[index] as number;
  }

  push(value: number): void {
    if (this.length === this.items.length) {
      const larger = new Float64Array(2 * this.length);
      larger.set(this.items);
      this.items = larger;
    }
    this.items[this.length++] = value;
  }

  copy(): Float64Array {
    return this.items.slice(0, this.length);
  }
}

/** A list of byte strings. Write a record to `out` or with `append`, and then call `endRecord`. */
export class RecordList {
  readonly out: ByteWriter = new ByteWriter(64);
  readonly #ends: IntegerList = new IntegerList();

  get length(): number {
    return this.#ends.length;
  }

  /** The size of `toBlock`. */
  get blockBytes(): number {
    return 8 + 4 * this.length + this.out.length;
  }

  startOf(index: number): number {
    return index === 0 ? 0 : this.#ends.at(index - 1);
  }

  endOf(index: number): number {
    return this.#ends.at(index);
  }

  /** The result is valid until the list changes. */
  view(index: number): Uint8Array {
    return this.out.view(this.startOf(index), this.endOf(index));
  }

  append(bytes: Uint8Array, from: number, to: number): void {
    const at = this.out.skip(to - from);
    copyPart(this.out.raw, at, bytes, from, to);
  }

  endRecord(): void {
    this.#ends.push(this.out.length);
  }

  clear(): void {
    this.out.reset();
    this.#ends.length = 0;
  }

  /** Encodes a *record block*: the u32 count, the u32 offset of each record and of the end, and then the records. */
  toBlock(): Uint8Array {
    const { length } = this;
    const base = 8 + 4 * length;
    const block = new Uint8Array(this.blockBytes);
    putU32(block, 0, length);
    for (let index = 0; index <= length; index += 1) putU32(block, 4 + 4 * index, base + this.startOf(index));
    copyPart(block, base, this.out.raw, 0, this.out.length);
    return block;
  }
}

function putU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

/** Like `recordStart`, this stays within the block, so that no loop over a malformed block is long. */
export const recordCount = (block: Uint8Array): number => Math.min(u32At(block, 0), block.length >>> 2);

/** The start of the next record is the end of this one. */
export const recordStart = (block: Uint8Array, index: number): number =>
  Math.min(u32At(block, 4 + 4 * index), block.length);

/** Returns the first position from `from` on whose item is at least `value`. The items must be ascending. */
export function lowerBound(items: Uint32Array, value: number, from = 0): number {
  let [low, high] = [from, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((items[middle] as number) < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function compareParts(
  one: Uint8Array,
  oneFrom: number,
  oneTo: number,
  other: Uint8Array,
  otherFrom: number,
  otherTo: number,
): number {
  const shared = Math.min(oneTo - oneFrom, otherTo - otherFrom);
  for (let at = 0; at < shared; at += 1) {
    const difference = (one[oneFrom + at] as number) - (other[otherFrom + at] as number);
    if (difference !== 0) return difference;
  }
  return oneTo - oneFrom - (otherTo - otherFrom);
}
