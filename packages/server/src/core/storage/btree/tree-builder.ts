import { EMPTY_BYTES, type Steps } from "../../base/index.ts";
import type { BufferedPages } from "./buffered-pages.ts";
import type { ElementBatch } from "./element-batch.ts";
import { bodyBytes } from "./entry-body.ts";
import { pageOfEntries } from "./page-copy.ts";
import { INNER_PAGE_BYTES, needsOverflow, type Shape } from "./shape.ts";

/** The fill factor of new pages, which leaves space for later inserts. */
const FILL_FACTOR = 0.8;
const U16_BYTES = 2;

/** A page that is being filled. */
class PageBuilder {
  readonly #height: number;
  readonly #shape: Shape;
  readonly #keyBytes: number;
  readonly #headerBytes: number;
  readonly #bytesMax: number;
  readonly #headers: Uint8Array;
  readonly #bodies: Uint8Array;
  #bodyBytes = 0;
  entries = 0;
  /** The number of elements in the page's subtree. */
  elementCount = 0;
  /** The lower bound of the elements in the page's subtree. */
  boundKey: Uint8Array;
  boundName: Uint8Array = EMPTY_BYTES;

  constructor(height: number, shape: Shape, limit: number) {
    const { keyBytes } = shape;
    this.#height = height;
    this.#shape = shape;
    this.#keyBytes = keyBytes;
    this.#headerBytes = keyBytes + U16_BYTES + (height === 0 ? 0 : 8);
    this.#bytesMax = limit * FILL_FACTOR;
    this.#headers = new Uint8Array(limit);
    this.#bodies = new Uint8Array(limit);
    this.boundKey = new Uint8Array(keyBytes);
  }

  /** True if an entry with a body of this size fits. */
  fits(bytes: number): boolean {
    return (this.entries + 1) * this.#headerBytes + this.#bodyBytes + bytes <= this.#bytesMax;
  }

  addElement(elements: ElementBatch, index: number, pages: BufferedPages, limit: number): void {
    const nameBytes = elements.nameBytesOf(index);
    elements.copyKey(index, this.#headers, this.#beginEntry());
    this.elementCount += 1;
    if (needsOverflow(this.#shape, nameBytes, elements.valueBytes, limit))
      return this.#addBody(pages.encodeBody(this.#shape, elements.nameOf(index), elements.valueOf(index), limit));
    const bodies = this.#bodies;
    const at = this.#bodyBytes;
    bodies[at] = nameBytes;
    bodies[at + 1] = nameBytes >>> 8;
    elements.copyName(index, bodies, at + U16_BYTES);
    elements.copyValue(index, bodies, at + U16_BYTES + nameBytes);
    this.#bodyBytes += U16_BYTES + nameBytes + elements.valueBytes;
  }

  addChild(key: Uint8Array, body: Uint8Array, child: number, elementCount: number): void {
    const headers = this.#headers;
    const at = this.#beginEntry();
    headers.set(key, at);
    for (let i = 0, from = at + this.#keyBytes + U16_BYTES; i < 4; i += 1) {
      headers[from + i] = child >>> (8 * i);
      headers[from + 4 + i] = elementCount >>> (8 * i);
    }
    this.elementCount += elementCount;
    this.#addBody(body);
  }

  /** Starts a new entry and returns the offset of its header. */
  #beginEntry(): number {
    const at = this.entries * this.#headerBytes;
    this.#headers[at + this.#keyBytes] = this.#bodyBytes;
    this.#headers[at + this.#keyBytes + 1] = this.#bodyBytes >>> 8;
    this.entries += 1;
    return at;
  }

  #addBody(body: Uint8Array): void {
    this.#bodies.set(body, this.#bodyBytes);
    this.#bodyBytes += body.length;
  }

  /** Encodes the entries added so far as a page. */
  encode(): Uint8Array {
    const headers = this.#headers.subarray(0, this.entries * this.#headerBytes);
    return pageOfEntries(
      this.#height,
      this.#keyBytes,
      this.entries,
      headers,
      this.#bodies.subarray(0, this.#bodyBytes),
    );
  }

  /** Starts the next page at the same height. */
  begin(boundKey: Uint8Array, boundName: Uint8Array): void {
    this.boundKey = boundKey;
    this.boundName = boundName;
    this.entries = 0;
    this.#bodyBytes = 0;
    this.elementCount = 0;
  }
}

/** Bulk-loads a B+tree from sorted elements, writing each page once, from left to right. */
export class TreeBuilder {
  readonly #pages: BufferedPages;
  readonly #shape: Shape;
  /** The page being filled at each height, starting with the leaf. */
  readonly #builders: PageBuilder[];

  constructor(pages: BufferedPages, shape: Shape) {
    this.#pages = pages;
    this.#shape = shape;
    this.#builders = [new PageBuilder(0, shape, shape.leafBytes)];
  }

  /** Builds the tree and returns its root. `order` lists the element indexes in tree order. */
  *build(elements: ElementBatch, order: Uint32Array, stepElements: number): Steps<Uint8Array> {
    const { keyBytes, leafBytes } = this.#shape;
    const [leaf] = this.#builders as [PageBuilder];
    for (let i = 0; i < order.length; i += 1) {
      if (i > 0 && i % stepElements === 0) yield;
      const index = order[i] as number;
      if (!leaf.fits(bodyBytes(this.#shape, elements.nameBytesOf(index), elements.valueBytes, leafBytes))) {
        this.#finish(leaf);
        // The separator is the shortest prefix that distinguishes the element from its predecessor.
        const length = elements.commonBytes(index, order[i - 1] as number) + 1 - keyBytes;
        leaf.begin(elements.keyOf(index), length > 0 ? elements.nameOf(index).subarray(0, length) : EMPTY_BYTES);
      }
      leaf.addElement(elements, index, this.#pages, leafBytes);
    }
    for (let height = 0; height < this.#builders.length - 1; height += 1)
      this.#finish(this.#builders[height] as PageBuilder);
    return (this.#builders.at(-1) as PageBuilder).encode();
  }

  /** Stores a finished page and adds it to its parent. */
  #finish(builder: PageBuilder): void {
    const { boundKey, boundName, elementCount } = builder;
    const child = this.#pages.add(builder.encode());
    const height = this.#builders.indexOf(builder) + 1;
    let parent = this.#builders[height];
    if (parent === undefined) {
      parent = new PageBuilder(height, this.#shape, INNER_PAGE_BYTES);
      this.#builders.push(parent);
    }
    if (!parent.fits(bodyBytes(this.#shape, boundName.length, 0, INNER_PAGE_BYTES))) {
      this.#finish(parent);
      parent.begin(boundKey, boundName);
    }
    // The first entry of a page needs no separator, because the parent holds that bound.
    const name = parent.entries === 0 ? EMPTY_BYTES : boundName;
    parent.addChild(
      boundKey,
      this.#pages.encodeBody(this.#shape, name, EMPTY_BYTES, INNER_PAGE_BYTES),
      child,
      elementCount,
    );
  }
}
