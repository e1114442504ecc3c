import { coverageProbe, hashSlotOf, latin1, type Slot, smallCopy } from "../../base/index.ts";
import { type Keyspace, newRow, type Row } from "../../storage/store/index.ts";
import { isOfType, type OldPages, valueIdOf, valueIdOfPage } from "../state-machine/index.ts";
import type { IndexResources } from "./services.ts";

/** The memory of a kept row or page besides its name and its bytes. */
const ITEM_BYTES = 256;

/** A page of the wanted version was not in memory when it changed. The search must begin again. */
export class LostPage extends Error {
  override readonly name = "LostPage";
}

/** What a row or a page was before its first change in a generation. It is undefined if it was not in memory. */
interface Kept<Content> {
  readonly content: Content | undefined;
  readonly valueId: number;
  readonly bytes: number;
}

/** The changes between the cuts of two views. */
class Generation {
  readonly rows: Map<string, Kept<Row>> = new Map();
  readonly pages: Map<string, Kept<Uint8Array>> = new Map();
  /** The values whose head rows are in `rows`. */
  readonly valueIds: Set<number> = new Set();
  views = 0;
  bytes = 0;
}

/** The rows of one moment, as far as they have changed since. The holder must call `release`. */
export interface OldView {
  /** Returns undefined if the key has not changed, or if its row has been lost. The caller must check the version. */
  row(key: Uint8Array): Row | undefined;
  /** Use this with a result of `row`. It may throw `LostPage`. */
  readonly pages: OldPages;
  release(): void;
}

const pageIdOf = (slot: Slot, name: Uint8Array): string => `${hashSlotOf(slot)} ${latin1(name)}`;

/**
 * An undo log of one replica's indexed documents. While a search has a view, it copies each row and page before its first
 * change, so that the search can read the documents of its moment without pausing the writes. It reads nothing from
 * disk, and so has no effect on a write.
 */
export class OldRows {
  bytes = 0;
  readonly #keyspace: Pick<Keyspace, "cachedRow" | "cachedPage">;
  readonly #resources: IndexResources;
  /** They are in the order of time, and each has a view. */
  #generations: Generation[] = [];
  /** The pages that have been kept since the last call of `settle`. */
  #newPages: string[] = [];

  constructor(keyspace: Pick<Keyspace, "cachedRow" | "cachedPage">, resources: IndexResources) {
    this.#keyspace = keyspace;
    this.#resources = resources;
  }

  /** Call this between commands. */
  open(): OldView {
    this.settle();
    const last = this.#generations.at(-1);
    const generation = last?.bytes === 0 ? last : new Generation();
    if (generation !== last) this.#generations.push(generation);
    generation.views += 1;
    let isReleased = false;
    return {
      row: (key) => this.#find(generation, "rows", latin1(key))?.content,
      pages: (slot, name) => {
        const kept = this.#find(generation, "pages", pageIdOf(slot, name));
        if (kept !== undefined && kept.content === undefined) throw new LostPage();
        return kept?.content;
      },
      release: () => {
        if (!isReleased) this.#release(generation);
        isReleased = true;
      },
    };
  }

  #find(from: Generation, part: "rows", id: string): Kept<Row> | undefined;
  #find(from: Generation, part: "pages", id: string): Kept<Uint8Array> | undefined;
  #find(from: Generation, part: "rows" | "pages", id: string): Kept<Row | Uint8Array> | undefined {
    const generations = this.#generations;
    for (let at = generations.indexOf(from); at >= 0 && at < generations.length; at += 1) {
      const kept = generations[at]?.[part].get(id);
      if (kept !== undefined) return kept;
    }
    return undefined;
  }

  /** Call this before an existing key with the prefix of an index changes. */
  keepRow(slot: Slot, key: Uint8Array): void {
    const generation = this.#generations.at(-1);
    if (generation === undefined) return;
    const id = latin1(key);
    if (generation.rows.has(id)) return;
    const row = this.#keyspace.cachedRow(slot, key);
    if (row === null || (row !== undefined && !isOfType(row, "hash") && !isOfType(row, "json"))) return;
    const content = row && newRow(row.kind, row.expiresAtMs, row.version, smallCopy(row.payload));
    const valueId = content === undefined ? 0 : valueIdOf(content);
    const bytes = ITEM_BYTES + id.length + (content?.payload.length ?? 0);
    generation.rows.set(id, { content, valueId, bytes });
    generation.valueIds.add(valueId);
    this.#charge(generation, bytes);
  }

  /** Call this before any page of the database changes. Its head row may change only later in the same command. */
  keepPage(slot: Slot, name: Uint8Array): void {
    const generation = this.#generations.at(-1);
    if (generation === undefined) return;
    const id = pageIdOf(slot, name);
    if (generation.pages.has(id)) return;
    const page = this.#keyspace.cachedPage(slot, name);
    if (page === null) return;
    const bytes = ITEM_BYTES + (page?.length ?? 0);
    generation.pages.set(id, { content: page && smallCopy(page), valueId: valueIdOfPage(name), bytes });
    this.#newPages.push(id);
    this.#charge(generation, bytes);
  }

  /** Forgets the new pages that belong to no kept row. Call this between commands. */
  settle(): void {
    if (this.#newPages.length === 0) return;
    const generations = this.#generations;
    const last = generations.at(-1);
    for (const id of this.#newPages.splice(0)) {
      const kept = last?.pages.get(id);
      if (kept === undefined || generations.some(({ valueIds }) => valueIds.has(kept.valueId))) continue;
      last?.pages.delete(id);
      this.#count(last as Generation, -kept.bytes);
    }
    this.#trim(1);
  }

  /** Some new pages may turn out to belong to other values, so they may exceed the limit until `settle`. */
  #charge(generation: Generation, bytes: number): void {
    this.#count(generation, bytes);
    this.#trim(this.#newPages.length > 0 ? 2 : 1);
  }

  /** Beyond the node's limit, the replica that holds most loses the rows of its oldest views. */
  #trim(factor: number): void {
    const resources = this.#resources;
    while (resources.oldRowBytes > factor * resources.limits.oldRowBytesMax) {
      coverageProbe("index: old rows overflow");
      [...resources.oldRowHolders].reduce((one, other) => (other.bytes > one.bytes ? other : one)).dropOldest();
    }
  }

  /** The views must then begin again if a result has changed. */
  dropOldest(): void {
    const oldest = this.#generations.shift() as Generation;
    this.#count(oldest, -oldest.bytes);
    oldest.rows.clear();
    oldest.pages.clear();
  }

  #count(generation: Generation, bytes: number): void {
    const resources = this.#resources;
    generation.bytes += bytes;
    this.bytes += bytes;
    resources.oldRowBytes += bytes;
    resources.searchBytes += bytes;
    if (this.bytes > 0) resources.oldRowHolders.add(this);
    else resources.oldRowHolders.delete(this);
  }

  /** The generation before takes over what its views still need, so the memory depends only on the open views. */
  #release(generation: Generation): void {
    generation.views -= 1;
    const at = this.#generations.indexOf(generation);
    if (generation.views > 0 || at < 0) return;
    this.#generations.splice(at, 1);
    this.#count(generation, -generation.bytes);
    const earlier = this.#generations[at - 1];
    if (earlier === undefined) return;
    this.#count(earlier, addMissing(earlier.rows, generation.rows) + addMissing(earlier.pages, generation.pages));
    for (const valueId of generation.valueIds) earlier.valueIds.add(valueId);
  }
}

/** Returns the memory of the items that it has added. */
function addMissing<Content>(earlier: Map<string, Kept<Content>>, later: Map<string, Kept<Content>>): number {
  let bytes = 0;
  for (const [id, kept] of later) {
    if (earlier.has(id)) continue;
    earlier.set(id, kept);
    bytes += kept.bytes;
  }
  return bytes;
}
