import type { Slot } from "../../../core/base/index.ts";
import { idOf } from "../../../core/storage/btree/index.ts";
import type { PageLoader } from "../../data/index.ts";
import { UnreadableKey } from "../../data/source.ts";
import { CORRUPT_VALUE_REASON } from "../../data/value-walk.ts";
import type { KeyVersion } from "./types.ts";

/** The cache takes at most 4 MiB. It has room for all children of two inner pages. */
const CACHED_PAGES_MAX = 1_024;

function existing(page: Uint8Array | undefined): Uint8Array {
  if (page === undefined) throw new UnreadableKey(CORRUPT_VALUE_REASON);
  return page;
}

/** The pages of one version of a value, with a cache for those of its trees. */
export class ValuePages {
  readonly head: Uint8Array;
  readonly #slot: Slot;
  readonly #loader: PageLoader;
  readonly #cache: Map<number, Uint8Array> = new Map();

  constructor(slot: Slot, { payload, pages }: KeyVersion) {
    this.head = payload;
    this.#slot = slot;
    this.#loader = pages;
  }

  /** Bypasses the cache. The result has undefined for a missing page. */
  find(numbers: readonly number[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#loader.load(this.#slot, idOf(this.head), numbers);
  }

  /** Bypasses the cache. The pages must exist. */
  async load(numbers: readonly number[]): Promise<Uint8Array[]> {
    return (await this.find(numbers)).map(existing);
  }

  async treePage(number: number): Promise<Uint8Array> {
    if (!this.#cache.has(number)) await this.prefetch([number]);
    return existing(this.#cache.get(number));
  }

  /** Reads pages of a tree into the cache, in one request. */
  async prefetch(numbers: readonly number[]): Promise<void> {
    const missing = numbers.filter((number) => !this.#cache.has(number));
    for (const [at, page] of (await this.load(missing)).entries()) this.#cache.set(missing[at] as number, page);
    for (const oldest of this.#cache.keys()) {
      if (this.#cache.size <= CACHED_PAGES_MAX) break;
      this.#cache.delete(oldest);
    }
  }
}
