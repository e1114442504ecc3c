import {
  assert,
  ByteReader,
  ByteWriter,
  bytesEqual,
  COMMAND_ROWS_MAX,
  databaseOf,
  LEVEL_3,
  type Level,
  NO_PAGING,
  PAGING,
  type Paging,
  putU32BigEndian,
  type Slot,
  slot as toSlot,
  withDatabaseNumber,
} from "../../base/index.ts";
import {
  CLAIM_PAGE,
  FIRST_COORDINATOR_VALUE_ID,
  type PageEdit,
  pagesBelow,
  type UnlinkedPage,
} from "../../storage/btree/index.ts";
import type { Keyspace, RowToFetch } from "../../storage/store/index.ts";
import type { WorkMeter } from "../admission/index.ts";
import type { CollectionPages } from "../commands/index.ts";
import { type Cleared, type Cut, decodeCut, encodeCut, type GcWork, isEnough, itemName } from "./gc-items.ts";
import { type SlotOwnership } from "./moves/ownership.ts";
import { RecentPages } from "./recent-pages.ts";

/** The system row with the id counter, the hash seeds and the bounds of the garbage collection queues. */
const ROW = "values";
/** The system row with the first value id that was given out at level 3. */
export const UNSHARED_IDS_ROW = "unshared-ids";
export const PAGE_NAME_BYTES = 10;

/** The number of the queue's first item, and the number that the next item gets. */
interface GcQueue {
  readonly first: number;
  readonly next: number;
}

interface ValueCounters {
  readonly nextValueId: number;
  readonly firstUnsharedId: number;
}

const NO_SLOT = toSlot(0);

/** What commands use of a keyspace. The coordinator implements it over the rows of all shards. */
export type CommandKeyspace = Pick<
  Keyspace,
  | "get"
  | "metadata"
  | "kindOf"
  | "expiryOf"
  | "put"
  | "delete"
  | "page"
  | "putPage"
  | "editInPlace"
  | "lastAddress"
  | "setFieldExpiry"
  | "accessCountOf"
  | "system"
>;

/** Charges a command for the pages that it reads, and records those that are missing. */
export interface PageBudget {
  /** Charges for reading a page. Returns false if the command has exceeded its limits. */
  chargePage(name: Uint8Array, bytes: number): boolean;
  charge(bytes: number): boolean;
  recordMissingPage(need: RowToFetch): void;
  readonly meter: WorkMeter;
  /** The rows that the command has missed. If there are any, it restarts, and this run's charges are discarded. */
  readonly missingRows: readonly RowToFetch[];
  /** How many more bytes of values the command may hold in memory. */
  valuesLeft: number;
  /** A value names a page that does not exist. The command must end without effect. */
  failOnLostPage(): void;
  readonly level: Level;
  readonly latin1: (bytes: Uint8Array) => string;
  /** The seed of the command's random numbers. */
  readonly seed: number;
}

/**
 * Stores the B+tree pages of collections as rows. It also owns the counter of value ids and the queues of unlinked
 * pages. All of this is replicated state, so a replica that installs a snapshot continues the garbage collection.
 */
export class ShardPages implements CollectionPages {
  readonly #keyspace: CommandKeyspace;
  readonly #budget: PageBudget;
  /** The sizes that apply from level 3 on. The simulator lowers them. */
  level3Paging: Paging = PAGING;
  /** Undefined on the coordinator, which sees all slots. */
  ownership: SlotOwnership | undefined;
  readonly #name: Uint8Array = new Uint8Array(PAGE_NAME_BYTES);
  readonly #recent: RecentPages = new RecentPages();
  /**
   * The running command's reply holds no references into pages, so the pages that it reads may later be changed in
   * place.
   */
  isReplySelfContained = false;
  #nextValueId = 1;
  /** The next id for the running command. Ids are consumed only when the command stores something under them. */
  #nextIdOfRun = 1;
  /** Each database has its own queue, which FLUSHDB drops with the database. */
  readonly #queues: Map<number, GcQueue> = new Map();
  #seeds: readonly [number, number] = [0, 0];
  #randomNumbersDrawn = 0;
  #isDirty = false;
  /** Level 2 may have given a lower id to two values, and one may have overwritten or deleted the other's pages. */
  #firstUnsharedId: number = Number.POSITIVE_INFINITY;
  #isFirstUnsharedIdDirty = false;

  constructor(keyspace: CommandKeyspace, budget: PageBudget) {
    this.#keyspace = keyspace;
    this.#budget = budget;
    const first = keyspace.system(UNSHARED_IDS_ROW);
    if (first !== undefined) this.#firstUnsharedId = new ByteReader(first).u64();
    const row = keyspace.system(ROW);
    if (row === undefined) return;
    const input = new ByteReader(row);
    this.#nextValueId = input.u64();
    this.#seeds = [input.u32(), input.u32()];
    while (input.remaining > 0) this.#queues.set(input.u16(), { first: input.u64(), next: input.u64() });
  }

  get meter(): WorkMeter {
    return this.#budget.meter;
  }

  get paging(): Paging {
    return this.#budget.level >= LEVEL_3 ? this.level3Paging : NO_PAGING;
  }

  charge(bytes: number): boolean {
    return this.#budget.charge(bytes);
  }

  /** A slot keeps the seeds of the shard that owned it first. */
  seedsOf(slot: Slot): readonly [number, number] {
    return this.ownership?.historyOf(slot)?.seeds ?? this.#seeds;
  }

  /** What a shard that gets slots from this one must pass to `adoptCounters`. */
  get counters(): ValueCounters {
    return { nextValueId: this.#nextValueId, firstUnsharedId: Math.min(this.#firstUnsharedId, this.#nextValueId) };
  }

  adoptCounters({ nextValueId, firstUnsharedId }: ValueCounters): void {
    this.markIdUsed(nextValueId - 1);
    this.#firstUnsharedId = Math.max(this.#firstUnsharedId, firstUnsharedId);
    this.#isFirstUnsharedIdDirty = Number.isFinite(this.#firstUnsharedId);
  }

  /** Call this only while the shard has no collection, because the seeds decide the order of their elements. */
  setSeeds(bytes: Uint8Array): void {
    const input = new ByteReader(bytes);
    this.#seeds = [input.u32(), input.u32()];
    this.#isDirty = true;
  }

  /** The shard has reached level 3. */
  beginUnsharedIds(): void {
    this.#firstUnsharedId = this.#nextValueId;
    this.#isFirstUnsharedIdDirty = true;
  }

  /** Records that a page or a head row with this id is stored, so that `allocateValueId` never returns the id again. */
  markIdUsed(valueId: number): void {
    if (valueId >= FIRST_COORDINATOR_VALUE_ID || valueId < this.#nextValueId) return;
    this.#nextValueId = valueId + 1;
    this.#isDirty = true;
  }

  /** Unlinked pages are waiting for garbage collection. */
  get hasUnlinkedPages(): boolean {
    return this.#queues.size > 0;
  }

  /** Resets the per-command state for the first or a repeated run of a command. */
  begin(): void {
    this.isReplySelfContained = false;
    this.#recent.forget();
    this.#randomNumbersDrawn = 0;
    this.#nextIdOfRun = this.#nextValueId;
  }

  /** How many random numbers and ids the command has drawn. A suspended transaction continues from there. */
  get generatorState(): readonly [number, number] {
    return [this.#randomNumbersDrawn, this.#nextIdOfRun];
  }

  set generatorState([draws, taken]: readonly [number, number]) {
    this.#randomNumbersDrawn = draws;
    this.#nextIdOfRun = taken;
  }

  random(): number {
    this.#randomNumbersDrawn += 1;
    let word = (this.#budget.seed + Math.imul(this.#randomNumbersDrawn, 0x6d2b_79f5)) | 0;
    word = Math.imul(word ^ (word >>> 15), 1 | word);
    word = (word + Math.imul(word ^ (word >>> 7), 61 | word)) ^ word;
    return ((word ^ (word >>> 14)) >>> 0) / 2 ** 32;
  }

  allocateValueId(): number {
    this.#nextIdOfRun += 1;
    return this.#nextIdOfRun - 1;
  }

  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined {
    const name = this.#pageName(valueId, page);
    const recent = this.#recent.read(this.#cacheSlot(slot), valueId, page);
    // Every read is charged, so that the cost of a command does not depend on this cache.
    if (recent !== undefined) return this.#budget.chargePage(name, recent.length) ? recent : undefined;
    const bytes = this.#read(slot, name);
    if (bytes === null) {
      this.failOnLostPage(valueId);
      return undefined;
    }
    if (bytes !== undefined) this.#recent.add(this.#cacheSlot(slot), valueId, page, this.#keyspace.lastAddress, bytes);
    return bytes;
  }

  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined {
    const budget = this.#budget;
    // A run that has missed no row produces the command's result, so peeking must not affect it.
    if (budget.missingRows.length === 0) return undefined;
    if (budget.missingRows.length >= COMMAND_ROWS_MAX || bytes > budget.valuesLeft) return undefined;
    const found = this.#find(slot, this.#pageName(valueId, page), false);
    if (found === undefined) budget.valuesLeft -= bytes;
    return found ?? undefined;
  }

  hasPage(slot: Slot, valueId: number, page: number): boolean | undefined {
    const bytes = this.#find(slot, this.#pageName(valueId, page), false);
    return bytes === undefined ? undefined : bytes !== null;
  }

  /** Returns a page for the coordinator, without charging for it. The bytes are valid until the page changes. */
  storedPage(slot: Slot, valueId: number, page: number): Uint8Array | null | undefined {
    return this.#find(slot, this.#pageName(valueId, page), false);
  }

  failOnLostPage(valueId: number): void {
    this.#assertMayBeLost(valueId);
    this.#budget.failOnLostPage();
  }

  /**
   * Whether the running command has claimed the legacy id for the key. A claim page that it has written is in memory.
   * An older one names another key, because a key loses its legacy id with its claim. So the result does not depend on
   * the cache.
   */
  isClaimedBy(slot: Slot, valueId: number, key: Uint8Array): boolean {
    const claim = this.#keyspace.page(slot, this.#pageName(valueId, CLAIM_PAGE), false);
    return claim !== undefined && claim !== null && bytesEqual(claim.subarray(1), key);
  }

  /** At level 2, only the id identifies a value, even in different slots. */
  #cacheSlot(slot: Slot): number {
    return this.#budget.level >= LEVEL_3 ? slot : 0;
  }

  /**
   * A page that is lost in any other way is lost on this replica alone, which must not go on with a different result.
   */
  #assertMayBeLost(valueId: number): void {
    assert(valueId < this.#firstUnsharedId, "every referenced page exists");
  }

  #read(slot: Slot, name: Uint8Array): Uint8Array | null | undefined {
    const bytes = this.#find(slot, name, !this.isReplySelfContained);
    return !bytes || this.#budget.chargePage(name, bytes.length) ? bytes : undefined;
  }

  #find(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined {
    const bytes = this.#keyspace.page(slot, name, isShared);
    if (bytes === undefined) this.#budget.recordMissingPage({ slot, key: this.#budget.latin1(name), isPage: true });
    return bytes;
  }

  putPage(slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void {
    this.meter.add(bytes?.length ?? 0);
    this.#recent.forget();
    this.#keyspace.putPage(slot, this.#pageName(valueId, page), bytes);
    this.markIdUsed(valueId);
  }

  editPage(slot: Slot, valueId: number, edit: PageEdit): void {
    const name = this.#pageName(valueId, edit.number);
    const address = this.#recent.addressToEdit(this.#cacheSlot(slot), valueId, edit.number);
    const buffer = this.#keyspace.editInPlace(slot, name, edit.lengthAfter, undefined, address);
    if (buffer !== undefined) return edit.applyInPlace(buffer);
    const page = this.#keyspace.page(slot, name, false);
    assert(page !== undefined && page !== null, "a page is read before it is edited");
    this.#keyspace.putPage(slot, name, edit.applyToCopy(page));
  }

  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    if (pages.length === 0) return;
    const database = databaseOf(slot);
    const { first, next } = this.#queues.get(database) ?? { first: 0, next: 0 };
    this.#keyspace.putPage(withDatabaseNumber(database, NO_SLOT), itemName(next), encodeCut({ slot, valueId, pages }));
    this.#setQueue(database, { first, next: next + 1 });
  }

  #setQueue(database: number, queue: GcQueue): void {
    if (queue.first < queue.next) this.#queues.set(database, queue);
    else this.#queues.delete(database);
    this.#isDirty = true;
  }

  get gcItemCount(): number {
    return [...this.#queues.values()].reduce((count, { first, next }) => count + next - first, 0);
  }

  /** Returns the items of all queues that are in memory, and reports the others as missing. */
  gcItems(): (Cut & { readonly number: number })[] {
    const items = [];
    for (const [database, { first, next }] of this.#queues) {
      for (let number = first; number < next; number += 1) {
        const item = this.#find(withDatabaseNumber(database, NO_SLOT), itemName(number), false);
        if (item) items.push({ ...decodeCut(item), number });
      }
    }
    return items;
  }

  /** Leaves the pages of an item in the queue to another shard. */
  emptyGcItem(database: number, number: number): void {
    const at = withDatabaseNumber(database, NO_SLOT);
    this.#keyspace.putPage(at, itemName(number), encodeCut({ slot: at, valueId: 0, pages: [] }));
  }

  /** Runs one garbage collection step. Returns false, without effect, if a page is not in memory. */
  collectSome(): boolean {
    for (const [database, queue] of this.#queues) return this.#clearItems(database, queue);
    return true;
  }

  /**
   * Works through the queue until the step's limit is reached. The last item stays in the queue if pages of it are
   * left.
   */
  #clearItems(database: number, { first, next }: GcQueue): boolean {
    const at = withDatabaseNumber(database, NO_SLOT);
    const done: Cleared[] = [];
    const work: GcWork = { reads: 0, pages: 0, isMissing: false };
    for (let number = first; number < next && !isEnough(work); number += 1) {
      const item = this.#read(at, itemName(number));
      assert(item !== null, "the garbage collection queue has no gaps");
      work.reads += 1;
      if (item === undefined) work.isMissing = true;
      else done.push(this.#clearing(decodeCut(item), work));
    }
    if (work.isMissing) return false;
    for (const [index, { cut, gone }] of done.entries()) {
      for (const page of gone) this.putPage(cut.slot, cut.valueId, page, null);
      this.#keyspace.putPage(at, itemName(first + index), cut.pages.length === 0 ? null : encodeCut(cut));
    }
    const isLeft = done.at(-1)?.cut.pages.length !== 0;
    this.#setQueue(database, { first: first + done.length - (isLeft ? 1 : 0), next });
    return true;
  }

  #clearing({ slot, valueId, pages }: Cut, work: GcWork): Cleared {
    const left = [...pages];
    const gone: number[] = [];
    while (left.length > 0) {
      const { page, mayHaveLinks, hasOverflowPages } = left.at(-1) as UnlinkedPage;
      if (mayHaveLinks && isEnough(work)) break;
      left.pop();
      gone.push(page);
      work.pages += 1;
      if (!mayHaveLinks) continue;
      work.reads += 1;
      const bytes = this.#read(slot, this.#pageName(valueId, page));
      if (bytes === undefined) work.isMissing = true;
      else if (bytes === null) this.#assertMayBeLost(valueId);
      else left.push(...pagesBelow(bytes, hasOverflowPages));
    }
    return { cut: { slot, valueId, pages: left }, gone };
  }

  /** Drops the queue of a flushed database, or of all databases. */
  clear(database?: number): void {
    // A shard at level 1 must not get this system row.
    if (!this.hasUnlinkedPages) return;
    if (database === undefined) this.#queues.clear();
    else this.#queues.delete(database);
    this.#isDirty = true;
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    if (this.#isFirstUnsharedIdDirty) {
      this.#isFirstUnsharedIdDirty = false;
      const id = new ByteWriter(8);
      id.u64(this.#firstUnsharedId);
      put(UNSHARED_IDS_ROW, id.copy());
    }
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const out = new ByteWriter(64);
    out.u64(this.#nextValueId);
    for (const seed of this.#seeds) out.u32(seed);
    for (const [database, { first, next }] of this.#queues) {
      out.u16(database);
      out.u64(first);
      out.u64(next);
    }
    put(ROW, out.copy());
  }

  /** The name is the u48 id and the u32 page number, big-endian, so that the pages of a value are stored together. */
  #pageName(valueId: number, page: number): Uint8Array {
    const name = this.#name;
    const high = Math.floor(valueId / 2 ** 32);
    name[0] = high >>> 8;
    name[1] = high;
    putU32BigEndian(name, 2, valueId >>> 0);
    putU32BigEndian(name, 6, page);
    return name;
  }
}

const bigEndian = (bytes: Uint8Array, from: number, to: number): number => {
  let number = 0;
  for (let at = from; at < to; at += 1) number = number * 256 + (bytes[at] as number);
  return number;
};

/** These two take a page's name apart. */
export const valueIdOfPage = (name: Uint8Array): number => bigEndian(name, 0, 6);
export const pageNumberOf = (name: Uint8Array): number => bigEndian(name, 6, 10);
