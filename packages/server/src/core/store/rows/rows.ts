import { assert, type Slot, type SpaceId } from "../../base/index.ts";
import { newRow } from "../row.ts";
import { NO_ROW, type Row, type RowHead, type RowKind } from "../types.ts";
import { Arena, BLOCK_WORDS, type Block, wordOf } from "./arena.ts";
import { CachePrefetcher } from "./cache-prefetcher.ts";
import { COLD_FLAGS, HAS_EXPIRY, REMOVED, USED } from "./entry.ts";
import { Evictor } from "./evictor.ts";
import { FrequencySketch } from "./frequency-sketch.ts";
import { growCapacity } from "./grow-capacity.ts";
import { KeyHash } from "./key-hash.ts";
import type { KeyIndex } from "./key-index.ts";
import { KeyIndexes } from "./key-indexes.ts";
import { RowArena } from "./row-arena.ts";
import {
  At,
  CAPACITY_BYTES_MAX,
  capacityAt,
  DELETED,
  expiryAt,
  FIRST_WORD,
  Flag,
  GONE,
  HEAD_WORDS,
  keyAt,
  keyBytesAt,
  kindIn,
  payloadAt,
  payloadOf,
  setLength,
  setVersion,
  sizeAt,
  slotIn,
  versionAt,
} from "./row-layout.ts";
import { TableMemory } from "./table-memory.ts";

const UNCHANGEABLE = GONE | Flag.external | Flag.shared;

/** What `find` says of a key without a row in memory: there is certainly none; the engine has one; nobody knows. */
export const ABSENT = 0;
export const COLD = -1;
export const UNKNOWN = -2;

/** A key whose row in the engine, or on its way there, has an end that it has no more. */
export interface StaleExpiry {
  readonly keyIndex: KeyIndex;
  readonly slot: Slot;
  /** latin1 of its bytes. */
  readonly key: string;
  readonly expiresAtMs: number;
}

/** What a flush carries, as of the moment of `freeze`. */
export interface Frozen {
  readonly blocks: readonly Block[];
  readonly staleExpiries: readonly StaleExpiry[];
}

export interface RowsOptions {
  /** Random: nobody outside can know which keys meet in the tables. */
  readonly seeds: readonly [number, number];
  /** A larger value that nobody needs is let go before its head. */
  readonly headValueBytesMax: number;
  /** Beyond this, keys that are not in memory are not remembered: the engine has to be asked for them. */
  readonly keyIndexBytesMax: number;
  /** Small for tests. */
  readonly blockWords?: number;
}

/** Looks at a row in a page; `words` and `at` as in `row-layout.ts`. */
export type Visit = (keyIndex: KeyIndex, block: Block, at: number) => void;

/**
 * All rows of a node that are in memory, as bytes in pages, and the directory of all keys. A row is written once and never
 * changed, but for what `roomIn` gives: a change writes another, and the table's entry points there. So a flush that began before the change still finds
 * what it has to carry, and whoever was shown a payload may keep the view.
 *
 * Of a row that only the engine has, the entry holds further bits of the key's hash: 73 bits with the slot. Two keys of a slot
 * that agree in all of them would be taken for one; among a hundred million keys that is as likely as one in a million.
 */
export class Rows {
  /** The key that all that is asked and changed is about: read it there first. */
  readonly key: KeyHash;
  readonly arena: RowArena;
  readonly #tables: TableMemory = new TableMemory();
  readonly #keyIndexes: KeyIndexes = new KeyIndexes(this.#tables);
  readonly #evictor: Evictor;
  readonly #headValueBytesMax: number;
  /** Of a payload that is changed where it stands. */
  readonly #capacityBytesMax: number;
  readonly #keyIndexBytesMax: number;
  #staleExpiries: StaleExpiry[] = [];
  /** The word of the entry that `find` found, in the table of its home. */
  #found = -1;
  /** That `find` found last. */
  address = 0;
  readonly frequencies: FrequencySketch = new FrequencySketch();
  readonly prefetcher: CachePrefetcher;
  /** Look-ups that were answered from memory. */
  hits = 0;

  constructor({ seeds, headValueBytesMax, keyIndexBytesMax, blockWords }: RowsOptions) {
    this.key = new KeyHash(...seeds);
    const arena = new Arena(blockWords ?? BLOCK_WORDS);
    this.arena = new RowArena(arena);
    this.prefetcher = new CachePrefetcher(this.#tables, arena, this.frequencies);
    this.#headValueBytesMax = headValueBytesMax;
    this.#capacityBytesMax = Math.min(this.arena.externalBytesMin - 1, CAPACITY_BYTES_MAX);
    this.#keyIndexBytesMax = keyIndexBytesMax;
    this.#evictor = new Evictor(this.arena, this.#keyIndexes, this.key, () => !this.keyIndexFull);
  }

  get keyIndexBytes(): number {
    return this.#tables.bytes;
  }

  /** There is room for what was left out. */
  get keyIndexHalfEmpty(): boolean {
    return this.#tables.bytes <= this.#keyIndexBytesMax / 2;
  }

  get keyIndexFull(): boolean {
    return this.#tables.bytes > this.#keyIndexBytesMax;
  }

  /** `known`: the engine has no row of it. */
  addKeyIndex(keyspaceId: SpaceId, known: boolean, hasPages = false): KeyIndex {
    return this.#keyIndexes.add(keyspaceId, known, hasPages);
  }

  /** Its rows are nobody's any more; those that a flush has begun to carry are still carried. */
  dropKeyIndex(keyIndex: KeyIndex): void {
    keyIndex.droppedIn = this.arena.active;
    keyIndex.markIncomplete();
    keyIndex.table.clear();
    this.#staleExpiries = this.#staleExpiries.filter((lost) => lost.keyIndex !== keyIndex);
    this.#evictor.onKeyIndexDropped();
  }

  /** Of the row at this word of the page. */
  keyIndexOf(block: Block, at: number): KeyIndex {
    return this.#keyIndexes.of(block, at);
  }

  /** See `Tidying.run`. */
  evict(stepsMax: number, cacheBytesMax: number): boolean {
    return this.#evictor.run(stepsMax, cacheBytesMax);
  }

  // --- reading

  /** The place of the key's row, ABSENT, COLD or UNKNOWN. A deleted key has a place, too, until the engine knows of it. */
  find(keyIndex: KeyIndex, slot: number): number {
    const hash = this.key;
    const { table } = keyIndex;
    const { tag } = hash;
    let cold = -1;
    for (let at = table.seek(slot, tag); at >= 0; at = table.next(tag, at)) {
      const address = table.words[at + 1] as number;
      if (address < 0) {
        if ((address & ~COLD_FLAGS) === hash.fingerprint) cold = at;
      } else if (this.#has(address)) {
        this.#found = at;
        this.address = address;
        return address;
      }
    }
    this.#found = cold;
    if (cold >= 0) return ((table.words[cold + 1] as number) & REMOVED) === 0 ? COLD : ABSENT;
    return slot < keyIndex.knownBelow ? ABSENT : UNKNOWN;
  }

  #has(address: number): boolean {
    const { words } = this.arena.of(address);
    const at = wordOf(address);
    const { length, words: key } = this.key;
    if (keyBytesAt(words, at) !== length) return false;
    for (let i = 0, from = at + HEAD_WORDS, count = (length + 3) >> 2; i < count; i += 1) {
      if (words[from + i] !== key[i]) return false;
    }
    return true;
  }

  /** The row that `find` found counts as used, so that it stays longer than others. */
  countAccess(keyIndex: KeyIndex, address: number): void {
    this.frequencies.count(this.key.tag);
    this.markUsed(keyIndex, address);
  }

  /** The same of a row that is no key, and whose uses nobody asks for. */
  markUsed(keyIndex: KeyIndex, address: number): void {
    if (this.arena.of(address).pins > 0) return;
    const { words } = keyIndex.table;
    words[this.#found] = (words[this.#found] as number) | USED;
  }

  /** Null: deleted. Undefined: its payload is not in memory. */
  row(address: number): Row | null | undefined {
    const block = this.arena.of(address);
    const { words } = block;
    const at = wordOf(address);
    const flags = words[at + At.flags] as number;
    const kind = kindIn(flags);
    if (kind === DELETED) return null;
    if ((flags & Flag.headOnly) !== 0) return undefined;
    return newRow(kind as RowKind, expiryAt(words, at), versionAt(words, at), payloadOf(block, at));
  }

  /** The same without what a page has no use for. */
  payload(address: number): Uint8Array | null | undefined {
    const block = this.arena.of(address);
    const at = wordOf(address);
    const flags = block.words[at + At.flags] as number;
    if (kindIn(flags) === DELETED) return null;
    return (flags & Flag.headOnly) !== 0 ? undefined : payloadOf(block, at);
  }

  head(address: number): RowHead | null {
    const { words } = this.arena.of(address);
    const at = wordOf(address);
    const kind = kindIn(words[at + At.flags] as number);
    if (kind === DELETED) return null;
    return newRow(kind as RowKind, expiryAt(words, at), versionAt(words, at), {
      length: words[at + At.length] as number,
    });
  }

  /** When the key's row ends, 0: never; NO_ROW: there is none; undefined: that is not known. */
  expiryOf(keyIndex: KeyIndex, slot: number): number | undefined {
    const address = this.find(keyIndex, slot);
    if (address === ABSENT) return NO_ROW;
    if (address === UNKNOWN) return undefined;
    if (address === COLD) return ((keyIndex.table.words[this.#found + 1] as number) & HAS_EXPIRY) === 0 ? 0 : undefined;
    const { words } = this.arena.of(address);
    const at = wordOf(address);
    return kindIn(words[at + At.flags] as number) === DELETED ? NO_ROW : expiryAt(words, at);
  }

  /** Of the row at this place. */
  kindOf(address: number): number {
    return kindIn(this.arena.of(address).words[wordOf(address) + At.flags] as number);
  }

  /** The payload of the row at this place stays as it is: a reply may point there. */
  share(address: number): void {
    const block = this.arena.of(address);
    const { words } = block;
    const at = wordOf(address) + At.flags;
    words[at] = (words[at] as number) | Flag.shared;
    block.isShared = true;
  }

  /**
   * Where the payload of the key's row stands, which is in memory, to be changed there; it has so many bytes from now on. It moves first if it
   * may not be changed where it is. Undefined: a payload of this length has a buffer of its own, which may be another row's, too.
   */
  editInPlace(keyIndex: KeyIndex, slot: number, length: number, version: number): Uint8Array | undefined {
    let address = this.find(keyIndex, slot);
    if (!this.canEditAt(address, length)) {
      const { words } = this.arena.of(address);
      const at = wordOf(address);
      const before = words[at + At.length] as number;
      const capacityBytesMax = this.#capacityBytesMax;
      if (((words[at + At.flags] as number) & Flag.external) !== 0 || Math.max(length, before) > capacityBytesMax)
        return undefined;
      const capacityBytes = Math.min(
        capacityBytesMax,
        length > before ? growCapacity(keyIndex.hasPages, before, length) : before,
      );
      this.put(keyIndex, slot, this.row(address) as Row, capacityBytes);
      address = this.find(keyIndex, slot);
    }
    return this.editAt(address, length, version);
  }

  /**
   * Whether the payload at this place may be changed there, to one of so many bytes: the row has not moved, no flush has begun to carry it, no
   * reply may point there, and there is room.
   */
  canEditAt(address: number, length: number): boolean {
    const { words, flushNumber } = this.arena.of(address);
    const at = wordOf(address);
    return (
      ((words[at + At.flags] as number) & UNCHANGEABLE) === 0 &&
      flushNumber === this.arena.active &&
      length <= capacityAt(words, at) * 4 &&
      Math.max(length, words[at + At.length] as number) <= this.#capacityBytesMax
    );
  }

  /** Behind a `mayChangeAt` that said so. */
  editAt(address: number, length: number, version: number): Uint8Array {
    const { words, buffer } = this.arena.of(address);
    const at = wordOf(address);
    if (words[at + At.length] !== length) setLength(words, at, length);
    setVersion(words, at, version);
    return new Uint8Array(buffer, payloadAt(words, at) * 4, capacityAt(words, at) * 4);
  }

  /** Keeps the page of a row in memory until `unpin`. */
  pin(address: number): Block {
    const block = this.arena.of(address);
    block.pins += 1;
    return block;
  }

  unpin(block: Block): void {
    block.pins -= 1;
  }

  /** Rows that the engine does not have yet, the newest of each key; deleted ones have the kind `DELETED`. */
  eachUnflushed(visit: Visit): void {
    for (let number = 0; number < this.arena.end; number += 1) {
      const block = this.arena.find(number);
      if (block !== undefined && !this.arena.isFlushed(block.flushNumber)) this.#each(block, visit);
    }
  }

  /** Some rows, evenly spread over the pages, for an average. */
  sample(rowsMax: number, visit: Visit): void {
    const step = Math.max(1, Math.ceil(this.arena.end / Math.max(1, rowsMax / 64)));
    for (let number = 0; number < this.arena.end; number += step) {
      const block = this.arena.find(number);
      if (block === undefined) continue;
      let left = 64;
      for (let at = FIRST_WORD; at < block.top && left > 0; at += sizeAt(block.words, at)) {
        left -= 1;
        if (((block.words[at + At.flags] as number) & GONE) !== 0) continue;
        const keyIndex = this.keyIndexOf(block, at);
        if (!keyIndex.dropped) visit(keyIndex, block, at);
      }
    }
  }

  #each(block: Block, visit: Visit): void {
    const { words } = block;
    for (let at = FIRST_WORD; at < block.top; at += sizeAt(words, at)) {
      if (((words[at + At.flags] as number) & GONE) !== 0) continue;
      const keyIndex = this.keyIndexOf(block, at);
      if (!keyIndex.dropped) visit(keyIndex, block, at);
    }
  }

  // --- writing

  /**
   * A new row of the key, or (null) none any more. What was there need not be in memory, but that it has no end must be known:
   * `endOf` has said so.
   */
  put(keyIndex: KeyIndex, slot: number, row: Row | null, capacityBytes = 0): void {
    const before = this.find(keyIndex, slot);
    if (row === null && before === ABSENT) return;
    const { table } = keyIndex;
    const indexedMs = before > 0 ? this.arena.indexedExpiry(before) : 0;
    const indexed = row !== null && indexedMs !== 0 && row.expiresAtMs === indexedMs;
    if (indexedMs !== 0 && !indexed) this.#addStaleExpiry(keyIndex, before, indexedMs);
    const address = this.arena.write(
      "changes",
      this.key,
      keyIndex.number,
      slot,
      row ?? DELETED_ROW,
      indexed ? Flag.indexed : 0,
      capacityBytes,
    );
    let entry = this.#found;
    if (entry < 0) entry = table.add(slot, this.key.tag);
    else if (before > 0) this.arena.forget(before);
    else assert(((table.words[entry + 1] as number) & HAS_EXPIRY) === 0, "the end of a row that is replaced is known");
    table.words[entry] = (table.words[entry] as number) | USED;
    table.words[entry + 1] = address;
  }

  /**
   * What the engine answered for a key; null: it has no row. `withValue`: the payload is needed, however large. False: what is
   * in memory is newer, or was there already.
   */
  load(keyIndex: KeyIndex, slot: number, row: Row | null, withValue: boolean): boolean {
    const before = this.find(keyIndex, slot);
    if (before === ABSENT) return false;
    if (before > 0) {
      const { words } = this.arena.of(before);
      const flags = words[wordOf(before) + At.flags] as number;
      if ((flags & Flag.headOnly) === 0 || !withValue || row === null) return false;
    }
    const headOnly = !withValue && row !== null && row.payload.length > this.#headValueBytesMax;
    const { table } = keyIndex;
    // An absence is no answer for another key whose hash is the same, so it has an entry of its own.
    const entry = this.#found < 0 || (before === COLD && row === null) ? -1 : this.#found;
    const address = this.arena.write(
      "clean",
      this.key,
      keyIndex.number,
      slot,
      row ?? DELETED_ROW,
      headOnly ? Flag.headOnly : 0,
    );
    if (before > 0) this.arena.forget(before);
    const at = entry < 0 ? table.add(slot, this.key.tag) : entry;
    table.words[at + 1] = address;
    return true;
  }

  /** The engine has this key, or a batch that will be durable before anybody asks. `ends`: its row has an end, or may have. */
  addCold(keyIndex: KeyIndex, slot: number, hasExpiry: boolean): void {
    this.find(keyIndex, slot);
    // Whatever is known of it is newer.
    if (this.#found >= 0) return;
    if (this.keyIndexFull) return keyIndex.markIncomplete();
    const { table } = keyIndex;
    const entry = table.add(slot, this.key.tag);
    table.words[entry + 1] = this.key.fingerprint | (hasExpiry ? HAS_EXPIRY : 0);
  }

  #addStaleExpiry(keyIndex: KeyIndex, address: number, expiresAtMs: number): void {
    const block = this.arena.of(address);
    const at = wordOf(address);
    const slot = slotIn(block.words[at + At.flags] as number) as Slot;
    this.#staleExpiries.push({ keyIndex, slot, key: keyAt(block, at), expiresAtMs });
  }

  // --- flushes

  /** Everything changed so far belongs to one flush; later changes belong to the next. */
  freeze(): Frozen {
    const staleExpiries = this.#staleExpiries;
    this.#staleExpiries = [];
    return { blocks: this.arena.freeze(), staleExpiries };
  }

  /** Where the next row lies, from this word of a frozen page on, that the flush carries; the page's top if there is none. */
  nextFrozen(block: Block, from: number): number {
    const { words, flushNumber } = block;
    let at = from;
    for (; at < block.top; at += sizeAt(words, at)) {
      if (((words[at + At.flags] as number) & Flag.dead) === 0 && this.keyIndexOf(block, at).droppedIn > flushNumber)
        break;
    }
    return at;
  }

  /** What was frozen is in the engine. */
  flushed(): void {
    this.arena.flushed();
    this.#evictor.forgetKeyIndexes();
  }
}

const NO_BYTES = new Uint8Array(0);
/** `DELETED` is no kind of a row that anybody puts. */
const DELETED_ROW: Row = newRow(DELETED as unknown as RowKind, 0, 0, NO_BYTES);
