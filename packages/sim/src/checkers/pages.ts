import { ByteReader } from "sherd/core/base";
import { FIRST_COORDINATOR_VALUE_ID, idOf, pagesBelow, topPagesOf, type UnlinkedPage } from "sherd/core/storage/btree";
import { Violation } from "../world/index.ts";
import type { StoredSlots } from "./stored-slots.ts";

/** The name of an item of the garbage collection queue has 8 bytes. That of a page has 10. */
const ITEM_NAME_BYTES = 8;
/** A flag of the head row (docs/formats/values.md). */
const HAS_UNSHARED_ID = 8;

const GARBAGE = "the garbage collection queue";

/** The page rows of one replica in an engine image, and the rows that reference them. */
export class StoredPages {
  /** By slot, value id and page number. */
  readonly #pages: Map<string, Uint8Array> = new Map();
  readonly #owners: {
    readonly name: string;
    readonly slot: number;
    readonly id: number;
    readonly roots: UnlinkedPage[];
  }[] = [];
  readonly #keysById: Map<number, { readonly slot: number; readonly key: string }[]> = new Map();
  /** From the system row `values`. */
  nextId = 1;
  /** From the system row `unshared-ids`. Format level 2 may allocate lower ids twice, so they are not checked. */
  firstUnsharedId: number = Number.POSITIVE_INFINITY;

  addHeadRow(slot: number, key: string, payload: Uint8Array): void {
    const id = idOf(payload);
    if (id === 0) return;
    this.#owners.push({ name: `key ${key}`, slot, id, roots: topPagesOf(payload) });
    const hasUnsharedId = ((payload[0] as number) & HAS_UNSHARED_ID) !== 0;
    if (hasUnsharedId) this.#keysById.set(id, [...(this.#keysById.get(id) ?? []), { slot, key }]);
  }

  addPageRow(slot: number, name: Uint8Array, payload: Uint8Array): void {
    if (name.length === ITEM_NAME_BYTES) return this.#addGarbage(new ByteReader(payload));
    const view = new DataView(name.buffer, name.byteOffset);
    this.#pages.set(`${slot} ${view.getUint16(0) * 2 ** 32 + view.getUint32(2)} ${view.getUint32(6)}`, payload);
  }

  #addGarbage(item: ByteReader): void {
    const [slot, id] = [item.u32(), item.u64()];
    const roots: UnlinkedPage[] = [];
    while (item.remaining > 0) {
      const [page, flags] = [item.u32(), item.u8()];
      roots.push({ page, mayHaveLinks: (flags & 1) !== 0, hasOverflowPages: (flags & 2) !== 0 });
    }
    this.#owners.push({ name: GARBAGE, slot, id, roots });
  }

  /**
   * Checks that every page is reachable exactly once, from a key or from the garbage collection queue, and that no
   * value id can be allocated twice. After a move, ids repeat between slots, and the rows of other shards are incomplete.
   */
  check(where: string, slots?: StoredSlots): void {
    const broken = (detail: string): Violation =>
      new Violation("every page belongs to exactly one value", `${where}: ${detail}`);
    if (this.nextId > FIRST_COORDINATOR_VALUE_ID) throw broken("the shard allocates the coordinator's value ids");
    for (const [id, all] of this.#keysById) {
      const owned = all.filter(({ slot }) => slots?.owns(slot) !== false);
      const keys = owned.map(({ key }) => key);
      if (keys.length === 0) continue;
      const allowed = slots === undefined ? 1 : new Set(owned.map(({ slot }) => slot)).size;
      if (keys.length > allowed) throw broken(`the keys ${keys.join(" and ")} have the value id ${id}`);
      if (id >= this.nextId && id < FIRST_COORDINATOR_VALUE_ID)
        throw broken(`key ${keys[0]} has the value id ${id}, which will be given out again`);
    }
    const reached = new Map<string, string>();
    for (const { name, slot, id, roots } of this.#owners) {
      if (id < this.firstUnsharedId || (name !== GARBAGE && slots?.owns(slot) === false)) continue;
      const unread = [...roots];
      for (let next = unread.pop(); next !== undefined; next = unread.pop()) {
        const page = `${slot} ${id} ${next.page}`;
        const bytes = this.#pages.get(page);
        if (bytes === undefined) throw broken(`${name} names the page ${page}, which does not exist`);
        if (reached.has(page)) throw broken(`the page ${page} belongs to ${reached.get(page)} and to ${name}`);
        reached.set(page, name);
        if (next.mayHaveLinks) unread.push(...pagesBelow(bytes, next.hasOverflowPages));
      }
    }
    for (const page of this.#pages.keys()) {
      const [slot, id] = page.split(" ").map(Number) as [number, number];
      if (slots?.ownsRow(where, slot, `the page ${page}`) === false) continue;
      if (id >= this.firstUnsharedId && !reached.has(page)) throw broken(`the page ${page} belongs to no value`);
    }
  }
}
