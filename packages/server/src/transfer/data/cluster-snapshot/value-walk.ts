import type { Semaphore } from "async-mutex";
import { assert, type Slot } from "../../../core/base/index.ts";
import {
  childrenOf,
  chunksOf,
  type Element,
  elementAt,
  entryCountOf,
  heightOf,
  idOf,
  isChunkedBlob,
  mappedPages,
  type OverflowPages,
  overflowOf,
  PagedString,
  pagedStringLength,
  type Root,
  rootsOf,
} from "../../../core/storage/btree/index.ts";
import { CHUNK_BYTES, LEAVES_AT_ONCE_MAX, SMALL_PAGED_BYTES_MAX, UNSPOOLED_BYTES_MAX } from "../limits.ts";
import { UnreadableKey } from "../reading/source.ts";
import { holeOf } from "../values/holes.ts";
import type { PageLoader } from "./page-loader.ts";

/** No leaf or inner page is larger. */
const TREE_PAGE_BYTES = 4_096;
export const CORRUPT_VALUE_REASON = "its stored pages are missing or inconsistent; `sherd check --data` tells more";

export const pagesIn = (loaded: ReadonlyMap<number, Uint8Array>): OverflowPages => ({
  has: () => true,
  read: (number) => loaded.get(number) as Uint8Array,
  chargeCopy: () => undefined,
});

/** Entries of leaves, and the overflow pages that they need. */
interface EntryBatch {
  readonly positions: (readonly [leaf: Uint8Array, entry: number])[];
  readonly overflowPages: number[];
  overflowBytes: number;
}

function* batchesOf(leaves: readonly Uint8Array[]): Generator<EntryBatch> {
  let batch: EntryBatch = { positions: [], overflowPages: [], overflowBytes: 0 };
  for (const leaf of leaves) {
    for (let entry = 0; entry < entryCountOf(leaf); entry += 1) {
      const overflow = overflowOf(leaf, entry);
      batch.positions.push([leaf, entry]);
      if (overflow === undefined) continue;
      batch.overflowPages.push(...overflow.pages);
      batch.overflowBytes += overflow.bytes;
      if (batch.overflowBytes < CHUNK_BYTES) continue;
      yield batch;
      batch = { positions: [], overflowPages: [], overflowBytes: 0 };
    }
  }
  yield batch;
}

/**
 * Reads the pages of one stored value, with about CHUNK_BYTES of them in memory at a time. Its methods throw
 * `UnreadableKey` for a corrupt value. The caller must call `end`.
 *
 * The head row does not tell the size of a value, so callers read many values at once. To bound memory, a value that
 * turns out to be large must acquire the semaphore `largeValues` before it continues.
 */
export class ValueWalk {
  readonly head: Uint8Array;
  readonly #slot: Slot;
  readonly #loader: Pick<PageLoader, "load">;
  readonly #largeValues: Semaphore;
  #bytes = 0;
  #isLarge = false;

  constructor(slot: Slot, head: Uint8Array, loader: Pick<PageLoader, "load">, largeValues: Semaphore) {
    this.head = head;
    this.#slot = slot;
    this.#loader = loader;
    this.#largeValues = largeValues;
  }

  end(): void {
    if (this.#isLarge) this.#largeValues.release(UNSPOOLED_BYTES_MAX);
    this.#isLarge = false;
  }

  /**
   * The elements of a tree, in batches. Without `inOrder`, the leaves of a large tree come in the order of the disk.
   */
  async *elements(tree: number, inOrder: boolean): AsyncGenerator<Element[]> {
    const root = rootsOf(this.head)[tree];
    if (root === undefined) return;
    let count = 0;
    for await (const leaves of this.#leavesOf(root, inOrder)) {
      for (const { positions, overflowPages, overflowBytes } of batchesOf(leaves)) {
        const pages = await this.#load(overflowPages, overflowBytes);
        const overflow = pagesIn(new Map(pages.map((page, at) => [overflowPages[at] as number, page])));
        count += positions.length;
        yield positions.map(([leaf, entry]) => elementAt(leaf, entry, overflow));
      }
    }
    if (count !== root.elementCount) throw new UnreadableKey(CORRUPT_VALUE_REASON);
  }

  /**
   * Traverses the tree breadth-first. Only the numbers of the pages at one height are kept in memory, which takes a few
   * thousandths of the size of those pages.
   */
  async *#leavesOf({ leaf, page }: Root, inOrder: boolean): AsyncGenerator<readonly Uint8Array[]> {
    const top = leaf ?? ((await this.#load([page], TREE_PAGE_BYTES))[0] as Uint8Array);
    let numbers = heightOf(top) === 0 ? [] : childrenOf(top);
    if (heightOf(top) === 0) yield [top];
    for (let height = heightOf(top) - 1; height >= 0; height -= 1) {
      if (!inOrder && numbers.length > LEAVES_AT_ONCE_MAX) numbers.sort((one, other) => one - other);
      const below: number[] = [];
      for (let at = 0; at < numbers.length; at += LEAVES_AT_ONCE_MAX) {
        const some = numbers.slice(at, at + LEAVES_AT_ONCE_MAX);
        const pages = await this.#load(some, some.length * TREE_PAGE_BYTES);
        if (pages.some((one) => heightOf(one) !== height)) throw new UnreadableKey(CORRUPT_VALUE_REASON);
        if (height === 0) yield pages;
        else for (const one of pages) below.push(...childrenOf(one));
      }
      numbers = below;
    }
  }

  /** The pieces of a string or blob that is stored in pages. */
  async *stringPieces(): AsyncGenerator<Uint8Array> {
    if (isChunkedBlob(this.head)) return yield* this.#chunkPieces();
    const length = pagedStringLength(this.head);
    const mapNumbers = mappedPages(rootsOf(this.head)[0]?.leaf as Uint8Array);
    const maps = new Map((await this.#load(mapNumbers, 0)).map((map, at) => [mapNumbers[at] as number, map]));
    for (let from = 0; from < length; from += CHUNK_BYTES) {
      const to = Math.min(length, from + CHUNK_BYTES);
      await this.#reserve(to - from);
      yield await readStringRange(this.head, from, to, (numbers) => this.#load(numbers, 0), maps);
    }
  }

  async *#chunkPieces(): AsyncGenerator<Uint8Array> {
    const chunks = chunksOf(this.head);
    const numbers: number[] = [];
    let bytes = 0;
    for (const [at, { page, summary }] of chunks.entries()) {
      numbers.push(page);
      bytes += summary.length;
      const next = chunks[at + 1];
      if (next !== undefined && bytes + next.summary.length <= CHUNK_BYTES) continue;
      const piece = Buffer.concat(await this.#load(numbers.splice(0), bytes));
      if (piece.length !== bytes) throw new UnreadableKey(CORRUPT_VALUE_REASON);
      yield piece;
      bytes = 0;
    }
  }

  async #load(numbers: readonly number[], bytes: number): Promise<readonly Uint8Array[]> {
    await this.#reserve(bytes);
    const pages = await this.#loader.load(this.#slot, idOf(this.head), numbers);
    if (pages.includes(undefined)) throw new UnreadableKey(CORRUPT_VALUE_REASON);
    return pages as readonly Uint8Array[];
  }

  async #reserve(bytes: number): Promise<void> {
    this.#bytes += bytes;
    if (this.#isLarge || this.#bytes <= SMALL_PAGED_BYTES_MAX) return;
    await this.#largeValues.acquire(UNSPOOLED_BYTES_MAX);
    this.#isLarge = true;
  }
}

/** The first attempt finds the page maps that are needed besides `maps`, and the second the data pages. */
export async function readStringRange(
  head: Uint8Array,
  from: number,
  to: number,
  load: (numbers: readonly number[]) => Promise<readonly Uint8Array[]>,
  maps?: ReadonlyMap<number, Uint8Array>,
): Promise<Uint8Array> {
  const loaded = new Map(maps);
  for (;;) {
    const missing: number[] = [];
    const page = (_valueId: number, number: number): Uint8Array | undefined => {
      if (!loaded.has(number)) missing.push(number);
      return loaded.get(number);
    };
    const string = new PagedString({ page, charge: () => true, allocateValueId: () => 0 }, head, 0);
    if (to - from <= CHUNK_BYTES && string.extents(from, to)?.length === 0) return holeOf(to - from);
    const bytes = string.read(from, to);
    if (bytes !== undefined) return bytes;
    assert(missing.length > 0, "a string is unreadable only while pages are missing");
    for (const [at, one] of (await load(missing)).entries()) loaded.set(missing[at] as number, one);
  }
}
