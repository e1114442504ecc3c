import {
  childAt,
  type Element,
  elementAt,
  entryCountOf,
  heightOf,
  overflowOf,
  rootsOf,
  sortPrefixAt,
  subtreeCountAt,
} from "../../../core/storage/btree/index.ts";
import { pagesIn } from "../../data/cluster-snapshot/value-walk.ts";
import { CACHED_PAGE_BYTES_MAX, type ValuePages } from "./value-pages.ts";

export interface Subtree {
  readonly page: number;
  readonly height: number;
  readonly count: number;
}

/** An element, as a node below its leaf. */
export interface LeafEntry {
  readonly leaf: Uint8Array;
  readonly at: number;
  readonly height: -1;
  readonly count: 1;
}

export type TreeNode = Subtree | LeafEntry;

const entryOf = (leaf: Uint8Array, at: number): LeafEntry => ({ leaf, at, height: -1, count: 1 });

function nodesIn(page: Uint8Array): TreeNode[] {
  const height = heightOf(page) - 1;
  const nodes: TreeNode[] = [];
  for (let at = 0; at < entryCountOf(page); at += 1)
    nodes.push(height < 0 ? entryOf(page, at) : { page: childAt(page, at), height, count: subtreeCountAt(page, at) });
  return nodes;
}

/** Returns the first index in `[from, to)` at which `isBefore` is false, or `to`, by binary search. */
export function partitionPoint(from: number, to: number, isBefore: (at: number) => boolean): number {
  let [low, high] = [from, to];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A head row omits an empty tree. */
const EMPTY_LEAF = new Uint8Array(4);
const NO_OVERFLOW = pagesIn(new Map());

/** Random access to one version of a B+tree. */
export class StoredTree {
  readonly pages: ValuePages;
  readonly root: Uint8Array;
  readonly count: number;
  /** The leaf of the last access by rank, and the rank of its first element. */
  #leaf: Uint8Array = EMPTY_LEAF;
  #leafRank = 0;
  readonly #written: ReadonlySet<number>;
  #prefetchedLeaf: Uint8Array | undefined;

  private constructor(pages: ValuePages, written: ReadonlySet<number>, root: Uint8Array, count: number) {
    this.#written = written;
    this.pages = pages;
    this.root = root;
    this.count = count;
  }

  static async open(pages: ValuePages, written: ReadonlySet<number>, tree: number): Promise<StoredTree> {
    const root = rootsOf(pages.head)[tree];
    if (root === undefined) return new StoredTree(pages, written, EMPTY_LEAF, 0);
    return new StoredTree(pages, written, root.leaf ?? (await pages.page(root.page)), root.elementCount);
  }

  /** Returns the children of a subtree's top page, or of the root. */
  async children(parent?: Subtree): Promise<TreeNode[]> {
    return nodesIn(parent === undefined ? this.root : await this.pages.page(parent.page));
  }

  async element({ leaf, at }: LeafEntry): Promise<Element> {
    const numbers = overflowOf(leaf, at)?.pages;
    if (numbers === undefined) return elementAt(leaf, at, NO_OVERFLOW);
    if (leaf !== this.#prefetchedLeaf) await this.#prefetchOverflow(leaf);
    const pages = await this.pages.load(numbers);
    return elementAt(leaf, at, pagesIn(new Map(pages.map((page, index) => [numbers[index] as number, page]))));
  }

  /** Reads the small overflow pages of a leaf's changed elements in one request. */
  async #prefetchOverflow(leaf: Uint8Array): Promise<void> {
    this.#prefetchedLeaf = leaf;
    const all = Array.from({ length: entryCountOf(leaf) }, (_, at) => overflowOf(leaf, at));
    const small = all.flatMap((one) => (one !== undefined && one.bytes <= CACHED_PAGE_BYTES_MAX ? one.pages : []));
    await this.pages.load(small.filter((page) => this.#written.has(page)));
  }

  async entryAt(rank: number): Promise<LeafEntry> {
    if (rank < this.#leafRank || rank >= this.#leafRank + entryCountOf(this.#leaf)) {
      let [page, first] = [this.root, 0];
      while (heightOf(page) > 0) {
        let at = 0;
        for (; at < entryCountOf(page) - 1 && first + subtreeCountAt(page, at) <= rank; at += 1)
          first += subtreeCountAt(page, at);
        page = await this.pages.page(childAt(page, at));
      }
      [this.#leaf, this.#leafRank] = [page, first];
    }
    return entryOf(this.#leaf, rank - this.#leafRank);
  }

  async elementAt(rank: number): Promise<Element> {
    return this.element(await this.entryAt(rank));
  }

  /** Counts the elements before a key and name, which must be short enough to be their own sort prefix. */
  async seek(prefix: string): Promise<{ rank: number; isFound: boolean }> {
    let [page, rank] = [this.root, 0];
    while (heightOf(page) > 0) {
      const inner = page;
      const child = partitionPoint(1, entryCountOf(inner), (at) => sortPrefixAt(inner, at) <= prefix) - 1;
      for (let at = 0; at < child; at += 1) rank += subtreeCountAt(inner, at);
      page = await this.pages.page(childAt(inner, child));
    }
    const entry = partitionPoint(0, entryCountOf(page), (at) => sortPrefixAt(page, at) < prefix);
    return { rank: rank + entry, isFound: entry < entryCountOf(page) && sortPrefixAt(page, entry) === prefix };
  }
}
