import type { Home } from "./home.ts";
import type { Pages } from "./pages.ts";
import type { TableMemory } from "./table-memory.ts";
import type { Uses } from "./uses.ts";

/** So many keys are warmed together at most: their rows stay in the processor's cache until their commands have run. */
export const WARMED_KEYS_MAX = 128;

/**
 * Brings what look-ups will read into the processor's cache. A look-up waits for memory several times in a row, together longer than all the rest of its command
 * takes. Reads that do not depend on each other wait at the same time, but only in a loop that does next to nothing else. So each step is taken for all keys before
 * the next. Nothing changes, and nothing that is found here is used.
 */
export class Warming {
  readonly #tables: TableMemory;
  readonly #pages: Pages;
  readonly #uses: Uses;
  readonly #homes: Home[] = [];
  readonly #slots: Int32Array = new Int32Array(WARMED_KEYS_MAX);
  readonly #tags: Int32Array = new Int32Array(WARMED_KEYS_MAX);
  /** What the next step reads. */
  readonly #found: Int32Array = new Int32Array(WARMED_KEYS_MAX);
  /** Comes of all that was read, or the compiler would leave the reads out. */
  readonly #seen: Int32Array = new Int32Array(1);
  #count = 0;

  constructor(tables: TableMemory, pages: Pages, uses: Uses) {
    this.#tables = tables;
    this.#pages = pages;
    this.#uses = uses;
  }

  /** Beyond WARMED_KEYS_MAX keys are left out. */
  add(home: Home, slot: number, tag: number): void {
    const at = this.#count;
    if (at === WARMED_KEYS_MAX) return;
    this.#homes[at] = home;
    this.#slots[at] = slot;
    this.#tags[at] = tag;
    this.#count = at + 1;
  }

  run(): void {
    let seen = this.#tables.touch(this.#found, this.#findTables());
    seen ^= this.#pages.touch(this.#found, this.#findRows());
    this.#seen[0] = seen ^ this.#uses.touch(this.#tags, this.#count);
    this.#count = 0;
  }

  #findTables(): number {
    const found = this.#found;
    const tags = this.#tags;
    const keys = this.#count;
    for (let i = 0; i < keys; i += 1) {
      found[i] = (this.#homes[i] as Home).table.tableOf(this.#slots[i] as number, tags[i] as number);
    }
    let count = 0;
    for (let i = 0; i < keys; i += 1) {
      const table = found[i] as number;
      if (table === 0) continue;
      found[count] = this.#tables.startOf(table, tags[i] as number);
      count += 1;
    }
    return count;
  }

  #findRows(): number {
    let count = 0;
    for (let i = 0; i < this.#count; i += 1) {
      const { table } = this.#homes[i] as Home;
      const entry = table.seek(this.#slots[i] as number, this.#tags[i] as number);
      const place = entry < 0 ? 0 : (table.words[entry + 1] as number);
      if (place <= 0) continue;
      this.#found[count] = place;
      count += 1;
    }
    return count;
  }
}
