import { assert, type PrefixId, type Slot } from "../../../base/index.ts";
import { newRow } from "../row.ts";
import { NO_ROW, type Row, type RowKind, type RowMetadata } from "../types.ts";
import { BLOCK_WORDS, type Block, BlockPool, wordOf } from "./block-pool.ts";
import { CpuCachePrefetcher } from "./cache-prefetcher.ts";
import { Evictor } from "./evictor.ts";
import { FrequencySketch } from "./frequency-sketch.ts";
import { growCapacity } from "./grow-capacity.ts";
import { COLD_FLAGS, HAS_EXPIRY, REMOVED, USED } from "./key-entry.ts";
import { KeyHash } from "./key-hash.ts";
import type { KeyIndex } from "./key-index.ts";
import { KeyIndexes } from "./key-indexes.ts";
import { RowArena } from "./row-arena.ts";
import {
  CAPACITY_BYTES_MAX,
  capacityAt,
  DELETED,
  expiryAt,
  FIRST_WORD,
  Flag,
  HEADER_WORDS,
  keyAt,
  keyBytesAt,
  kindIn,
  OBSOLETE,
  payloadAt,
  payloadOf,
  setLength,
  setVersion,
  sizeAt,
  slotIn,
  versionAt,
  Word,
} from "./row-layout.ts";
import { TableMemory } from "./table-memory.ts";

const NOT_EDITABLE = OBSOLETE | Flag.external | Flag.shared;

/**
 * The results of `find` for a key without a row in memory: the key does not exist (ABSENT), its row is in the engine
 * (COLD), or the key index is incomplete (UNKNOWN).
 */
export const ABSENT = 0;
export const COLD = -1;
export const UNKNOWN = -2;

/** A row of the expiry index that the next flush must delete, because the key's expiry has changed. */
export interface StaleExpiry {
  readonly keyIndex: KeyIndex;
  readonly slot: Slot;
  /** The key's bytes as a latin1 string. */
  readonly key: string;
  readonly expiresAtMs: number;
}

/** The rows that a flush writes, as captured by `freeze`. */
export interface FrozenRows {
  readonly blocks: readonly Block[];
  readonly staleExpiries: readonly StaleExpiry[];
}

export interface MemoryRowsOptions {
  /** Random seeds for the key hash, so that clients cannot provoke collisions. */
  readonly seeds: readonly [number, number];
  /** When only a row's metadata was requested, a value larger than this is not cached. */
  readonly smallValueBytesMax: number;
  /** Beyond this size, the key index keeps no entries for rows that are not in memory. */
  readonly keyIndexBytesMax: number;
  /** The limit of the pool of free blocks, which should be the size of one flush. Defaults to FLUSH_BYTES. */
  readonly spareBytesMax?: number;
  /** Tests use small blocks. */
  readonly blockWords?: number;
}

/** Visits the row at word `at` of a block (`row-layout.ts`). */
export type RowVisitor = (keyIndex: KeyIndex, block: Block, at: number) => void;

/**
 * The memtable, the row cache and the key indexes of a node. Rows are stored as bytes in arena blocks.
 *
 * Rows are copy-on-write, except for `editInPlace`: a change writes a new row and points the index entry to it. A flush
 * in flight therefore still finds the old row, and a reply can keep a view of the old payload.
 *
 * For a row that is only in the engine, the index stores a hash instead of the key: 73 bits, including the slot. Two
 * keys with the same bits would be confused. With 100 million keys, the chance of that is about one in a million.
 */
export class MemoryRows {
  /** The current key. Load a key into it before calling a method that takes a key index and a slot. */
  readonly currentKey: KeyHash;
  readonly arena: RowArena;
  readonly #tables: TableMemory = new TableMemory();
  readonly #keyIndexes: KeyIndexes = new KeyIndexes(this.#tables);
  readonly #evictor: Evictor;
  readonly #smallValueBytesMax: number;
  /** The largest payload that can be edited in place. */
  readonly #capacityBytesMax: number;
  readonly #keyIndexBytesMax: number;
  #staleExpiries: StaleExpiry[] = [];
  /** The offset of the index entry that `find` found last, or -1. */
  #lastEntry = -1;
  /** The address of the row that `find` found last. */
  lastAddress = 0;
  readonly frequencies: FrequencySketch = new FrequencySketch();
  readonly prefetcher: CpuCachePrefetcher;
  /** The number of lookups that found their row in memory. */
  hits = 0;

  constructor({ seeds, smallValueBytesMax, keyIndexBytesMax, spareBytesMax, blockWords }: MemoryRowsOptions) {
    this.currentKey = new KeyHash(...seeds);
    const arena = new BlockPool(blockWords ?? BLOCK_WORDS, spareBytesMax);
    this.arena = new RowArena(arena);
    this.prefetcher = new CpuCachePrefetcher(this.#tables, arena, this.frequencies);
    this.#smallValueBytesMax = smallValueBytesMax;
    this.#capacityBytesMax = Math.min(this.arena.externalBytesMin - 1, CAPACITY_BYTES_MAX);
    this.#keyIndexBytesMax = keyIndexBytesMax;
    this.#evictor = new Evictor(this.arena, this.#keyIndexes, this.currentKey, () => !this.keyIndexFull);
  }

  get keyIndexBytes(): number {
    return this.#tables.bytes;
  }

  /** True if there is enough capacity to reload incomplete indexes. */
  get keyIndexHalfEmpty(): boolean {
    return this.#tables.bytes <= this.#keyIndexBytesMax / 2;
  }

  get keyIndexFull(): boolean {
    return this.#tables.bytes > this.#keyIndexBytesMax;
  }

  /** Creates a key index. Pass `known` if the engine has no rows under this id. */
  addKeyIndex(prefix: PrefixId, isComplete: boolean, hasPages = false): KeyIndex {
    return this.#keyIndexes.add(prefix, isComplete, hasPages);
  }

  /** Drops a key index, which makes its rows garbage. A flush in flight still writes the rows that it has frozen. */
  dropKeyIndex(keyIndex: KeyIndex): void {
    keyIndex.droppedInFlush = this.arena.activeFlush;
    keyIndex.markIncomplete();
    keyIndex.table.clear();
    this.#staleExpiries = this.#staleExpiries.filter((lost) => lost.keyIndex !== keyIndex);
    this.#evictor.onKeyIndexDropped();
  }

  /** Returns the key index that the row at word `at` of the block belongs to. */
  keyIndexOf(block: Block, at: number): KeyIndex {
    return this.#keyIndexes.of(block, at);
  }

  /** See `Evictor.run`. */
  evict(stepsMax: number, cacheBytesMax: number): boolean {
    return this.#evictor.run(stepsMax, cacheBytesMax);
  }

  // --- reading

  /** Returns the address of the current key's row, which may be a tombstone, or ABSENT, COLD or UNKNOWN. */
  find(keyIndex: KeyIndex, slot: number): number {
    const hash = this.currentKey;
    const { table } = keyIndex;
    const { hashCode } = hash;
    let cold = -1;
    for (let at = table.seek(slot, hashCode); at >= 0; at = table.next(hashCode, at)) {
      const address = table.words[at + 1] as number;
      if (address < 0) {
        if ((address & ~COLD_FLAGS) === hash.fingerprint) cold = at;
      } else if (this.#hasCurrentKey(address)) {
        this.#lastEntry = at;
        this.lastAddress = address;
        return address;
      }
    }
    this.#lastEntry = cold;
    if (cold >= 0) return ((table.words[cold + 1] as number) & REMOVED) === 0 ? COLD : ABSENT;
    return slot < keyIndex.completeBelowSlot ? ABSENT : UNKNOWN;
  }

  #hasCurrentKey(address: number): boolean {
    const { words } = this.arena.blockAt(address);
    const at = wordOf(address);
    const { length, words: key } = this.currentKey;
    if (keyBytesAt(words, at) !== length) return false;
    for (let i = 0, from = at + HEADER_WORDS, count = (length + 3) >> 2; i < count; i += 1) {
      if (words[from + i] !== key[i]) return false;
    }
    return true;
  }

  /** Counts an access to the key that `find` found, for eviction and for hot-key statistics. */
  countAccess(keyIndex: KeyIndex, address: number): void {
    this.frequencies.count(this.currentKey.hashCode);
    this.markUsed(keyIndex, address);
  }

  /** Protects the row that `find` found from the next eviction, without counting it in the statistics. */
  markUsed(keyIndex: KeyIndex, address: number): void {
    if (this.arena.blockAt(address).pins > 0) return;
    const { words } = keyIndex.table;
    words[this.#lastEntry] = (words[this.#lastEntry] as number) | USED;
  }

  /** Returns the row, null for a tombstone, or undefined if the payload is not in memory. */
  row(address: number): Row | null | undefined {
    const block = this.arena.blockAt(address);
    const { words } = block;
    const at = wordOf(address);
    const flags = words[at + Word.flags] as number;
    const kind = kindIn(flags);
    if (kind === DELETED) return null;
    if ((flags & Flag.metadataOnly) !== 0) return undefined;
    return newRow(kind as RowKind, expiryAt(words, at), versionAt(words, at), payloadOf(block, at));
  }

  /** Like `row`, but returns only the payload. */
  payload(address: number): Uint8Array | null | undefined {
    const block = this.arena.blockAt(address);
    const at = wordOf(address);
    const flags = block.words[at + Word.flags] as number;
    if (kindIn(flags) === DELETED) return null;
    return (flags & Flag.metadataOnly) !== 0 ? undefined : payloadOf(block, at);
  }

  metadata(address: number): RowMetadata | null {
    const { words } = this.arena.blockAt(address);
    const at = wordOf(address);
    const kind = kindIn(words[at + Word.flags] as number);
    if (kind === DELETED) return null;
    return newRow(kind as RowKind, expiryAt(words, at), versionAt(words, at), {
      length: words[at + Word.length] as number,
    });
  }

  /** See `Keyspace.expiryOf`. */
  expiryOf(keyIndex: KeyIndex, slot: number): number | undefined {
    const address = this.find(keyIndex, slot);
    if (address === ABSENT) return NO_ROW;
    if (address === UNKNOWN) return undefined;
    if (address === COLD)
      return ((keyIndex.table.words[this.#lastEntry + 1] as number) & HAS_EXPIRY) === 0 ? 0 : undefined;
    const { words } = this.arena.blockAt(address);
    const at = wordOf(address);
    return kindIn(words[at + Word.flags] as number) === DELETED ? NO_ROW : expiryAt(words, at);
  }

  /** Returns the kind of the row at this address. */
  kindOf(address: number): number {
    return kindIn(this.arena.blockAt(address).words[wordOf(address) + Word.flags] as number);
  }

  /** Marks a row as referenced by a reply, so that its payload's memory is neither edited nor reused. */
  share(address: number): void {
    const block = this.arena.blockAt(address);
    const { words } = block;
    const at = wordOf(address) + Word.flags;
    words[at] = (words[at] as number) | Flag.shared;
    block.isShared = true;
  }

  /**
   * Resizes the payload of the current key, whose row must be in memory, and returns it for editing. The row is copied
   * first if it cannot be edited where it is. Returns undefined if the payload is or would become external, because
   * another row may share that buffer.
   */
  editInPlace(keyIndex: KeyIndex, slot: number, length: number, version: number): Uint8Array | undefined {
    let address = this.find(keyIndex, slot);
    if (!this.canEditAt(address, length)) {
      const { words } = this.arena.blockAt(address);
      const at = wordOf(address);
      const before = words[at + Word.length] as number;
      const capacityBytesMax = this.#capacityBytesMax;
      if (((words[at + Word.flags] as number) & Flag.external) !== 0 || Math.max(length, before) > capacityBytesMax)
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
   * Returns true if the payload at this address can be edited and resized to `length` bytes. The row must be current,
   * not frozen, not shared, and have enough capacity.
   */
  canEditAt(address: number, length: number): boolean {
    const { words, flushNumber } = this.arena.blockAt(address);
    const at = wordOf(address);
    return (
      ((words[at + Word.flags] as number) & NOT_EDITABLE) === 0 &&
      flushNumber === this.arena.activeFlush &&
      length <= capacityAt(words, at) * 4 &&
      Math.max(length, words[at + Word.length] as number) <= this.#capacityBytesMax
    );
  }

  /** Resizes the payload and returns it for editing. The caller must have checked `canEditAt`. */
  editAt(address: number, length: number, version: number): Uint8Array {
    const { words, buffer } = this.arena.blockAt(address);
    const at = wordOf(address);
    if (words[at + Word.length] !== length) setLength(words, at, length);
    setVersion(words, at, version);
    return new Uint8Array(buffer, payloadAt(words, at) * 4, capacityAt(words, at) * 4);
  }

  /** Keeps the row's block in memory until `unpin`. */
  pin(address: number): Block {
    const block = this.arena.blockAt(address);
    block.pins += 1;
    return block;
  }

  unpin(block: Block): void {
    block.pins -= 1;
  }

  /** Visits the newest version of each row that is not durable in the engine, including tombstones. */
  eachUnflushed(visit: RowVisitor): void {
    for (let number = 0; number < this.arena.blockNumberEnd; number += 1) {
      const block = this.arena.blockByNumber(number);
      if (block !== undefined && !this.arena.isFlushed(block.flushNumber)) this.#eachCurrentRow(block, visit);
    }
  }

  /** Visits about `rowsMax` rows, spread evenly over the blocks. */
  sample(rowsMax: number, visit: RowVisitor): void {
    const step = Math.max(1, Math.ceil(this.arena.blockNumberEnd / Math.max(1, rowsMax / 64)));
    for (let number = 0; number < this.arena.blockNumberEnd; number += step) {
      const block = this.arena.blockByNumber(number);
      if (block === undefined) continue;
      let left = 64;
      for (let at = FIRST_WORD; at < block.top && left > 0; at += sizeAt(block.words, at)) {
        left -= 1;
        if (((block.words[at + Word.flags] as number) & OBSOLETE) !== 0) continue;
        const keyIndex = this.keyIndexOf(block, at);
        if (!keyIndex.dropped) visit(keyIndex, block, at);
      }
    }
  }

  #eachCurrentRow(block: Block, visit: RowVisitor): void {
    const { words } = block;
    for (let at = FIRST_WORD; at < block.top; at += sizeAt(words, at)) {
      if (((words[at + Word.flags] as number) & OBSOLETE) !== 0) continue;
      const keyIndex = this.keyIndexOf(block, at);
      if (!keyIndex.dropped) visit(keyIndex, block, at);
    }
  }

  // --- writing

  /**
   * Writes the current key's row, or a tombstone if `row` is null. The old row need not be in memory if `expiryOf` has
   * shown that it has no expiry.
   */
  put(keyIndex: KeyIndex, slot: number, row: Row | null, capacityBytes = 0): void {
    const before = this.find(keyIndex, slot);
    if (row === null && before === ABSENT) return;
    const { table } = keyIndex;
    const indexedMs = before > 0 ? this.arena.indexedExpiry(before) : 0;
    const indexed = row !== null && indexedMs !== 0 && row.expiresAtMs === indexedMs;
    if (indexedMs !== 0 && !indexed) this.#addStaleExpiry(keyIndex, before, indexedMs);
    const address = this.arena.write(
      "memtable",
      this.currentKey,
      keyIndex.number,
      slot,
      row ?? DELETED_ROW,
      indexed ? Flag.expiryIndexed : 0,
      capacityBytes,
    );
    let entry = this.#lastEntry;
    if (entry < 0) entry = table.add(slot, this.currentKey.hashCode);
    else if (before > 0) this.arena.release(before);
    else assert(((table.words[entry + 1] as number) & HAS_EXPIRY) === 0, "the expiry of an overwritten row is known");
    table.words[entry] = (table.words[entry] as number) | USED;
    table.words[entry + 1] = address;
  }

  /**
   * Caches the engine's row for the current key, or the key's absence if `row` is null. `withValue` keeps the payload
   * however large it is. Returns false if the memory already has this row or a newer one.
   */
  load(keyIndex: KeyIndex, slot: number, row: Row | null, withValue: boolean): boolean {
    const before = this.find(keyIndex, slot);
    if (before === ABSENT) return false;
    if (before > 0) {
      const { words } = this.arena.blockAt(before);
      const flags = words[wordOf(before) + Word.flags] as number;
      if ((flags & Flag.metadataOnly) === 0 || !withValue || row === null) return false;
    }
    const metadataOnly = !withValue && row !== null && row.payload.length > this.#smallValueBytesMax;
    const { table } = keyIndex;
    // The cold entry may belong to another key with the same hash, so an absence gets its own entry.
    const entry = this.#lastEntry < 0 || (before === COLD && row === null) ? -1 : this.#lastEntry;
    const address = this.arena.write(
      "cache",
      this.currentKey,
      keyIndex.number,
      slot,
      row ?? DELETED_ROW,
      metadataOnly ? Flag.metadataOnly : 0,
    );
    if (before > 0) this.arena.release(before);
    const at = entry < 0 ? table.add(slot, this.currentKey.hashCode) : entry;
    table.words[at + 1] = address;
    return true;
  }

  /**
   * Adds a cold entry, which says that the current key's row is only in the engine. The engine must have the key before
   * it is next looked up. `hasExpiry` must be true if the row may have an expiry.
   */
  addCold(keyIndex: KeyIndex, slot: number, hasExpiry: boolean): void {
    this.find(keyIndex, slot);
    // An existing entry is at least as new.
    if (this.#lastEntry >= 0) return;
    if (this.keyIndexFull) return keyIndex.markIncomplete();
    const { table } = keyIndex;
    const entry = table.add(slot, this.currentKey.hashCode);
    table.words[entry + 1] = this.currentKey.fingerprint | (hasExpiry ? HAS_EXPIRY : 0);
  }

  #addStaleExpiry(keyIndex: KeyIndex, address: number, expiresAtMs: number): void {
    const block = this.arena.blockAt(address);
    const at = wordOf(address);
    const slot = slotIn(block.words[at + Word.flags] as number) as Slot;
    this.#staleExpiries.push({ keyIndex, slot, key: keyAt(block, at), expiresAtMs });
  }

  // --- flushes

  /** Assigns all changes so far to the flush that begins. Later changes belong to the next flush. */
  freeze(): FrozenRows {
    const staleExpiries = this.#staleExpiries;
    this.#staleExpiries = [];
    return { blocks: this.arena.freeze(), staleExpiries };
  }

  /**
   * Returns the offset of the next row to flush in a frozen block, starting at word `from`, or `block.top` at the end.
   */
  nextFrozen(block: Block, from: number): number {
    const { words, flushNumber } = block;
    let at = from;
    for (; at < block.top; at += sizeAt(words, at)) {
      if (
        ((words[at + Word.flags] as number) & Flag.dead) === 0 &&
        this.keyIndexOf(block, at).droppedInFlush > flushNumber
      )
        break;
    }
    return at;
  }

  /** Records that the frozen rows are durable in the engine. */
  flushed(): void {
    this.arena.flushed();
    this.#evictor.forgetKeyIndexes();
  }
}

const NO_BYTES = new Uint8Array(0);
/** The tombstone. `DELETED` is deliberately not a `RowKind`, so that callers cannot put it. */
const DELETED_ROW: Row = newRow(DELETED as unknown as RowKind, 0, 0, NO_BYTES);
