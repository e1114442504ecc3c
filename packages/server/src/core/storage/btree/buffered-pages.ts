import { assert, type Slot } from "../../base/index.ts";
import { abortCommand } from "./abort.ts";
import { encodeBody, overflowCountAt, overflowPageAt } from "./entry-body.ts";
import { heightOf } from "./page.ts";
import { allocatePage, separateNextPages } from "./page-allocator.ts";
import type { PageEdit } from "./page-edit.ts";
import type { Numbering, PageCounter } from "./page-numbers.ts";
import type { PageStore } from "./page-store.ts";
import type { Shape } from "./shape.ts";
import type { UnlinkedPage } from "./unlinked-pages.ts";

/** A leaf that the command edits in place: `page` is a view of the start of `buffer`, into which it can grow. */
interface GrowingLeaf {
  page: Uint8Array;
  readonly buffer: Uint8Array;
  /** Caches `buffer.buffer`, because that getter calls into the runtime. */
  readonly memory: ArrayBufferLike;
}

/** The work that is charged for looking up whether a page number is free. */
const LOOKUP_WORK_BYTES = 512;

/** Beyond this many buffered pages, memory matters more than the cost of allocating them. */
const SHARING_PAGES_MAX = 256;
/** More pages may share buffers while all their versions have at most this size, if they die with their command. */
const SHARING_BYTES_MAX: number = 4 * 1024 * 1024;

const NO_PAGES: readonly UnlinkedPage[] = [];
const NO_CHANGES: ReadonlyMap<number, Uint8Array | null> = new Map();

/**
 * A collection's pages as a command on the slow path sees them: the pages in the store, overlaid with the command's own
 * changes. The store changes only when the caller stores `changes`, `edits` and `unlinked`.
 *
 * A change is held in one of two forms. The first small change to a stored page is only recorded in `edits`, which
 * saves a copy of the page. A page that is read again after that, or is new, or needs a larger change, is buffered:
 * `changes` holds its whole new contents.
 */
export class BufferedPages {
  readonly #store: PageStore;
  readonly #slot: Slot;
  /** The collection's value id. */
  readonly #id: number;
  readonly counter: PageCounter;
  /** Temporary collections have none, because one command cannot use up the numbers. */
  numbering: Numbering | undefined = undefined;
  /**
   * True if the lookup of a number has aborted the command. That can leave a tree half changed, so the handler must not
   * search it for further pages to prefetch.
   */
  #isTorn = false;
  /** True if some leaves may have overflow pages, so that leaves must be read before they are deleted. */
  hasOverflowPages: boolean;
  #changes: Map<number, Uint8Array | null> | undefined = undefined;
  /** The total size of all versions of the buffered pages. */
  #bufferedBytes = 0;
  /** The roots of the subtrees that the command has removed. */
  unlinked: readonly UnlinkedPage[] = NO_PAGES;
  /** Pending edits of pages that are not buffered. */
  readonly edits: PageEdit[] = [];
  /** True if a pending edit adds an entry to an inner page. Searches must then apply the pending edits. */
  hasNewEntries = false;
  /** Exists after `copyEachLeafOnce`. It is indexed by page number, and includes roots. */
  #growingLeaves: Map<number, GrowingLeaf> | undefined = undefined;

  constructor(store: PageStore, slot: Slot, id: number, counter: PageCounter, hasOverflowPages: boolean) {
    this.#store = store;
    this.#slot = slot;
    this.#id = id;
    this.counter = counter;
    this.hasOverflowPages = hasOverflowPages;
  }

  /** The buffered pages. Null marks a deleted page. */
  get changes(): ReadonlyMap<number, Uint8Array | null> {
    return this.#changes ?? NO_CHANGES;
  }

  /**
   * True if the page is in memory. Otherwise the page is queued, so that several missing pages are fetched together.
   */
  has(number: number): boolean {
    return this.isBuffered(number) || this.#readStored(number) !== undefined;
  }

  /** See `PagePrefetcher.peek`. Pending edits are not applied. */
  peek(number: number, bytes: number): Uint8Array | undefined {
    if (this.isBuffered(number)) return this.changes.get(number) ?? undefined;
    return this.#store.peekPage(this.#slot, this.#id, number, bytes);
  }

  onElementView(): void {
    this.#store.onElementView?.();
  }

  #readStored(number: number): Uint8Array | undefined {
    return this.#store.page(this.#slot, this.#id, number);
  }

  /** Returns the current contents of a page. Aborts the command if the page is not in memory. */
  read(number: number): Uint8Array {
    const page = this.#readUnedited(number);
    return this.edits.length === 0 ? page : this.#applyEdits(number, page);
  }

  /** Works like `read`, but does not apply the edits of an inner page. A search by key does not use its counts. */
  readForSearch(number: number): Uint8Array {
    const page = this.#readUnedited(number);
    return heightOf(page) > 0 || this.edits.length === 0 ? page : this.#applyEdits(number, page);
  }

  /** If the page has pending edits, replaces them with a buffered copy of the page that contains them. */
  #applyEdits(number: number, page: Uint8Array): Uint8Array {
    const edited = this.editedCopy(number, page);
    if (edited === undefined) return page;
    this.put(number, edited);
    return edited;
  }

  #readUnedited(number: number): Uint8Array {
    if (this.#isTorn) abortCommand();
    const changed = this.#changes?.get(number);
    if (changed !== undefined) {
      assert(changed !== null, "no tree references a deleted page");
      this.#store.meter?.add(changed.length);
      return changed;
    }
    return this.#readStored(number) ?? abortCommand();
  }

  /** Returns a copy of the page with its pending edits applied, or undefined if it has none. */
  editedCopy(number: number, page: Uint8Array): Uint8Array | undefined {
    let changed: Uint8Array | undefined;
    for (const edit of this.edits) if (edit.number === number) changed = edit.applyToCopy(changed ?? page);
    return changed;
  }

  /**
   * Speeds up a command that changes many elements: from now on, a buffered leaf is edited in place instead of being
   * copied for each change. The caller must therefore not keep a view of a key, name or value across a change, and must
   * not pass such a view to a change.
   */
  copyEachLeafOnce(): void {
    this.#growingLeaves ??= new Map();
  }

  /** Returns the result of editing a root or a buffered leaf, which may grow to `leafBytes`. */
  editedLeaf(edit: PageEdit, leafBytes: number): Uint8Array {
    const { number, page, lengthAfter } = edit;
    if (this.#growingLeaves === undefined) return edit.applyToCopy(page);
    let leaf = this.#growingLeaves.get(number);
    if (leaf?.page !== page || lengthAfter > leaf.buffer.length) {
      const buffer = allocatePage(Math.max(page.length, lengthAfter, leafBytes));
      buffer.set(page);
      leaf = { page: buffer, buffer, memory: buffer.buffer };
      this.#growingLeaves.set(number, leaf);
    }
    edit.applyInPlace(leaf.buffer);
    if (leaf.page.length !== lengthAfter) leaf.page = new Uint8Array(leaf.memory, leaf.buffer.byteOffset, lengthAfter);
    return leaf.page;
  }

  /** True if `changes` has the page. Nothing outside this command refers to such a page. */
  isBuffered(number: number): boolean {
    return this.#changes !== undefined && this.#changes.has(number);
  }

  /** Adds a new page and returns its number. */
  add(page: Uint8Array): number {
    const number = this.#takeNumbers(1);
    this.put(number, page);
    return number;
  }

  #takeNumbers(count: number): number {
    const first = this.counter.take(count, this) ?? this.numbering?.refuse();
    assert(first !== undefined, "a temporary collection has free page numbers");
    return first;
  }

  /** A number that this command has freed is not free yet, because a cursor may still refer to it. */
  isFree(number: number): boolean {
    if (this.isBuffered(number)) return false;
    if (this.#id === 0) return true;
    const isWithinLimits = this.numbering?.mayWrap !== true || this.#store.charge(LOOKUP_WORK_BYTES);
    const isFree = isWithinLimits ? this.#store.isPageFree(this.#slot, this.#id, number) : undefined;
    if (isFree !== undefined) return isFree;
    this.#isTorn = true;
    return abortCommand();
  }

  chargeCopy(bytes: number): void {
    if (!this.#store.charge(bytes)) abortCommand();
  }

  get overflowPageBytes(): number {
    return this.#store.paging.rowBytesMax;
  }

  numberOverflowPages(count: number): number {
    this.hasOverflowPages = true;
    return this.#takeNumbers(count);
  }

  /** Encodes an entry's body for a page of at most `limit` bytes, and adds overflow pages if the entry needs them. */
  encodeBody(shape: Shape, name: Uint8Array, value: Uint8Array, limit: number): Uint8Array {
    return encodeBody(shape, name, value, limit, this);
  }

  put(number: number, page: Uint8Array): void {
    this.#buffer(number, page);
  }

  delete(number: number): void {
    this.#buffer(number, null);
  }

  #buffer(number: number, page: Uint8Array | null): void {
    this.#store.meter?.add(page?.length ?? 0);
    if (this.edits.length > 0) this.forgetEdits(number);
    if (this.#changes === undefined) this.#changes = new Map();
    this.#changes.set(number, page);
    this.#bufferedBytes += page?.length ?? 0;
    if (this.#changes.size <= SHARING_PAGES_MAX) return;
    if (this.#bufferedBytes > SHARING_BYTES_MAX || this.#store.keepsPages === true) separateNextPages();
    if (this.#growingLeaves?.get(number)?.page !== page) this.#growingLeaves?.delete(number);
  }

  /** Drops the pending edits of a page that is being replaced or deleted. */
  forgetEdits(number: number): void {
    const { edits } = this;
    let kept = 0;
    for (const edit of edits) {
      if (edit.number === number) continue;
      edits[kept] = edit;
      kept += 1;
    }
    while (edits.length > kept) edits.pop();
  }

  /** Unlinks the subtree with this root, for later garbage collection. */
  unlink(number: number, height: number): void {
    const { hasOverflowPages } = this;
    if (this.unlinked === NO_PAGES) this.unlinked = [];
    (this.unlinked as UnlinkedPage[]).push({
      page: number,
      mayHaveLinks: height > 0 || hasOverflowPages,
      hasOverflowPages,
    });
  }

  /** Deletes the overflow pages of the page's entries in the range [first, end), which are being removed. */
  deleteOverflowPages(page: Uint8Array, first: number, end: number): void {
    if (!this.hasOverflowPages) return;
    for (let i = first; i < end; i += 1) {
      for (let left = overflowCountAt(page, i); left > 0; left -= 1) this.delete(overflowPageAt(page, i) + left - 1);
    }
  }
}
