import { PAGING, type Paging, type Slot } from "../../../base/index.ts";
import { type PageEdit, pagesBelow, type UnlinkedPage } from "../../../storage/btree/index.ts";
import type { CollectionPages } from "../index.ts";

/**
 * Stores collection pages in a map. Unlinked pages are collected at once, so every remaining page must belong to a
 * collection.
 */
export class MapPages implements CollectionPages {
  readonly pages: Map<string, Uint8Array> = new Map();
  /** The pages that the test treats as not in memory. */
  readonly absent: Set<string> = new Set();
  seedsOf: CollectionPages["seedsOf"] = () => [3, 4];
  #values = 0;
  paging: Paging = PAGING;
  #draws = 0;

  charge(): boolean {
    return true;
  }

  page(_slot: Slot, valueId: number, page: number): Uint8Array | undefined {
    const name = `${valueId}:${page}`;
    if (this.absent.has(name)) return undefined;
    const bytes = this.pages.get(name);
    if (bytes === undefined) throw new Error(`there is no page ${name}`);
    return bytes;
  }

  peekPage(): undefined {
    return undefined;
  }

  hasPage(_slot: Slot, valueId: number, page: number): boolean {
    return this.pages.has(`${valueId}:${page}`);
  }

  isPageFree(slot: Slot, valueId: number, page: number): boolean | undefined {
    return !this.hasPage(slot, valueId, page);
  }

  failOnLostPage(valueId: number): void {
    throw new Error(`value ${valueId} has lost a page`);
  }

  putPage(_slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void {
    if (bytes === null) this.pages.delete(`${valueId}:${page}`);
    else this.pages.set(`${valueId}:${page}`, bytes.slice());
  }

  editPage(slot: Slot, valueId: number, edit: PageEdit): void {
    this.putPage(slot, valueId, edit.number, edit.applyToCopy(this.page(slot, valueId, edit.number) as Uint8Array));
  }

  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    for (const { page, mayHaveLinks, hasOverflowPages } of pages) {
      if (mayHaveLinks)
        this.unlink(slot, valueId, pagesBelow(this.page(slot, valueId, page) as Uint8Array, hasOverflowPages));
      this.putPage(slot, valueId, page, null);
    }
  }

  allocateValueId(): number {
    this.#values += 1;
    return this.#values;
  }

  random(): number {
    this.#draws = (this.#draws * 69_069 + 1) % 2 ** 32;
    return this.#draws / 2 ** 32;
  }
}
