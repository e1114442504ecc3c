import type { Slot } from "../../../core/base/index.ts";
import { idOf } from "../../../core/storage/btree/index.ts";
import { CORRUPT_VALUE_REASON } from "../../data/cluster-snapshot/value-walk.ts";
import type { PageLoader } from "../../data/index.ts";
import { UnreadableKey } from "../../data/reading/source.ts";

/** The cache takes at most 4 MiB. It has room for all children of two inner pages. */
const CACHED_PAGES_MAX = 1_024;
/** Only overflow pages are larger, and they are read once. */
export const CACHED_PAGE_BYTES_MAX = 4_096;

function existing(page: Uint8Array | undefined): Uint8Array {
  if (page === undefined) throw new UnreadableKey(CORRUPT_VALUE_REASON);
  return page;
}

/** The pages of one version of a value, with a cache. */
export class ValuePages {
  readonly head: Uint8Array;
  readonly #slot: Slot;
  readonly #loader: PageLoader;
  readonly #cache: Map<number, Uint8Array> = new Map();

  constructor(slot: Slot, { payload, pages }: { readonly payload: Uint8Array; readonly pages: PageLoader }) {
    this.head = payload;
    this.#slot = slot;
    this.#loader = pages;
  }

  /** Reads the pages that are not cached in one request. The result has undefined for a missing page. */
  async find(numbers: readonly number[]): Promise<(Uint8Array | undefined)[]> {
    const cached = numbers.map((number) => this.#cache.get(number));
    const missing = numbers.filter((_, at) => cached[at] === undefined);
    const loaded = await this.#loader.load(this.#slot, idOf(this.head), missing);
    for (const [at, page] of loaded.entries())
      if (page !== undefined && page.length <= CACHED_PAGE_BYTES_MAX) this.#cache.set(missing[at] as number, page);
    for (const oldest of this.#cache.keys()) {
      if (this.#cache.size <= CACHED_PAGES_MAX) break;
      this.#cache.delete(oldest);
    }
    let next = 0;
    return cached.map((page) => page ?? loaded[next++]);
  }

  /** The pages must exist. */
  async load(numbers: readonly number[]): Promise<Uint8Array[]> {
    return (await this.find(numbers)).map(existing);
  }

  async page(number: number): Promise<Uint8Array> {
    return this.#cache.get(number) ?? existing((await this.find([number]))[0]);
  }
}
