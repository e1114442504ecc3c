import { copyPart, EMPTY_BYTES, type Steps } from "../../base/index.ts";
import type { Cursor } from "./cursor.ts";
import { ascendingIndexes, RadixSort } from "./radix-sort.ts";

/** The initial estimate of the length of an element's name and value. */
const BODY_BYTES = 24;
/** A list that grows gets room for at least this many more elements, because an allocation costs as much as ten. */
const SPARE_ELEMENTS = 128;

/**
 * The elements of a command that runs in steps. They are packed into one array, as key, name and value, and values may
 * differ in length. Elements are identified by their index, and an *order* lists such indexes.
 */
export class ElementList {
  readonly keyBytes: number;
  count = 0;
  bytes: Uint8Array;
  /** For each element, the offsets of its key and of its value in `bytes`. The end of the last element follows. */
  #offsets: Uint32Array;

  constructor(keyBytes: number, expected = 1) {
    this.keyBytes = keyBytes;
    this.bytes = new Uint8Array((keyBytes + BODY_BYTES) * expected);
    this.#offsets = new Uint32Array(2 * expected + 1);
  }

  keyAt(index: number): number {
    return this.#offsets[2 * index] as number;
  }

  nameAt(index: number): number {
    return (this.#offsets[2 * index] as number) + this.keyBytes;
  }

  valueAt(index: number): number {
    return this.#offsets[2 * index + 1] as number;
  }

  endOf(index: number): number {
    return this.#offsets[2 * index + 2] as number;
  }

  /** Returns a view, as do `nameOf` and `valueOf`. */
  keyOf(index: number): Uint8Array {
    return this.bytes.subarray(this.keyAt(index), this.nameAt(index));
  }

  nameOf(index: number): Uint8Array {
    return this.bytes.subarray(this.nameAt(index), this.valueAt(index));
  }

  valueOf(index: number): Uint8Array {
    return this.bytes.subarray(this.valueAt(index), this.endOf(index));
  }

  /** Appends a copy of the element. */
  add(key: Uint8Array, name: Uint8Array, value: Uint8Array = EMPTY_BYTES): void {
    this.addParts(key, 0, name, 0, name.length, value);
  }

  /** Appends the key and the name of the element at the cursor. */
  addCurrent(cursor: Cursor, value: Uint8Array = EMPTY_BYTES): void {
    if (!cursor.locate()) return this.add(cursor.key, cursor.name, value);
    this.addParts(cursor.page, cursor.keyFrom, cursor.page, cursor.nameFrom, cursor.valueFrom, value);
  }

  /** Like `add`, for a key and a name that are parts of other arrays. */
  addParts(keys: Uint8Array, keyAt: number, names: Uint8Array, from: number, to: number, value: Uint8Array): void {
    const { count, keyBytes } = this;
    const start = this.#offsets[2 * count] as number;
    const valueAt = start + keyBytes + to - from;
    const end = valueAt + value.length;
    if (end > this.bytes.length) this.bytes = grown(this.bytes, new Uint8Array(2 * end + SPARE_ELEMENTS * BODY_BYTES));
    if (2 * count + 3 > this.#offsets.length)
      this.#offsets = grown(this.#offsets, new Uint32Array(4 * count + 3 + 2 * SPARE_ELEMENTS));
    const { bytes } = this;
    copyPart(bytes, start, keys, keyAt, keyAt + keyBytes);
    copyPart(bytes, start + keyBytes, names, from, to);
    copyPart(bytes, valueAt, value, 0, value.length);
    this.#offsets[2 * count + 1] = valueAt;
    this.#offsets[2 * count + 2] = end;
    this.count = count + 1;
  }

  /** Returns the length of the common prefix of two elements, over key and name. */
  commonBytes(one: number, other: number): number {
    const { bytes } = this;
    const from = this.keyAt(one);
    const otherFrom = this.keyAt(other);
    const length = Math.min(this.valueAt(one) - from, this.valueAt(other) - otherFrom);
    let at = 0;
    while (at < length && bytes[from + at] === bytes[otherFrom + at]) at += 1;
    return at;
  }

  /** Whether two elements have the same key and name. */
  areEqual(one: number, other: number): boolean {
    const length = this.valueAt(one) - this.keyAt(one);
    return length === this.valueAt(other) - this.keyAt(other) && this.commonBytes(one, other) === length;
  }

  insertionOrder(): Uint32Array {
    return ascendingIndexes(this.count);
  }

  /** Returns the tree order, which is bytewise by key and name. Equal elements keep their order. */
  sorted(stepElements: number): Steps<Uint32Array> {
    return new RadixSort(this.bytes, this.#offsets, 2, this.count).inSteps(stepElements);
  }
}

function grown<T extends Uint8Array | Uint32Array>(from: T, to: T): T {
  to.set(from);
  return to;
}
