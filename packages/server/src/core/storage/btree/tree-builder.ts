import { EMPTY_BYTES } from "../../base/index.ts";
import type { BufferedPages } from "./buffered-pages.ts";
import type { ElementBatch } from "./element-batch.ts";
import { bodyBytes } from "./entry-body.ts";
import { pageOfEntries } from "./page-copy.ts";
import { type EntryShape, INNER_BYTES, needsOverflowPage, type Shape } from "./shape.ts";

/** The fill factor of new pages, which leaves space for later inserts. */
const FILL_FACTOR = 0.8;
const U16_BYTES = 2;

/** A page that is being filled. */
class OpenPage {
  readonly #height: number;
  readonly #shape: EntryShape;
  readonly #keyBytes: number;
  readonly #slotBytes: number;
  readonly #bytesMax: number;
  readonly #slots: Uint8Array;
  readonly #bodies: Uint8Array;
  #bodyBytes = 0;
  entries = 0;
  /** The number of elements in the page's subtree. */
  elementCount = 0;
  /** The lower bound of the elements in the page's subtree. */
  boundKey: Uint8Array;
  boundName: Uint8Array = EMPTY_BYTES;

  constructor(height: number, shape: EntryShape, limit: number) {
    const { keyBytes } = shape;
    this.#height = height;
    this.#shape = shape;
    this.#keyBytes = keyBytes;
    this.#slotBytes = keyBytes + U16_BYTES + (height === 0 ? 0 : 8);
    this.#bytesMax = limit * FILL_FACTOR;
    this.#slots = new Uint8Array(limit);
    this.#bodies = new Uint8Array(limit);
    this.boundKey = new Uint8Array(keyBytes);
  }

  /** True if an entry with a body of this size fits. */
  fits(bytes: number): boolean {
    return (this.entries + 1) * this.#slotBytes + this.#bodyBytes + bytes <= this.#bytesMax;
  }

  addMember(list: ElementBatch, member: number, pages: BufferedPages, limit: number): void {
    const nameBytes = list.nameBytesOf(member);
    list.copyKey(member, this.#slots, this.#beginEntry());
    this.elementCount += 1;
    if (needsOverflowPage(this.#shape, nameBytes, list.valueBytes, limit))
      return this.#addBody(pages.bodyOf(this.#shape, list.nameOf(member), list.valueOf(member), limit));
    const bodies = this.#bodies;
    const at = this.#bodyBytes;
    bodies[at] = nameBytes;
    bodies[at + 1] = nameBytes >>> 8;
    list.copyName(member, bodies, at + U16_BYTES);
    list.copyValue(member, bodies, at + U16_BYTES + nameBytes);
    this.#bodyBytes += U16_BYTES + nameBytes + list.valueBytes;
  }

  addChild(key: Uint8Array, body: Uint8Array, child: number, elementCount: number): void {
    const slots = this.#slots;
    const at = this.#beginEntry();
    slots.set(key, at);
    for (let i = 0, from = at + this.#keyBytes + U16_BYTES; i < 4; i += 1) {
      slots[from + i] = child >>> (8 * i);
      slots[from + 4 + i] = elementCount >>> (8 * i);
    }
    this.elementCount += elementCount;
    this.#addBody(body);
  }

  /** Starts a new entry and returns the offset of its slot. */
  #beginEntry(): number {
    const at = this.entries * this.#slotBytes;
    this.#slots[at + this.#keyBytes] = this.#bodyBytes;
    this.#slots[at + this.#keyBytes + 1] = this.#bodyBytes >>> 8;
    this.entries += 1;
    return at;
  }

  #addBody(body: Uint8Array): void {
    this.#bodies.set(body, this.#bodyBytes);
    this.#bodyBytes += body.length;
  }

  /** Encodes the entries added so far as a page. */
  page(): Uint8Array {
    const slots = this.#slots.subarray(0, this.entries * this.#slotBytes);
    return pageOfEntries(this.#height, this.#keyBytes, this.entries, slots, this.#bodies.subarray(0, this.#bodyBytes));
  }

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
  readonly #open: OpenPage[];

  constructor(pages: BufferedPages, shape: Shape) {
    this.#pages = pages;
    this.#shape = shape;
    this.#open = [new OpenPage(0, shape, shape.leafBytes)];
  }

  /** Builds the tree and returns its root. `order` lists the element indexes in tree order. */
  build(list: ElementBatch, order: Uint32Array): Uint8Array {
    const { keyBytes, leafBytes } = this.#shape;
    const [leaf] = this.#open as [OpenPage];
    for (let i = 0; i < order.length; i += 1) {
      const member = order[i] as number;
      if (!leaf.fits(bodyBytes(this.#shape, list.nameBytesOf(member), list.valueBytes, leafBytes))) {
        this.#close(leaf);
        // The separator is the shortest prefix that distinguishes the element from its predecessor.
        const length = list.commonBytes(member, order[i - 1] as number) + 1 - keyBytes;
        leaf.begin(list.keyOf(member), length > 0 ? list.nameOf(member).subarray(0, length) : EMPTY_BYTES);
      }
      leaf.addMember(list, member, this.#pages, leafBytes);
    }
    for (let height = 0; height < this.#open.length - 1; height += 1) this.#close(this.#open[height] as OpenPage);
    return (this.#open.at(-1) as OpenPage).page();
  }

  /** Stores a finished page and adds it to its parent. */
  #close(open: OpenPage): void {
    const { boundKey, boundName, elementCount } = open;
    const child = this.#pages.add(open.page());
    const height = this.#open.indexOf(open) + 1;
    let parent = this.#open[height];
    if (parent === undefined) {
      parent = new OpenPage(height, this.#shape, INNER_BYTES);
      this.#open.push(parent);
    }
    if (!parent.fits(bodyBytes(this.#shape, boundName.length, 0, INNER_BYTES))) {
      this.#close(parent);
      parent.begin(boundKey, boundName);
    }
    // The first entry of a page needs no separator, because the parent holds that bound.
    const name = parent.entries === 0 ? EMPTY_BYTES : boundName;
    parent.addChild(boundKey, this.#pages.bodyOf(this.#shape, name, EMPTY_BYTES, INNER_BYTES), child, elementCount);
  }
}
