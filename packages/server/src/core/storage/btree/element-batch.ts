import { EMPTY_BYTES, runToEnd, type Steps } from "../../base/index.ts";

/** Runs up to this length are sorted by insertion sort. */
const SMALL_RUN = 24;
/** One bucket for elements that have no more bytes, and one for each byte value. */
const BUCKETS = 257;
/** The initial estimate of an element's name length. */
const NAME_BYTES = 24;

/**
 * A batch of elements to insert into a tree or remove from it, so that each page is written once. The elements are
 * packed into byte arrays, because one object each would dominate the cost for hundreds of thousands of them.
 */
export class ElementBatch {
  readonly keyBytes: number;
  /** The fixed length of every element's value. */
  readonly valueBytes: number;
  count = 0;
  /** The key and name of each element, concatenated. */
  #bytes: Uint8Array;
  /** The offset of each element in `#bytes`, followed by the end offset of the last one. */
  #starts: Uint32Array;
  #values: Uint8Array;

  constructor(keyBytes: number, expected = 8, valueBytes = 0) {
    this.keyBytes = keyBytes;
    this.valueBytes = valueBytes;
    this.#bytes = new Uint8Array((keyBytes + NAME_BYTES) * (expected + 1));
    this.#starts = new Uint32Array(expected + 2);
    this.#values = new Uint8Array(valueBytes * (expected + 1));
  }

  /** Appends a copy of the element. */
  add(key: Uint8Array, name: Uint8Array, value?: Uint8Array): void {
    const { count, keyBytes, valueBytes } = this;
    const start = this.#starts[count] as number;
    const end = start + keyBytes + name.length;
    if (end > this.#bytes.length) this.#bytes = grown(this.#bytes, new Uint8Array(2 * end));
    if (count + 2 > this.#starts.length) {
      this.#starts = grown(this.#starts, new Uint32Array(2 * count + 2));
      this.#values = grown(this.#values, new Uint8Array(2 * (count + 1) * valueBytes));
    }
    this.#bytes.set(key, start);
    this.#bytes.set(name, start + keyBytes);
    if (value !== undefined) this.#values.set(value, count * valueBytes);
    this.count += 1;
    this.#starts[count + 1] = end;
  }

  /** Returns a view, as do `nameOf` and `valueOf`. */
  keyOf(index: number): Uint8Array {
    if (this.keyBytes === 0) return EMPTY_BYTES;
    const start = this.#starts[index] as number;
    return this.#bytes.subarray(start, start + this.keyBytes);
  }

  nameOf(index: number): Uint8Array {
    return this.#bytes.subarray((this.#starts[index] as number) + this.keyBytes, this.#starts[index + 1]);
  }

  valueOf(index: number): Uint8Array {
    return this.#values.subarray(index * this.valueBytes, (index + 1) * this.valueBytes);
  }

  nameBytesOf(index: number): number {
    return (this.#starts[index + 1] as number) - (this.#starts[index] as number) - this.keyBytes;
  }

  copyKey(index: number, to: Uint8Array, at: number): void {
    const start = this.#starts[index] as number;
    for (let i = 0; i < this.keyBytes; i += 1) to[at + i] = this.#bytes[start + i] as number;
  }

  copyName(index: number, to: Uint8Array, at: number): void {
    const start = (this.#starts[index] as number) + this.keyBytes;
    const end = this.#starts[index + 1] as number;
    for (let i = start; i < end; i += 1) to[at + i - start] = this.#bytes[i] as number;
  }

  copyValue(index: number, to: Uint8Array, at: number): void {
    const start = index * this.valueBytes;
    for (let i = 0; i < this.valueBytes; i += 1) to[at + i] = this.#values[start + i] as number;
  }

  /** Returns the length of the common prefix of two elements, over key and name. */
  commonBytes(one: number, other: number): number {
    const bytes = this.#bytes;
    const [from, otherFrom] = [this.#starts[one] as number, this.#starts[other] as number];
    const end = this.#starts[one + 1] as number;
    let at = from;
    while (at < end && bytes[at] === bytes[otherFrom + at - from]) at += 1;
    return at - from;
  }

  /** Returns the element indexes in insertion order, for elements that were added in tree order. */
  insertionOrder(): Uint32Array {
    const order = new Uint32Array(this.count);
    for (let i = 0; i < order.length; i += 1) order[i] = i;
    return order;
  }

  /** Returns the element indexes in tree order, which is bytewise by key and name. Uses MSD radix sort. */
  sorted(): Uint32Array {
    if (this.count > SMALL_RUN) return runToEnd(this.sortedInSteps(Number.POSITIVE_INFINITY));
    const order = this.insertionOrder();
    this.#insertionSort(order, 0, this.count, 0);
    return order;
  }

  /** Works like `sorted`, and yields between two runs once it has moved `stepElements` elements. */
  *sortedInSteps(stepElements: number): Steps<Uint32Array> {
    if (this.count <= SMALL_RUN) return this.sorted();
    const order = this.insertionOrder();
    const spare = new Uint32Array(this.count);
    const ends = new Uint32Array(BUCKETS);
    const runs = [0, this.count, 0];
    for (let moved = 0; runs.length > 0; ) {
      if (moved >= stepElements) {
        moved = 0;
        yield;
      }
      const known = runs.pop() as number;
      const to = runs.pop() as number;
      const from = runs.pop() as number;
      moved += to - from;
      if (to - from <= SMALL_RUN) {
        this.#insertionSort(order, from, to, known);
        continue;
      }
      const at = this.#commonPrefixOf(order, from, to, known);
      this.#countingSort(order, spare, from, to, at, ends);
      // Skip bucket 0: elements that have no more bytes are equal.
      for (let bucket = 1; bucket < BUCKETS; bucket += 1) {
        const first = ends[bucket - 1] as number;
        const end = ends[bucket] as number;
        if (end - first > 1) runs.push(first, end, at + 1);
      }
    }
    return order;
  }

  /** Sorts a run by the byte at offset `at` (counting sort). Stores the end of each bucket in `ends`. */
  #countingSort(order: Uint32Array, spare: Uint32Array, from: number, to: number, at: number, ends: Uint32Array): void {
    ends.fill(0);
    for (let i = from; i < to; i += 1) {
      const bucket = this.#byteAt(order[i] as number, at);
      ends[bucket] = (ends[bucket] as number) + 1;
    }
    for (let bucket = 0, next = from; bucket < BUCKETS; bucket += 1) {
      const size = ends[bucket] as number;
      ends[bucket] = next;
      next += size;
    }
    for (let i = from; i < to; i += 1) {
      const index = order[i] as number;
      const bucket = this.#byteAt(index, at);
      const position = ends[bucket] as number;
      spare[position] = index;
      ends[bucket] = position + 1;
    }
    for (let i = from; i < to; i += 1) order[i] = spare[i] as number;
  }

  /** Returns the bucket of the element's byte at `at`: the byte plus 1, or 0 past the element's end. */
  #byteAt(index: number, at: number): number {
    const position = (this.#starts[index] as number) + at;
    return position < (this.#starts[index + 1] as number) ? (this.#bytes[position] as number) + 1 : 0;
  }

  /** Returns the length of the common prefix of a run, whose first `known` bytes are known to be equal. */
  #commonPrefixOf(order: Uint32Array, from: number, to: number, known: number): number {
    const first = order[from] as number;
    let common = this.keyBytes + this.nameBytesOf(first);
    for (let i = from + 1; i < to && common > known; i += 1) {
      const index = order[i] as number;
      let at = known;
      while (at < common && this.#byteAt(index, at) === this.#byteAt(first, at)) at += 1;
      common = at;
    }
    return common;
  }

  #insertionSort(order: Uint32Array, from: number, to: number, known: number): void {
    for (let i = from + 1; i < to; i += 1) {
      const index = order[i] as number;
      let at = i;
      for (; at > from && this.#isBelow(index, order[at - 1] as number, known); at -= 1)
        order[at] = order[at - 1] as number;
      order[at] = index;
    }
  }

  #isBelow(index: number, other: number, known: number): boolean {
    for (let at = known; ; at += 1) {
      const byte = this.#byteAt(index, at);
      const difference = byte - this.#byteAt(other, at);
      if (difference !== 0) return difference < 0;
      if (byte === 0) return false;
    }
  }
}

function grown<T extends Uint8Array | Uint32Array>(from: T, to: T): T {
  to.set(from);
  return to;
}
