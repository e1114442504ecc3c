import { hashSlotOf, type Slot } from "../../core/base/index.ts";
import {
  type EntrySortKey,
  hasClaimPage,
  idOf,
  inspectPage,
  mayFollow,
  pagesBelow,
  rootsOf,
  topPagesOf,
  type UnlinkedPage,
} from "../../core/storage/btree/index.ts";
import {
  type Row,
  RowKind,
  type StoredDatabase,
  type StoredPart,
  type StoredRows,
} from "../../core/storage/store/index.ts";
import { pageName } from "../../transfer/data/cluster-snapshot/page-name.ts";
import type { LeafCheck, ValueCheck } from "../../transfer/data/index.ts";
import { readStringRange, transferTypeOf } from "../../transfer/data/index.ts";
import { ownershipOf, type StoredOwnership } from "./stored-ownership.ts";

/** The number of B+tree pages that are read in one batch. */
const PAGES_AT_ONCE = 256;
/** The number of overflow pages that are read in one batch. Each can have up to 8 MiB. */
const OVERFLOW_PAGES_AT_ONCE = 8;
/** The key length of an item in the garbage collection queue (docs/formats/values.md). The key is the item's number. */
const ITEM_NAME_BYTES = 8;

/** A problem found in the stored data, with its location. */
export interface ValueProblem {
  readonly storedDb: StoredDatabase;
  readonly slot: Slot;
  /** Undefined if the problem does not belong to a key. */
  readonly key: Uint8Array | undefined;
  readonly what: string;
  /**
   * Undefined if data is corrupt. A key that is `at risk` is intact until it is written below format level 3. A `note`
   * does not make the check fail.
   */
  readonly severity?: "at risk" | "note";
}

export interface ValuesChecked {
  keys: number;
  /** The number of keys whose values have pages. */
  values: number;
  pages: number;
}

/** Aborts the check of one corrupt value. */
class CorruptValue extends Error {}

/**
 * Verifies all values that are stored in pages. It checks that each tree is complete, that its element counts
 * are correct, that its elements are sorted, and that no page has leaked. Memory use grows with the number of
 * collections in a slot, not with their sizes.
 */
export class StoredValues {
  readonly checked: ValuesChecked = { keys: 0, values: 0, pages: 0 };
  readonly #rows: StoredRows;
  readonly #report: (problem: ValueProblem) => void;

  constructor(rows: StoredRows, report: (problem: ValueProblem) => void) {
    this.#rows = rows;
    this.#report = report;
  }

  async run(onProgress: (keys: number) => void = () => undefined): Promise<void> {
    const storedDbs = await new Promise<readonly StoredDatabase[]>((resolve) => this.#rows.databases(resolve));
    for (const storedDb of storedDbs) {
      const ownership = await ownershipOf(this.#rows, storedDbs, storedDb.group);
      await new KeyspaceCheck(this.#rows, { ...storedDb, ownership }, this.checked, this.#report, onProgress).run();
    }
  }
}

/** The number of pages of each collection in one slot, by value id. */
type Pages = Map<number, number>;

class KeyspaceCheck {
  readonly #rows: StoredRows;
  readonly #storedDb: StoredDatabase;
  readonly #ownership: StoredOwnership;
  readonly #checked: ValuesChecked;
  readonly #report: (problem: ValueProblem) => void;
  readonly #onProgress: (keys: number) => void;
  /** The unlinked pages that await garbage collection, by slot. */
  readonly #unlinked: Map<number, Pages> = new Map();

  constructor(
    rows: StoredRows,
    { ownership, ...storedDb }: StoredDatabase & { readonly ownership: StoredOwnership },
    checked: ValuesChecked,
    report: (problem: ValueProblem) => void,
    onProgress: (keys: number) => void,
  ) {
    this.#rows = rows;
    this.#storedDb = storedDb;
    this.#ownership = ownership;
    this.#checked = checked;
    this.#report = report;
    this.#onProgress = onProgress;
  }

  /** Keys and pages are both sorted by slot, so the two scans advance together as in a merge join. */
  async run(): Promise<void> {
    await this.#readQueue();
    const found = this.#pagesBySlot();
    let next = await found.next();
    for await (const [slot, values] of this.#valuesBySlot()) {
      for (; next.done !== true && next.value[0] < slot; next = await found.next())
        this.#compare(next.value, new Map());
      const there = next.done !== true && next.value[0] === slot ? next.value : ([slot, new Map()] as const);
      this.#compare(there, values);
      if (there === next.value) next = await found.next();
    }
    for (; next.done !== true; next = await found.next()) this.#compare(next.value, new Map());
  }

  /** Reports leaked pages. `values` has the number of pages reachable from the keys, by value id. */
  #compare([slot, found]: readonly [Slot, Pages], values: ReadonlyMap<number, number>): void {
    const unlinked = this.#unlinked.get(slot);
    for (const [id, count] of found) {
      const left = count - (values.get(id) ?? 0) - (unlinked?.get(id) ?? 0);
      if (left <= 0) continue;
      const what = `${left} of ${count} pages of value ${id} belong to no key and are not queued for garbage collection. They only take up disk space; no data is lost`;
      this.#report({ storedDb: this.#storedDb, slot, key: undefined, what, severity: "note" });
    }
  }

  async *#parts(what: "keys" | "pages"): AsyncGenerator<StoredPart["rows"]> {
    let from: Uint8Array | undefined;
    do {
      const part = await new Promise<StoredPart>((resolve) =>
        this.#rows.part(this.#storedDb.prefix, what, from, resolve),
      );
      if (part.corruption !== undefined) {
        this.#report({
          storedDb: this.#storedDb,
          slot: 0 as Slot,
          key: undefined,
          what: `rows cannot be read: ${part.corruption}`,
        });
      }
      yield part.rows;
      from = part.next;
    } while (from !== undefined);
  }

  async *#pagesBySlot(): AsyncGenerator<readonly [Slot, Pages]> {
    let slot = -1;
    let pages: Pages = new Map();
    for await (const rows of this.#parts("pages")) {
      for (const row of rows) {
        if (row.name.length === ITEM_NAME_BYTES || this.#ownership.excludes(row.slot)) continue;
        if (row.slot !== slot && pages.size > 0) {
          yield [slot as Slot, pages];
          pages = new Map();
        }
        slot = row.slot;
        const id = Buffer.from(row.name).readUIntBE(0, 6);
        pages.set(id, (pages.get(id) ?? 0) + 1);
      }
    }
    if (pages.size > 0) yield [slot as Slot, pages];
  }

  async *#valuesBySlot(): AsyncGenerator<readonly [Slot, Pages]> {
    let slot = -1;
    let values: Pages = new Map();
    for await (const rows of this.#parts("keys")) {
      for (const { slot: at, name: key, row } of rows) {
        if (this.#ownership.excludes(at)) continue;
        if (at !== slot && values.size > 0) {
          yield [slot as Slot, values];
          values = new Map();
        }
        slot = at;
        this.#checked.keys += 1;
        if (row === undefined)
          this.#report({ storedDb: this.#storedDb, slot: at, key, what: "its row has a wrong checksum" });
        else if (row.kind !== RowKind.string) await this.#value(at, key, row, values);
      }
      this.#onProgress(this.#checked.keys);
    }
    if (values.size > 0) yield [slot as Slot, values];
  }

  async #value(slot: Slot, key: Uint8Array, row: Row, values: Pages): Promise<void> {
    const id = idOf(row.payload);
    const walk = new TreeCheck(row.payload, (pages) => this.#read(slot, id, pages));
    if (hasClaimPage(row.payload)) walk.pages += 1;
    try {
      const type = transferTypeOf(row.kind);
      if (type === undefined) throw new CorruptValue(`its row has the unknown kind ${row.kind}`);
      await type.check(walk);
    } catch (error) {
      if (!(error instanceof CorruptValue)) throw error;
      this.#report({ storedDb: this.#storedDb, slot, key, what: error.message });
      // The traversal was aborted, so the pages that it did not reach must not be reported as leaked.
      walk.pages = Number.POSITIVE_INFINITY;
    }
    if (id === 0) return;
    this.#checked.values += 1;
    if (Number.isFinite(walk.pages)) this.#checked.pages += walk.pages;
    // Format level 2 may have assigned the id to several collections.
    values.set(id, (values.get(id) ?? 0) + walk.pages);
  }

  #read(slot: Slot, id: number, pages: readonly number[]): Promise<readonly (Uint8Array | undefined)[]> {
    const names = pages.map((page) => pageName(id, page));
    return new Promise((resolve) => this.#rows.pages(this.#storedDb.prefix, slot, names, resolve));
  }

  /** Counts the pages in the garbage collection queue, including their descendants. */
  async #readQueue(): Promise<void> {
    for await (const rows of this.#parts("pages")) {
      const items = rows.filter(({ name }) => name.length === ITEM_NAME_BYTES);
      const names = items.map(({ name }) => Buffer.from(name).toString("latin1"));
      const found = await new Promise<readonly (Uint8Array | undefined)[]>((resolve) =>
        this.#rows.pages(this.#storedDb.prefix, 0 as Slot, names, resolve),
      );
      for (const item of found) if (item !== undefined) await this.#countUnlinked(Buffer.from(item));
      // The queue's items are stored in slot 0, among the pages of collections.
      if (rows.some(({ slot }) => slot > 0)) return;
    }
  }

  async #countUnlinked(item: Buffer): Promise<void> {
    const slot = hashSlotOf(item.readUInt32LE(0) as Slot);
    const id = Number(item.readBigUInt64LE(4));
    let pages: UnlinkedPage[] = [];
    for (let at = 12; at < item.length; at += 5) {
      const flags = item[at + 4] as number;
      pages.push({ page: item.readUInt32LE(at), mayHaveLinks: (flags & 1) !== 0, hasOverflowPages: (flags & 2) !== 0 });
    }
    const counts = this.#unlinked.get(slot) ?? new Map<number, number>();
    this.#unlinked.set(slot, counts);
    while (pages.length > 0) {
      counts.set(id, (counts.get(id) ?? 0) + pages.length);
      const more: UnlinkedPage[] = [];
      const inner = pages.filter(({ mayHaveLinks }) => mayHaveLinks);
      for (let at = 0; at < inner.length; at += PAGES_AT_ONCE) {
        const some = inner.slice(at, at + PAGES_AT_ONCE);
        const read = await this.#read(
          slot,
          id,
          some.map(({ page }) => page),
        );
        for (const [n, bytes] of read.entries()) {
          if (bytes !== undefined) more.push(...pagesBelow(bytes, (some[n] as UnlinkedPage).hasOverflowPages));
        }
      }
      pages = more;
    }
  }
}

/** Traverses one value. Each page is read once, and the children of a page are read in one batch. */
class TreeCheck implements ValueCheck {
  readonly head: Uint8Array;
  /** The number of pages visited. */
  pages = 0;
  readonly #read: (pages: readonly number[]) => Promise<readonly (Uint8Array | undefined)[]>;
  #last: EntrySortKey | undefined;
  #checkLeaf: LeafCheck | undefined;

  constructor(head: Uint8Array, read: (pages: readonly number[]) => Promise<readonly (Uint8Array | undefined)[]>) {
    this.head = head;
    this.#read = read;
  }

  async trees(checkLeaf?: LeafCheck): Promise<void> {
    for (const [tree, { page, elementCount, leaf }] of rootsOf(this.head).entries())
      await this.#tree(page, leaf, elementCount, tree === 0 ? checkLeaf : undefined);
  }

  /** Verifies one tree. `leaf` is the root page if it is stored inline in the key's row. */
  async #tree(root: number, leaf: Uint8Array | undefined, members: number, checkLeaf?: LeafCheck): Promise<void> {
    this.#checkLeaf = checkLeaf;
    this.#last = undefined;
    const [page] = leaf === undefined ? await this.pagesOf([root]) : [leaf];
    const found = await this.#subtree(root, page as Uint8Array);
    if (leaf === undefined && found !== members)
      throw new CorruptValue(`its element count is ${members}, but it has ${found} elements`);
  }

  async stringPages(): Promise<void> {
    for (const map of await this.pagesOf(topPagesOf(this.head).map(({ page }) => page)))
      await this.#visit(
        pagesBelow(map, false).map(({ page }) => page),
        PAGES_AT_ONCE,
      );
  }

  async stringRange(from: number, to: number): Promise<Uint8Array> {
    // `stringPages` has counted these pages.
    const { pages } = this;
    const bytes = await readStringRange(this.head, from, to, (numbers) => this.pagesOf(numbers));
    this.pages = pages;
    return bytes;
  }

  reject(what: string): never {
    throw new CorruptValue(what);
  }

  async pagesOf(numbers: readonly number[]): Promise<readonly Uint8Array[]> {
    const pages: Uint8Array[] = [];
    await this.#visit(numbers, PAGES_AT_ONCE, (page) => pages.push(page));
    return pages;
  }

  /** Reads the pages in batches, and verifies that they exist. */
  async #visit(numbers: readonly number[], atOnce: number, take?: (page: Uint8Array) => void): Promise<void> {
    for (let from = 0; from < numbers.length; from += atOnce) {
      const some = numbers.slice(from, from + atOnce);
      for (const [at, page] of (await this.#read(some)).entries()) {
        if (page === undefined) throw new CorruptValue(`its page ${some[at]} is missing or corrupt`);
        take?.(page);
      }
    }
    this.pages += numbers.length;
  }

  /** Verifies a subtree and returns its number of elements. */
  async #subtree(number: number, page: Uint8Array): Promise<number> {
    const { height, entries, children, overflowPages, sortKeys } = inspectPage(page);
    await this.#visit(overflowPages, OVERFLOW_PAGES_AT_ONCE);
    if (height === 0) {
      for (const sortKey of sortKeys) {
        if (this.#last !== undefined && !mayFollow(sortKey, this.#last)) {
          throw new CorruptValue(`the elements of its page ${number} are out of order`);
        }
        this.#last = sortKey;
      }
      const problem = this.#checkLeaf?.(page);
      if (problem !== undefined) throw new CorruptValue(problem);
      return entries;
    }
    let sum = 0;
    const below = await this.pagesOf(children.map((child) => child.page));
    for (const [at, child] of children.entries()) {
      const childPage = below[at] as Uint8Array;
      const found = inspectPage(childPage).height === height - 1 ? await this.#subtree(child.page, childPage) : -1;
      if (found < 0)
        throw new CorruptValue(`its page ${child.page} has the wrong height for a child of page ${number}`);
      if (found !== child.elementCount) {
        throw new CorruptValue(
          `page ${number} records ${child.elementCount} elements for page ${child.page}, which has ${found}`,
        );
      }
      sum += found;
    }
    return sum;
  }
}
