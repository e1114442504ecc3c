import { EMPTY_BYTES, runToEnd, type Steps } from "../../base/index.ts";
import { compareKeys } from "./page.ts";
import { ascendingIndexes, RadixSort } from "./radix-sort.ts";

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

  /** Compares the key at an offset of a page with that of an element. */
  compareKey(page: Uint8Array, at: number, index: number): number {
    return compareKeys(page, at, this.#bytes, this.#starts[index] as number, this.keyBytes);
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
    return ascendingIndexes(this.count);
  }

  /** Returns the element indexes in tree order, which is bytewise by key and name. */
  sorted(): Uint32Array {
    return runToEnd(this.sortedInSteps(Number.POSITIVE_INFINITY));
  }

  sortedInSteps(stepElements: number): Steps<Uint32Array> {
    return new RadixSort(this.#bytes, this.#starts, 1, this.count).inSteps(stepElements);
  }
}

function grown<T extends Uint8Array | Uint32Array>(from: T, to: T): T {
  to.set(from);
  return to;
}
