import { copyPart } from "../../base/index.ts";
import { PAGE_HEADER_BYTES, putU16 } from "./page.ts";
import { needsOverflow, type Shape } from "./shape.ts";

/** More than any head row without pages has. The store therefore copies a payload, and does not keep its buffer. */
const BUFFER_BYTES = 8192;
/** The flags, the number of trees and the length of the leaf. */
const HEAD_BYTES = 4;
/** The offset of an entry's body, and the length of its name. */
const ENTRY_OVERHEAD_BYTES = 4;

/** True if a tree of these elements is one leaf without overflow pages. The sizes are those of names and values. */
export const fitsOneLeaf = (shape: Shape, count: number, bytes: number, largestBytes: number): boolean =>
  PAGE_HEADER_BYTES + count * (shape.keyBytes + ENTRY_OVERHEAD_BYTES) + bytes <= shape.leafBytes &&
  !needsOverflow(shape, largestBytes, 0, shape.leafBytes);

/**
 * Builds the head rows of new collections that have no pages, one after another in the same buffers. The bytes are
 * those that inserting the elements into a `BufferedCollection` gives.
 */
export class InlineCollectionBuilder {
  readonly #shape: Shape;
  /** The key, the name and the value of each element. */
  readonly #elements = new Uint8Array(BUFFER_BYTES);
  /** The offset of each element, followed by the end of the last one. */
  readonly #starts: number[] = [0];
  readonly #nameEnds: number[] = [];
  /** The indexes of the elements in tree order. */
  readonly #order: number[] = [];
  readonly #head = new Uint8Array(BUFFER_BYTES);
  count = 0;

  constructor(shape: Shape) {
    this.#shape = shape;
  }

  reset(): void {
    this.count = 0;
  }

  /** A tree without keys appends the element. Returns false, and needs a `reset`, if it does not fit or is a duplicate. */
  add(key: Uint8Array, name: Uint8Array, value: Uint8Array): boolean {
    const { count } = this;
    const start = this.#starts[count] as number;
    const bytes = name.length + value.length;
    if (!fitsOneLeaf(this.#shape, count + 1, start - count * key.length + bytes, bytes)) return false;
    const nameEnd = start + key.length + name.length;
    copyPart(this.#elements, start, key, 0, key.length);
    copyPart(this.#elements, start + key.length, name, 0, name.length);
    copyPart(this.#elements, nameEnd, value, 0, value.length);
    this.#nameEnds[count] = nameEnd;
    this.#starts[count + 1] = nameEnd + value.length;
    let at = count;
    for (; at > 0 && key.length > 0; at -= 1) {
      const previous = this.#order[at - 1] as number;
      const difference = this.#compare(previous, count, 0);
      if (difference === 0) return false;
      if (difference < 0) break;
      this.#order[at] = previous;
    }
    this.#order[at] = count;
    this.count += 1;
    return true;
  }

  /** True if the last element's name has been added before, with any key. */
  repeatsName(): boolean {
    const last = this.count - 1;
    for (let at = 0; at < last; at += 1) if (this.#compare(at, last, this.#shape.keyBytes) === 0) return true;
    return false;
  }

  /** Compares the keys and names of two elements, from this offset on. */
  #compare(one: number, other: number, offset: number): number {
    const from = this.#starts[one] as number;
    const otherFrom = this.#starts[other] as number;
    const length = (this.#nameEnds[one] as number) - from;
    const otherLength = (this.#nameEnds[other] as number) - otherFrom;
    for (let at = offset; at < length && at < otherLength; at += 1) {
      const difference = (this.#elements[from + at] as number) - (this.#elements[otherFrom + at] as number);
      if (difference !== 0) return difference;
    }
    return length - otherLength;
  }

  /** Returns the payload of the head row, which is valid until the next call. */
  encode(typeData: Uint8Array): Uint8Array {
    const head = this.#head;
    const { keyBytes } = this.#shape;
    let header = HEAD_BYTES + PAGE_HEADER_BYTES;
    const bodies = header + this.count * (keyBytes + 2);
    let body = bodies;
    for (let at = 0; at < this.count; at += 1, header += keyBytes + 2) {
      const index = this.#order[at] as number;
      const name = (this.#starts[index] as number) + keyBytes;
      const end = this.#starts[index + 1] as number;
      copyPart(head, header, this.#elements, name - keyBytes, name);
      putU16(head, header + keyBytes, body - bodies);
      putU16(head, body, (this.#nameEnds[index] as number) - name);
      copyPart(head, body + 2, this.#elements, name, end);
      body += 2 + end - name;
    }
    // There is one tree. The flags and the page's height stay 0.
    head[1] = 1;
    putU16(head, 2, body - HEAD_BYTES);
    head[HEAD_BYTES + 1] = keyBytes;
    putU16(head, HEAD_BYTES + 2, this.count);
    copyPart(head, body, typeData, 0, typeData.length);
    return head.subarray(0, body + typeData.length);
  }
}
