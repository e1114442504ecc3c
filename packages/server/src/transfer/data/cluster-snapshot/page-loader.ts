import type { Slot } from "../../../core/base/index.ts";
import { SNAPSHOT_PAGES_MAX } from "../../../core/execution/state-machine/index.ts";

/** A B+tree page of one database. */
export interface PageRef {
  readonly slot: Slot;
  readonly valueId: number;
  readonly page: number;
}

/**
 * Reads a non-empty prefix of `refs`, which are sorted in the store's order. The result has undefined for a missing
 * page.
 */
export type ReadPages = (refs: readonly PageRef[]) => Promise<readonly (Uint8Array | undefined)[]>;

interface Load {
  readonly pages: (Uint8Array | undefined)[];
  missing: number;
  readonly resolve: (pages: readonly (Uint8Array | undefined)[]) => void;
  readonly reject: (error: unknown) => void;
}

interface Wanted extends PageRef {
  readonly load: Load;
  readonly at: number;
}

const compareRefs = (one: PageRef, other: PageRef): number =>
  one.slot - other.slot || one.valueId - other.valueId || one.page - other.page;

/** Collects the pages that many values wait for, and reads them together in the store's order. */
export class PageLoader {
  readonly #read: ReadPages;
  #wanted: Wanted[] = [];
  #isReading = false;

  constructor(read: ReadPages) {
    this.#read = read;
  }

  /** Resolves with the pages in the order of `numbers`. The caller bounds the pages that it asks for at a time. */
  load(slot: Slot, valueId: number, numbers: readonly number[]): Promise<readonly (Uint8Array | undefined)[]> {
    if (numbers.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      const load: Load = { pages: numbers.map(() => undefined), missing: numbers.length, resolve, reject };
      for (const [at, page] of numbers.entries()) this.#wanted.push({ slot, valueId, page, load, at });
      this.#schedule();
    });
  }

  /** Waits for the event loop, so that all values that can go on have asked for their next pages. */
  #schedule(): void {
    if (this.#isReading || this.#wanted.length === 0) return;
    this.#isReading = true;
    setImmediate(() => void this.#readAll(this.#wanted.splice(0).sort(compareRefs)));
  }

  async #readAll(wanted: readonly Wanted[]): Promise<void> {
    try {
      for (let next = 0; next < wanted.length; ) {
        for (const page of await this.#read(wanted.slice(next, next + SNAPSHOT_PAGES_MAX))) {
          const { load, at } = wanted[next++] as Wanted;
          load.pages[at] = page;
          load.missing -= 1;
          if (load.missing === 0) load.resolve(load.pages);
        }
      }
    } catch (error) {
      for (const { load } of wanted) load.reject(error);
    }
    this.#isReading = false;
    this.#schedule();
  }
}
