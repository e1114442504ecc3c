import {
  assert,
  ByteReader,
  ByteWriter,
  bytesEqual,
  counterStart,
  LEVEL_2_COMMAND_ROWS_MAX,
  type Level,
  NO_PAGING,
  PAGING,
  type Paging,
  rulesAt,
  type Slot,
} from "../../../base/index.ts";
import {
  CLAIM_PAGE,
  FIRST_COORDINATOR_VALUE_ID,
  type PageEdit,
  type UnlinkedPage,
} from "../../../storage/btree/index.ts";
import type { Keyspace, RowToFetch, StagedPages } from "../../../storage/store/index.ts";
import type { WorkMeter } from "../../admission/index.ts";
import type { CollectionPages } from "../../commands/index.ts";
import { type SlotOwnership } from "../moves/ownership.ts";
import { BorrowedRows } from "../rows/borrowed-rows.ts";
import { type GarbageRows, PageGarbage } from "./page-garbage.ts";
import { fillPageName, PAGE_NAME_BYTES } from "./page-names.ts";
import { RecentPages } from "./recent-pages.ts";

/** The system row with the next value id, the hash seeds and the bounds of the garbage collection queues. */
const ROW = "values";
/** The system row with the first value id that was given out at level 3. */
export const UNSHARED_IDS_ROW = "unshared-ids";

/**
 * Free page numbers are fetched in aligned blocks of this size, which fill one engine read. Otherwise each new page of a
 * collection that has wrapped around would wait for the engine.
 */
const FREE_NUMBERS_BLOCK = 128;

const isNameOf = (name: Uint8Array, { key }: RowToFetch): boolean => {
  for (let at = name.length - 1; at >= 0; at -= 1) if (name[at] !== key.charCodeAt(at)) return false;
  return true;
};

interface ValueCounters {
  readonly nextValueId: number;
  readonly firstUnsharedId: number;
}

/** What commands use of a keyspace. The coordinator implements it over the rows of all shards. */
export type CommandKeyspace = Pick<
  Keyspace,
  | "observer"
  | "get"
  | "metadata"
  | "kindOf"
  | "expiryOf"
  | "put"
  | "delete"
  | "page"
  | "putPage"
  | "stagePages"
  | "editRowInPlace"
  | "editPageInPlace"
  | "lastAddress"
  | "share"
  | "bufferAt"
  | "setFieldExpiry"
  | "accessCountOf"
  | "touchLastKey"
  | "system"
>;

/** A run of a bounded read misses at most this many pages. Missing pages are not charged, so DUMP would ask for all. */
const BOUNDED_READ_MISSES_MAX = 128;

export type OldPages = (slot: Slot, name: Uint8Array) => Uint8Array | undefined;

/** What `ShardPages` needs of the running command's context: it charges page reads, and records cache misses. */
export interface PageBudget {
  /** Charges for reading a page. Returns false if the command has exceeded its limits. */
  chargePage(name: Uint8Array, bytes: number): boolean;
  charge(bytes: number): boolean;
  recordMissingPage(page: RowToFetch): void;
  /** Aborts the command if it has had a cache miss. */
  beforeWrite(): void;
  readonly meter: WorkMeter;
  /** The command's cache misses. If there are any, the command restarts, and this run's charges are discarded. */
  readonly missingRows: readonly RowToFetch[];
  /** How many more bytes of values the command may hold in memory. */
  valuesLeft: number;
  readonly limits?: { readonly isBoundedRead?: boolean };
  /** A value refers to a page that does not exist. The command must fail without effect. */
  failOnLostPage(): void;
  readonly level: Level;
  readonly latin1: (bytes: Uint8Array) => string;
  /** The seed of the command's random numbers. */
  readonly seed: number;
}

/**
 * A command's access to the pages of large values. `CollectionPages` documents the methods that commands call.
 *
 * A value with pages has a value id, which its head row holds. Each page is a row that is named by that id and a page
 * number. This class also gives out the ids, and queues unused pages for garbage collection.
 *
 * Format level 2 had a bug that could give one id to two values, which then overwrote or deleted each other's pages. A
 * page that was destroyed in this way is *lost*. From level 3 on, an id from level 2 is a *legacy id*. A collection
 * makes such an id its own by storing a *claim page*, which holds the collection's key (see `btree/value-id.ts`).
 */
export class ShardPages implements CollectionPages {
  /** The sizes at which values are split into pages, from level 3 on. The simulator lowers them. */
  level3Paging: Paging = PAGING;
  /** Undefined on the coordinator, which sees all slots. */
  ownership: SlotOwnership | undefined;
  /** It is set while a search reads an old version of a value. It returns the pages that have changed since. */
  oldPages: OldPages | undefined;
  readonly borrowed: BorrowedRows;
  readonly garbage: PageGarbage;
  readonly #keyspace: CommandKeyspace;
  readonly #budget: PageBudget;
  /** This buffer is reused for the name of every page. */
  readonly #name: Uint8Array = new Uint8Array(PAGE_NAME_BYTES);
  readonly #recent: RecentPages = new RecentPages();

  // The replicated state
  /** Nothing is stored under this id or a higher one, except in the separate range of ids that the coordinator uses. */
  #nextValueId: number = 1 + counterStart("value id", 20);
  /** The ids from here on were given out at level 3, so each belongs to one value. */
  #firstUnsharedId: number = Number.POSITIVE_INFINITY;
  /** The key of the hash function that orders the members of collections. */
  #seeds: readonly [number, number] = [0, 0];
  #isDirty = false;
  #isFirstUnsharedIdDirty = false;

  // The state of the running command
  /** The next result of `allocateValueId`. It is separate from `#nextValueId`, so an aborted run uses up no id. */
  #nextIdOfRun = 1;
  #randomNumbersDrawn = 0;
  /** The calls of `isPageFree` for each value id, until the first one that has read ahead. */
  readonly #freeLookups: Map<number, number | "readAhead"> = new Map();

  constructor(keyspace: CommandKeyspace, budget: PageBudget) {
    this.#keyspace = keyspace;
    this.#budget = budget;
    this.borrowed = new BorrowedRows(keyspace);
    this.garbage = new PageGarbage(this.#garbageRows());
    const first = keyspace.system(UNSHARED_IDS_ROW);
    if (first !== undefined) this.#firstUnsharedId = new ByteReader(first).u64();
    const row = keyspace.system(ROW);
    if (row === undefined) return;
    const input = new ByteReader(row);
    this.#nextValueId = input.u64();
    this.#seeds = [input.u32(), input.u32()];
    this.garbage.load(input);
  }

  /** Resets the per-command state for the first or a repeated run of a command. */
  begin(): void {
    this.borrowed.reset();
    this.#recent.forget();
    this.#randomNumbersDrawn = 0;
    if (this.#freeLookups.size > 0) this.#freeLookups.clear();
    this.#nextIdOfRun = this.#nextValueId;
  }

  /** Takes over what decides where elements and new values go, for a context that only reads the same shard. */
  copyStateOf(shard: ShardPages): void {
    this.level3Paging = shard.level3Paging;
    this.ownership = shard.ownership;
    this.#nextValueId = shard.#nextValueId;
    this.#firstUnsharedId = shard.#firstUnsharedId;
    this.#seeds = shard.#seeds;
  }

  get meter(): WorkMeter {
    return this.#budget.meter;
  }

  get paging(): Paging {
    return rulesAt(this.#budget.level).hasLargeStrings ? this.level3Paging : NO_PAGING;
  }

  charge(bytes: number): boolean {
    return this.#budget.charge(bytes);
  }

  // --- Reading pages

  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined {
    const name = this.#pageName(valueId, page);
    const recent = this.#recent.read(this.#recentSlotOf(slot), valueId, page);
    // Every read is charged, so that the cost of a command does not depend on this cache.
    if (recent !== undefined) return this.#budget.chargePage(name, recent.length) ? recent : undefined;
    const bytes = this.#read(slot, name);
    if (bytes === null) {
      this.failOnLostPage(valueId);
      return undefined;
    }
    if (bytes !== undefined)
      this.#recent.add(this.#recentSlotOf(slot), valueId, page, this.#keyspace.lastAddress, bytes);
    return bytes;
  }

  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined {
    const budget = this.#budget;
    // Reading ahead is only for a run that will restart anyway. In any other run, it could change the result.
    if (budget.missingRows.length === 0) return undefined;
    if (budget.missingRows.length >= LEVEL_2_COMMAND_ROWS_MAX || bytes > budget.valuesLeft) return undefined;
    const name = this.#pageName(valueId, page);
    // Neighbouring elements miss the same page.
    const last = budget.missingRows.at(-1) as RowToFetch;
    if (last.isPage === true && last.metadataOnly !== true && last.slot === slot && isNameOf(name, last))
      return undefined;
    const cached = this.#find(slot, name, false);
    if (cached === undefined) budget.valuesLeft -= bytes;
    return cached ?? undefined;
  }

  hasPage(slot: Slot, valueId: number, page: number): boolean | undefined {
    const bytes = this.#find(slot, this.#pageName(valueId, page), false);
    return bytes === undefined ? undefined : bytes !== null;
  }

  isPageFree(slot: Slot, valueId: number, page: number): boolean | undefined {
    const exists = this.hasPage(slot, valueId, page);
    const earlier = this.#freeLookups.get(valueId) ?? 0;
    if (earlier !== "readAhead") {
      this.#freeLookups.set(valueId, exists === undefined ? "readAhead" : earlier + 1);
      // The distance doubles with each restart, so a command that needs many numbers restarts only a few times.
      if (exists === undefined) this.#readNumbersAhead(slot, valueId, page + 1, earlier);
    }
    return exists === undefined ? undefined : !exists;
  }

  /** Queues at least `count` numbers for fetching. Large pages among them are not loaded into the cache. */
  #readNumbersAhead(slot: Slot, valueId: number, from: number, count: number): void {
    const budget = this.#budget;
    const end = Math.min(Math.ceil((from + count) / FREE_NUMBERS_BLOCK) * FREE_NUMBERS_BLOCK, 2 ** 32);
    for (let page = from; page < end && budget.missingRows.length < LEVEL_2_COMMAND_ROWS_MAX; page += 1) {
      const name = this.#pageName(valueId, page);
      if (this.#keyspace.page(slot, name, false) === undefined)
        budget.recordMissingPage({ slot, key: budget.latin1(name), isPage: true, metadataOnly: true });
    }
  }

  /** Returns a page for the coordinator, without charging for it. The bytes are valid until the page changes. */
  storedPage(slot: Slot, valueId: number, page: number): Uint8Array | null | undefined {
    return this.#find(slot, this.#pageName(valueId, page), false);
  }

  /** Like `#find`, but charges for the page. Also returns undefined if that exceeds the command's limits. */
  #read(slot: Slot, name: Uint8Array): Uint8Array | null | undefined {
    const bytes = this.#find(slot, name, !this.borrowed.isBorrowing);
    if (bytes) this.borrowed.add();
    return !bytes || this.#budget.chargePage(name, bytes.length) ? bytes : undefined;
  }

  /** Returns null if the page does not exist. Returns undefined, and records a cache miss, if it is not in memory. */
  #find(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined {
    const { missingRows, limits } = this.#budget;
    if (missingRows.length >= BOUNDED_READ_MISSES_MAX && limits?.isBoundedRead === true) return undefined;
    const bytes = this.oldPages?.(slot, name) ?? this.#keyspace.page(slot, name, isShared);
    if (bytes === undefined) this.#budget.recordMissingPage({ slot, key: this.#budget.latin1(name), isPage: true });
    return bytes;
  }

  /** The slot under which `#recent` keeps a page. At level 2, the id alone identifies a value, even across slots. */
  #recentSlotOf(slot: Slot): number {
    return rulesAt(this.#budget.level).scopesValueIdsBySlot ? slot : 0;
  }

  #pageName(valueId: number, page: number): Uint8Array {
    return fillPageName(this.#name, valueId, page);
  }

  // --- Writing pages

  putPage(slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void {
    this.#budget.beforeWrite();
    this.meter.add(bytes?.length ?? 0);
    this.#recent.forget();
    this.#keyspace.putPage(slot, this.#pageName(valueId, page), bytes);
    this.markIdUsed(valueId);
  }

  stagePages(slot: Slot, valueId: number): StagedPages<number> | undefined {
    const staged = this.#keyspace.stagePages?.(slot);
    if (staged === undefined) return undefined;
    return {
      add: (page, bytes) => {
        this.meter.add(bytes.length);
        staged.add(this.#pageName(valueId, page), bytes);
      },
      commit: () => {
        this.#budget.beforeWrite();
        this.#recent.forget();
        staged.commit();
        this.markIdUsed(valueId);
      },
    };
  }

  onElementView(): void {
    this.borrowed.hasElementView = true;
  }

  editPage(slot: Slot, valueId: number, edit: PageEdit): void {
    this.#budget.beforeWrite();
    const name = this.#pageName(valueId, edit.number);
    const address = this.#recent.addressToEdit(this.#recentSlotOf(slot), valueId, edit.number);
    this.borrowed.beforeEdit();
    const buffer = this.#keyspace.editPageInPlace(slot, name, edit.lengthAfter, address);
    if (buffer !== undefined) return edit.applyInPlace(buffer);
    const page = this.#keyspace.page(slot, name, false);
    assert(page !== undefined && page !== null, "a page is read before it is edited");
    this.#keyspace.putPage(slot, name, edit.applyToCopy(page));
  }

  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    this.#budget.beforeWrite();
    if (pages.length > 0) this.garbage.add({ slot, valueId, pages });
  }

  #garbageRows(): GarbageRows {
    return {
      readItem: (slot, name, isCharged) => (isCharged ? this.#read(slot, name) : this.#find(slot, name, false)),
      putItem: (slot, name, bytes) => {
        this.#budget.beforeWrite();
        this.#keyspace.putPage(slot, name, bytes);
      },
      readPage: (slot, valueId, page) => {
        const bytes = this.#read(slot, this.#pageName(valueId, page));
        if (bytes === null) this.#assertMayBeLost(valueId);
        return bytes;
      },
      deletePage: (slot, valueId, page) => this.putPage(slot, valueId, page, null),
    };
  }

  // --- Value ids

  allocateValueId(): number {
    this.#nextIdOfRun += 1;
    return this.#nextIdOfRun - 1;
  }

  /**
   * Advances the shard's id counter past this id. `allocateValueId` does not do that, because its command may still
   * abort. Call this when a page is stored, and also when a head row is: the COPY of a collection that has shrunk to
   * its head row has a new id, but no pages.
   */
  markIdUsed(valueId: number): void {
    if (valueId >= FIRST_COORDINATOR_VALUE_ID || valueId < this.#nextValueId) return;
    this.#nextValueId = valueId + 1;
    this.#isDirty = true;
  }

  /** When slots move, the destination shard must pass these counters to `adoptCounters`, so that it reuses no id. */
  get counters(): ValueCounters {
    return { nextValueId: this.#nextValueId, firstUnsharedId: Math.min(this.#firstUnsharedId, this.#nextValueId) };
  }

  adoptCounters({ nextValueId, firstUnsharedId }: ValueCounters): void {
    this.markIdUsed(nextValueId - 1);
    this.#firstUnsharedId = Math.max(this.#firstUnsharedId, firstUnsharedId);
    this.#isFirstUnsharedIdDirty = Number.isFinite(this.#firstUnsharedId);
  }

  // --- Ids that level 2 may have given to two values

  /** Call this when the shard reaches level 3. */
  beginUnsharedIds(): void {
    this.#firstUnsharedId = this.#nextValueId;
    this.#isFirstUnsharedIdDirty = true;
  }

  failOnLostPage(valueId: number): void {
    this.#assertMayBeLost(valueId);
    this.#budget.failOnLostPage();
  }

  /**
   * Under an id from level 2, a page can be lost, and then all replicas lack it. Any other missing page is missing only
   * on this replica, which must stop instead of computing a different result.
   */
  #assertMayBeLost(valueId: number): void {
    assert(valueId < this.#firstUnsharedId, "every referenced page exists");
  }

  /**
   * Whether the running command has stored a claim page for this key, which makes the legacy id its own.
   *
   * The answer does not depend on the cache. A claim page that this command has written is in memory. An older claim
   * page must hold another key, because this key's id is still unclaimed in its head row. For such a page, the answer
   * is false whether or not it is cached.
   */
  isClaimedBy(slot: Slot, valueId: number, key: Uint8Array): boolean {
    const claim = this.#keyspace.page(slot, this.#pageName(valueId, CLAIM_PAGE), false);
    return claim !== undefined && claim !== null && bytesEqual(claim.subarray(1), key);
  }

  // --- Hash seeds and random numbers

  /** A slot keeps the seeds of its first shard when it moves, because they decide the order within its collections. */
  seedsOf(slot: Slot): readonly [number, number] {
    return this.ownership?.seedsOf(slot) ?? this.#seeds;
  }

  /** Call this only while the shard has no collection, because the seeds decide the order of their elements. */
  setSeeds(bytes: Uint8Array): void {
    const input = new ByteReader(bytes);
    this.#seeds = [input.u32(), input.u32()];
    this.#isDirty = true;
  }

  /** Returns a number in [0, 1) that depends only on the command's seed and on how many were drawn (Mulberry32). */
  random(): number {
    this.#randomNumbersDrawn += 1;
    let word = (this.#budget.seed + Math.imul(this.#randomNumbersDrawn, 0x6d2b_79f5)) | 0;
    word = Math.imul(word ^ (word >>> 15), 1 | word);
    word = (word + Math.imul(word ^ (word >>> 7), 61 | word)) ^ word;
    return ((word ^ (word >>> 14)) >>> 0) / 2 ** 32;
  }

  /** The progress of `random` and `allocateValueId`. A suspended transaction saves it and continues from there. */
  get generatorState(): readonly [number, number] {
    return [this.#randomNumbersDrawn, this.#nextIdOfRun];
  }

  set generatorState([drawn, nextId]: readonly [number, number]) {
    this.#randomNumbersDrawn = drawn;
    this.#nextIdOfRun = nextId;
  }

  // --- System rows

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    if (this.#isFirstUnsharedIdDirty) {
      this.#isFirstUnsharedIdDirty = false;
      const id = new ByteWriter(8);
      id.u64(this.#firstUnsharedId);
      put(UNSHARED_IDS_ROW, id.copy());
    }
    if (!this.#isDirty && !this.garbage.isDirty) return;
    this.#isDirty = false;
    this.garbage.isDirty = false;
    const out = new ByteWriter(64);
    out.u64(this.#nextValueId);
    for (const seed of this.#seeds) out.u32(seed);
    this.garbage.encode(out);
    put(ROW, out.copy());
  }
}
