/**
 * A large string is stored like a sparse file with two layers of indirect blocks (docs/formats/values.md). The number
 * of a data page follows from its offset. Page maps say which data pages exist, and a root map in the head row says
 * which page maps exist. Bytes that no page holds are zeros.
 *
 * The head row has the same layout as that of a collection (`head-row.ts`), so the code that copies or frees a
 * collection's pages works on strings too. The root map takes the place of a root leaf, and the type-specific data is:
 *
 *   u32 length of the string | u8 log2 of the page size
 */

import { assert, ByteWriter, bytesEqual, EMPTY_BYTES, u32At } from "../../base/index.ts";
import { type EncodedChanges, HAS_UNSHARED_ID, HAS_VALUE_ID, ID_AND_NEXT_PAGE_BYTES, idOf } from "./head-row.ts";
import { putU32 } from "./page.ts";
import { allocatePage, copyOf } from "./page-allocator.ts";
import { PageEdit } from "./page-edit.ts";
import { byteWithBit, emptyPageMap, hasBit, mappedPages, offsetOfBit } from "./page-map.ts";

const FIRST_MAP_PAGE = 16;
const FIRST_DATA_PAGE: number = 2 ** 20;
const MAP_SHIFT = 12;
const MAP_MASK: number = 2 ** MAP_SHIFT - 1;
/** The root map follows the flags, the value id, the next page number, the number of trees and the map's length. */
const ROOT_AT: number = 1 + ID_AND_NEXT_PAGE_BYTES + 1 + 2;
const TYPE_DATA_BYTES = 5;

const EMPTY_ROOT = emptyPageMap(1, FIRST_MAP_PAGE);
const out = new ByteWriter(64);

/** Returns the length of the string with this head row. */
export const pagedStringLength = (head: Uint8Array): number => u32At(head, head.length - TYPE_DATA_BYTES);

/** Returns the offset in the string at which a page starts. It is negative for a page map. */
export const dataPageOffset = (head: Uint8Array, page: number): number =>
  (page - FIRST_DATA_PAGE) * 2 ** (head[head.length - 1] as number);

/** One command's access to the pages of the strings in one slot. */
export interface StringPages {
  /** Returns undefined, and queues the page for fetching, if the page is not in memory. */
  page(valueId: number, page: number): Uint8Array | undefined;
  /** Charges the command for work. Returns false if it has exceeded its limits. */
  charge(bytes: number): boolean;
  allocateValueId(): number;
}

/** Stored bytes of a string, and their offset in it. */
export interface Extent {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** A page that the command has read or written. */
interface OpenPage {
  bytes: Uint8Array;
  /** Who owns `bytes`: the store, the caller of `write`, or this string, which may then change them in place. */
  owner: "store" | "caller" | "string";
  /** The only change so far to a page of the store. It is not yet part of `bytes`. */
  edit: PageEdit | undefined;
}

/**
 * A string in pages, opened by one command. Changes take effect only when the caller stores the result of
 * `encodeChanges`. If a method reports that pages are missing, it has queued those whose numbers it knows, and the
 * command must abort.
 */
export class PagedString {
  length: number;
  readonly pageBytes: number;
  readonly #store: StringPages;
  /** 0 for a new string. */
  readonly #id: number;
  readonly #shift: number;
  #root: Uint8Array;
  /** Null marks a page that is not in memory. */
  readonly #open: Map<number, OpenPage | null> = new Map();

  /** Opens the string with this head row. Without one, it creates an empty string with pages of `newPageBytes`. */
  constructor(store: StringPages, head: Uint8Array | undefined, newPageBytes: number) {
    this.#store = store;
    this.#id = head === undefined ? 0 : idOf(head);
    this.length = head === undefined ? 0 : pagedStringLength(head);
    this.#shift = head === undefined ? Math.log2(newPageBytes) : (head[head.length - 1] as number);
    assert(this.#shift !== 0, "a document in chunks is not opened as a string");
    this.pageBytes = 1 << this.#shift;
    this.#root = head === undefined ? EMPTY_ROOT : head.subarray(ROOT_AT, head.length - TYPE_DATA_BYTES);
  }

  /** True if the string has never been stored in pages. */
  get isNew(): boolean {
    return this.#id === 0;
  }

  /** Returns undefined if a page is missing. */
  byteAt(offset: number): number | undefined {
    const index = offset >>> this.#shift;
    const map = this.#mapOf(index);
    if (map === undefined) return undefined;
    const openBefore = this.#open.size;
    const page = hasBit(map, index & MAP_MASK) ? this.#page(FIRST_DATA_PAGE + index) : EMPTY_BYTES;
    // As in `extents`, a missing page is charged, but only the first time.
    if (page === undefined && this.#open.size > openBefore) this.#store.charge(this.pageBytes);
    return page === undefined ? undefined : (page[offset & (this.pageBytes - 1)] ?? 0);
  }

  /**
   * Returns the stored bytes in the range `[from, to)` in order, or undefined if pages are missing. The extents are
   * views of pages, so a reply must not refer to them.
   */
  extents(from: number, to: number): Extent[] | undefined {
    const extents: Extent[] = [];
    let isComplete = true;
    for (let index = from >>> this.#shift; from < to && index * this.pageBytes < to; index += 1) {
      const map = this.#mapOf(index);
      if (map === undefined) isComplete = false;
      if (map === undefined || map.length === 0) index |= MAP_MASK;
      else if (hasBit(map, index & MAP_MASK)) {
        const page = this.#page(FIRST_DATA_PAGE + index);
        if (page === undefined) {
          // A missing page is charged too, so that a command never fetches more than it may read.
          if (!this.#store.charge(this.pageBytes)) return undefined;
          isComplete = false;
          continue;
        }
        const start = index * this.pageBytes;
        const isWhole = from <= start && start + page.length <= to;
        const bytes = isWhole ? page : page.subarray(Math.max(0, from - start), to - start);
        if (bytes.length > 0) extents.push({ offset: Math.max(from, start), bytes });
      }
    }
    return isComplete ? extents : undefined;
  }

  /** Returns a copy of the range `[from, to)`, or undefined if pages are missing. The range may extend past the end. */
  read(from: number, to: number): Uint8Array | undefined {
    const extents = this.extents(from, to);
    if (extents === undefined) return undefined;
    let zeros = to - from;
    for (const { bytes } of extents) zeros -= bytes.length;
    if (!this.#store.charge(zeros)) return undefined;
    const copy = new Uint8Array(to - from);
    for (const { offset, bytes } of extents) copy.set(bytes, offset - from);
    return copy;
  }

  /**
   * Overwrites a range and extends the string if needed. Returns false if pages are missing, which cannot happen in a
   * new string. The caller must leave `bytes` unchanged until the result of `encodeChanges` is stored.
   */
  write(offset: number, bytes: Uint8Array): boolean {
    let isComplete = true;
    for (let done = 0; done < bytes.length; ) {
      const at = (offset + done) & (this.pageBytes - 1);
      const count = Math.min(this.pageBytes - at, bytes.length - done);
      const part = count === bytes.length ? bytes : bytes.subarray(done, done + count);
      if (!this.#writePage((offset + done) >>> this.#shift, at, part)) isComplete = false;
      done += count;
    }
    this.length = Math.max(this.length, offset + bytes.length);
    return isComplete;
  }

  /** Returns the number of data pages, or undefined if maps are missing. */
  countPages(): number | undefined {
    const maps = mappedPages(this.#root).map((number) => this.#page(number));
    return maps.every((map) => map !== undefined)
      ? maps.reduce((sum, map) => sum + mappedPages(map).length, 0)
      : undefined;
  }

  /** Encodes the new state. Unless `copiesArguments` is set, new pages may be views of the arguments of `write`. */
  encodeChanges(copiesArguments: boolean): EncodedChanges {
    const pages = new Map<number, Uint8Array>();
    const edits: PageEdit[] = [];
    for (const [number, page] of this.#open) {
      if (page === null) continue;
      if (page.edit !== undefined) edits.push(page.edit);
      if (page.owner === "store") continue;
      pages.set(number, copiesArguments && page.owner === "caller" ? copyOf(page.bytes) : page.bytes);
    }
    const id = this.#id === 0 ? this.#store.allocateValueId() : this.#id;
    out.reset();
    out.u8(HAS_VALUE_ID | HAS_UNSHARED_ID);
    out.u64(id);
    // The next page number is unused, because a string's page numbers follow from offsets. The number of trees is 1.
    out.u32(0);
    out.u8(1);
    out.u16(this.#root.length);
    out.bytes(this.#root);
    out.u32(this.length);
    out.u8(this.#shift);
    return { payload: copyOf(out.view()), id, pages, edits, unlinked: [] };
  }

  #writePage(index: number, at: number, bytes: Uint8Array): boolean {
    const map = this.#mapOf(index);
    if (map === undefined) return false;
    const number = FIRST_DATA_PAGE + index;
    const exists = hasBit(map, index & MAP_MASK);
    if (exists && bytes.length < this.pageBytes) {
      if (this.#page(number) === undefined) return false;
      this.#change(number, at, bytes);
    } else if (exists || !isZero(bytes)) {
      if (!exists) this.#addToMap(index, map);
      this.#open.set(number, {
        bytes: at === 0 ? bytes : withBytes(EMPTY_BYTES, at, bytes),
        owner: "caller",
        edit: undefined,
      });
    }
    return true;
  }

  /** Returns the map that covers a data page. The result is empty if there is no such map. */
  #mapOf(index: number): Uint8Array | undefined {
    const bit = index >>> MAP_SHIFT;
    return hasBit(this.#root, bit) ? this.#page(FIRST_MAP_PAGE + bit) : EMPTY_BYTES;
  }

  #addToMap(index: number, map: Uint8Array): void {
    const rootBit = index >>> MAP_SHIFT;
    const number = FIRST_MAP_PAGE + rootBit;
    if (map.length === 0) {
      this.#root = withBytes(this.#root, offsetOfBit(rootBit), Uint8Array.of(byteWithBit(this.#root, rootBit)));
      const bytes = emptyPageMap(0, FIRST_DATA_PAGE + (index & ~MAP_MASK));
      this.#open.set(number, { bytes, owner: "string", edit: undefined });
    }
    const bit = index & MAP_MASK;
    this.#change(number, offsetOfBit(bit), Uint8Array.of(byteWithBit(map, bit)));
  }

  /** Returns the present contents of a page that exists. */
  #page(number: number): Uint8Array | undefined {
    const page = this.#open.get(number);
    if (page === undefined) {
      const bytes = this.#store.page(this.#id, number);
      this.#open.set(number, bytes === undefined ? null : { bytes, owner: "store", edit: undefined });
      return bytes;
    }
    if (page?.edit !== undefined) {
      page.bytes = page.edit.applyToCopy(page.bytes);
      page.owner = "string";
      page.edit = undefined;
    }
    return page?.bytes;
  }

  /** Changes a page that `#page` has just returned. A single change of a stored page needs no copy. */
  #change(number: number, at: number, bytes: Uint8Array): void {
    const page = this.#open.get(number) as OpenPage;
    if (page.owner === "store") page.edit = PageEdit.ofBytes(number, page.bytes, at, bytes);
    else if (page.owner === "string" && at + bytes.length <= page.bytes.length) page.bytes.set(bytes, at);
    else {
      page.bytes = withBytes(page.bytes, at, bytes);
      page.owner = "string";
    }
  }
}

/**
 * Returns the changes that turn the string with this head row from `before` into `after`, without reading a page.
 * Returns undefined if a page may have to be added or removed, which would need the page maps.
 */
export function changedStringPages(
  head: Uint8Array,
  before: Uint8Array,
  after: Uint8Array,
): EncodedChanges | undefined {
  const pageBytes = 1 << (head[head.length - 1] as number);
  if (Math.ceil(before.length / pageBytes) !== Math.ceil(after.length / pageBytes)) return undefined;
  const pages = new Map<number, Uint8Array>();
  for (let at = 0; at < after.length; at += pageBytes) {
    const oldPage = before.subarray(at, at + pageBytes);
    const newPage = after.subarray(at, at + pageBytes);
    if (bytesEqual(oldPage, newPage)) continue;
    if (isZero(oldPage)) return undefined;
    pages.set(FIRST_DATA_PAGE + at / pageBytes, copyOf(newPage));
  }
  const payload = copyOf(head);
  putU32(payload, payload.length - TYPE_DATA_BYTES, after.length);
  return { payload, id: idOf(head), pages, edits: [], unlinked: [] };
}

/** Returns a copy of the page with `bytes` at offset `at`, padded with zeros if needed. */
function withBytes(page: Uint8Array, at: number, bytes: Uint8Array): Uint8Array {
  const copy = allocatePage(Math.max(page.length, at + bytes.length));
  copy.set(page);
  copy.set(bytes, at);
  return copy;
}

function isZero(bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i += 1) if (bytes[i] !== 0) return false;
  return true;
}
