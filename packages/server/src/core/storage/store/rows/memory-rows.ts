import { assert, type PrefixId, type Slot } from "../../../base/index.ts";
import { newRow } from "../row.ts";
import { NO_ROW, type Row, type RowKind, type RowMetadata } from "../types.ts";
import { AccessTimes } from "./access-times.ts";
import { BLOCK_WORDS, type Block, BlockPool, wordOf } from "./block-pool.ts";
import { CpuCachePrefetcher } from "./cache-prefetcher.ts";
import { Evictor } from "./evictor.ts";
import { FrequencySketch } from "./frequency-sketch.ts";
import type { FrozenRows, StaleExpiry } from "./frozen-rows.ts";
import { growCapacity } from "./grow-capacity.ts";
import { HAS_EXPIRY, REMOVED, USED } from "./key-entry.ts";
import { KeyHash } from "./key-hash.ts";
import type { KeyIndex } from "./key-index.ts";
import { KeyIndexes } from "./key-indexes.ts";
import type { MemoryRowsOptions } from "./options.ts";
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
  payloadAt,
  payloadOf,
  REPLACED,
  setLength,
  setVersion,
  sizeAt,
  slotIn,
  versionAt,
  Word,
} from "./row-layout.ts";
import { TableMemory } from "./table-memory.ts";

const NOT_EDITABLE = REPLACED | Flag.external | Flag.shared;
const SAMPLE_ROWS_PER_BLOCK = 64;

// `find` returns a positive address if the key's row is in memory, and otherwise one of these:
/** The key does not exist. */
export const ABSENT = 0;
/** The key exists, but its row is only in the engine. */
export const COLD = -1;
/** Only the engine knows whether the key exists, because the in-memory index does not have all keys. */
export const UNKNOWN = -2;

/** Visits the row at word `at` of a block (`row-layout.ts`). */
export type RowVisitor = (keyIndex: KeyIndex, block: Block, at: number) => void;

/**
 * All rows that a node has in memory: the memtable, with the changes that are not flushed yet, and the row cache.
 *
 * The rows are not JavaScript objects, which would take three times the memory and cause long garbage collections. They
 * are bytes in large blocks, measured in 32-bit words. A row's address is one number that holds its block and its
 * offset in that block. The files of this folder divide the work:
 * - `row-layout.ts` defines the bytes of a row.
 * - `row-arena.ts` appends rows to blocks, which come from `block-pool.ts`.
 * - `key-index.ts` maps the keys of one database to addresses. It uses the hash table in `key-table.ts`. An entry
 *   of that table has two words: the key's hash code, and the row's address (`key-entry.ts`). The table is divided
 *   into *partitions*, so that it can grow in small steps.
 * - `evictor.ts` frees blocks.
 *
 * Rows are copy-on-write: a change appends a new row and points the key's index entry to it. A flush in flight
 * therefore still finds the old row, and a reply can keep a view of the old payload. A row is edited in place
 * (`editInPlace`) only if no flush and no reply refers to it.
 *
 * To avoid allocations, the methods take no key. Call `currentKey.set(key)` first, which also hashes the key.
 */
export class MemoryRows {
  /** The key that `find`, `put` and the other methods look up or write. */
  readonly currentKey: KeyHash;
  readonly arena: RowArena;
  readonly #tableMemory: TableMemory;
  readonly keyIndexes: KeyIndexes;
  readonly #evictor: Evictor;
  readonly #smallValueBytesMax: number;
  /** The largest payload that can be edited in place. */
  readonly #capacityBytesMax: number;
  #staleExpiries: StaleExpiry[] = [];
  /** The offset in `KeyTable.words` of the entry that the last `find` matched, or -1 if it matched none. */
  #lastEntry = -1;
  /** The address that the last successful `find` returned. */
  lastAddress = 0;
  /** Estimates how often each key is accessed, to find hot keys. */
  readonly frequencies: FrequencySketch = new FrequencySketch();
  readonly accessTimes: AccessTimes = new AccessTimes();
  readonly prefetcher: CpuCachePrefetcher;
  /** The number of lookups that found their row in memory. */
  hits = 0;
  /** While this is false, `countAccess` leaves `frequencies` unchanged. */
  countsAccesses = true;

  constructor(options: MemoryRowsOptions) {
    const { seeds, smallValueBytesMax, spareBytesMax } = options;
    this.currentKey = new KeyHash(...seeds, options.fingerprintSeeds);
    const blocks = new BlockPool(options.blockWords ?? BLOCK_WORDS, spareBytesMax, options.overwritesFreedBlocks);
    this.arena = new RowArena(blocks);
    this.#tableMemory = new TableMemory((words) => blocks.takeMemory(words));
    this.keyIndexes = new KeyIndexes(this.#tableMemory, options);
    this.prefetcher = new CpuCachePrefetcher(this.#tableMemory, blocks, this.frequencies);
    this.#smallValueBytesMax = smallValueBytesMax;
    this.#capacityBytesMax = Math.min(this.arena.externalBytesMin - 1, CAPACITY_BYTES_MAX);
    this.#evictor = new Evictor(this.arena, this.keyIndexes, this.currentKey);
  }

  get keyIndexBytes(): number {
    return this.#tableMemory.bytes + this.keyIndexes.filterBytes;
  }

  /** Creates an empty index. It is *complete* (it lacks no key) if the engine has no rows under this key prefix. */
  addKeyIndex(prefix: PrefixId, isComplete: boolean, isPageIndex = false): KeyIndex {
    return this.keyIndexes.add(prefix, isComplete, isPageIndex);
  }

  /** Drops a key index, which makes its rows garbage. A flush in flight still writes the rows that it has frozen. */
  dropKeyIndex(keyIndex: KeyIndex): void {
    keyIndex.drop(this.arena.nextFlushNumber);
    this.#staleExpiries = this.#staleExpiries.filter((stale) => stale.keyIndex !== keyIndex);
    this.#evictor.onKeyIndexDropped();
  }

  /** Returns the key index that the row at word `at` of the block belongs to. */
  keyIndexOf(block: Block, at: number): KeyIndex {
    return this.keyIndexes.of(block, at);
  }

  /** Does a bounded amount of eviction work (`Evictor.run`). */
  evict(rowsMax: number, cacheBytesMax: number): boolean {
    return this.#evictor.run(rowsMax, cacheBytesMax);
  }

  // --- reading

  /** Looks up the current key. Returns the address of its row, which may be a tombstone, or ABSENT, COLD or UNKNOWN. */
  find(keyIndex: KeyIndex, slot: number): number {
    const key = this.currentKey;
    const { table } = keyIndex;
    const { hashCode } = key;
    let coldEntry = -1;
    for (let at = table.seek(key.partitionOf(slot), hashCode); at >= 0; at = table.next(hashCode, at)) {
      const address = table.words[at + 1] as number;
      if (address < 0) {
        // The entry is *cold*: its row is only in the engine.
        if (keyIndex.coldRecords.matches(address, key)) coldEntry = at;
      } else if (this.#hasCurrentKey(address)) {
        this.#lastEntry = at;
        this.lastAddress = address;
        return address;
      }
    }
    this.#lastEntry = coldEntry;
    // A cold entry with the flag REMOVED records that the key was deleted.
    if (coldEntry >= 0) return ((table.words[coldEntry + 1] as number) & REMOVED) === 0 ? COLD : ABSENT;
    return keyIndex.isComplete(slot) && !keyIndex.mayHaveOmitted(key.partitionOf(slot), hashCode) ? ABSENT : UNKNOWN;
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

  /** Counts an access to the row that `find` has just returned, for eviction and for hot-key statistics. */
  countAccess(keyIndex: KeyIndex, address: number): void {
    if (this.countsAccesses) this.frequencies.count(this.currentKey.hashCode);
    this.markUsed(keyIndex, address);
  }

  /**
   * Sets the CLOCK reference bit of the row that `find` has just returned, which protects it from the next eviction.
   * A row that is used only once should not get that protection. Rows in pinned blocks (`pin`) are therefore skipped:
   * a block is pinned while it holds rows that have just been fetched for a command.
   */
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

  /** Returns the expiry time, 0 for none, NO_ROW if the key does not exist, or undefined if the engine must be read. */
  expiryOf(keyIndex: KeyIndex, slot: number): number | undefined {
    const address = this.find(keyIndex, slot);
    if (address === ABSENT) return NO_ROW;
    if (address === UNKNOWN) return undefined;
    // A cold entry says whether the key has an expiry time, but not what that time is.
    if (address === COLD) return this.#coldHasExpiry(keyIndex) ? undefined : 0;
    const { words } = this.arena.blockAt(address);
    const at = wordOf(address);
    return kindIn(words[at + Word.flags] as number) === DELETED ? NO_ROW : expiryAt(words, at);
  }

  #coldHasExpiry({ table }: KeyIndex): boolean {
    return ((table.words[this.#lastEntry + 1] as number) & HAS_EXPIRY) !== 0;
  }

  /** Returns the payload's length for the last result of `find`. It is NO_ROW or undefined where `expiryOf` is. */
  payloadLengthOf(keyIndex: KeyIndex, address: number): number | undefined {
    if (address === ABSENT || (address > 0 && this.kindOf(address) === DELETED)) return NO_ROW;
    if (address > 0) return this.arena.blockAt(address).words[wordOf(address) + Word.length];
    if (address === UNKNOWN || this.#coldHasExpiry(keyIndex)) return undefined;
    return keyIndex.coldRecords.payloadLength(keyIndex.table.words[this.#lastEntry + 1] as number);
  }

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
   * Resizes the payload of the current key, whose row must be in memory, and returns it for editing. If the row cannot
   * be edited where it is, it is first copied to the memtable, with spare capacity if it grows.
   *
   * Returns undefined if the payload is too large to edit. In particular, a very large payload is *external*: it has a
   * buffer of its own, which another row may share.
   */
  editInPlace(keyIndex: KeyIndex, slot: number, length: number, version: number): Uint8Array | undefined {
    let address = this.find(keyIndex, slot);
    if (!this.canEditAt(address, length)) {
      const { words } = this.arena.blockAt(address);
      const at = wordOf(address);
      const oldLength = words[at + Word.length] as number;
      const capacityBytesMax = this.#capacityBytesMax;
      if (((words[at + Word.flags] as number) & Flag.external) !== 0 || Math.max(length, oldLength) > capacityBytesMax)
        return undefined;
      const capacityBytes = Math.min(
        capacityBytesMax,
        length > oldLength ? growCapacity(keyIndex.isPageIndex, oldLength, length) : oldLength,
      );
      this.put(keyIndex, slot, this.row(address) as Row, capacityBytes);
      address = this.find(keyIndex, slot);
    }
    return this.editAt(address, length, version);
  }

  /**
   * Returns true if the payload at this address can be edited and resized to `length` bytes. All of these must hold:
   * - the row has not been replaced, has no separate buffer, and is not referenced by a reply (NOT_EDITABLE);
   * - its block is in the memtable, and no flush has frozen it;
   * - its capacity is large enough.
   */
  canEditAt(address: number, length: number): boolean {
    const { words, flushNumber } = this.arena.blockAt(address);
    const at = wordOf(address);
    return (
      ((words[at + Word.flags] as number) & NOT_EDITABLE) === 0 &&
      flushNumber === this.arena.nextFlushNumber &&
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

  /** Keeps the block in memory until `unpin`. */
  pinBlock(block: Block): Block {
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
    const step = Math.max(1, Math.ceil(this.arena.blockNumberEnd / Math.max(1, rowsMax / SAMPLE_ROWS_PER_BLOCK)));
    for (let number = 0; number < this.arena.blockNumberEnd; number += step) {
      const block = this.arena.blockByNumber(number);
      if (block === undefined) continue;
      let left = SAMPLE_ROWS_PER_BLOCK;
      for (let at = FIRST_WORD; at < block.top && left > 0; at += sizeAt(block.words, at)) {
        left -= 1;
        if (((block.words[at + Word.flags] as number) & REPLACED) !== 0) continue;
        const keyIndex = this.keyIndexOf(block, at);
        if (!keyIndex.dropped) visit(keyIndex, block, at);
      }
    }
  }

  #eachCurrentRow(block: Block, visit: RowVisitor): void {
    const { words } = block;
    for (let at = FIRST_WORD; at < block.top; at += sizeAt(words, at)) {
      if (((words[at + Word.flags] as number) & REPLACED) !== 0) continue;
      const keyIndex = this.keyIndexOf(block, at);
      if (!keyIndex.dropped) visit(keyIndex, block, at);
    }
  }

  // --- writing

  /**
   * Writes the current key's row, or a tombstone if `row` is null. An old row with an expiry time must be in memory, at
   * least as metadata. `capacityBytes` reserves room into which the payload can later grow in place. Returns the
   * result of `payloadLengthOf` for the old row.
   */
  put(keyIndex: KeyIndex, slot: number, row: Row | null, capacityBytes = 0): number | undefined {
    const oldAddress = this.find(keyIndex, slot);
    if (row === null && oldAddress === ABSENT) return NO_ROW;
    const oldLength = this.payloadLengthOf(keyIndex, oldAddress);
    const { table } = keyIndex;
    // If the key expiry index lists the key under a time that no longer applies, the next flush must delete that row.
    const indexedExpiryMs = oldAddress > 0 ? this.arena.indexedExpiry(oldAddress) : 0;
    const keepsExpiry = row !== null && indexedExpiryMs !== 0 && row.expiresAtMs === indexedExpiryMs;
    if (indexedExpiryMs !== 0 && !keepsExpiry) this.#addStaleExpiry(keyIndex, oldAddress, indexedExpiryMs);
    const address = this.arena.write(
      "memtable",
      this.currentKey,
      keyIndex.number,
      slot,
      row ?? DELETED_ROW,
      keepsExpiry ? Flag.expiryIndexed : 0,
      capacityBytes,
    );
    if (oldAddress === COLD) assert(!this.#coldHasExpiry(keyIndex), "the expiry of an overwritten row is known");
    const entry = this.#setEntry(keyIndex, slot, address);
    table.words[entry] = (table.words[entry] as number) | USED;
    return oldLength;
  }

  /** Like `put`, for a page whose row the memtable already has at `address` (`PageStage`). */
  linkPage(pageIndex: KeyIndex, slot: number, address: number): number | undefined {
    const oldLength = this.payloadLengthOf(pageIndex, this.find(pageIndex, slot));
    this.#setEntry(pageIndex, slot, address);
    return oldLength;
  }

  /**
   * Caches the engine's row for the current key, or a tombstone if `row` is null. Without `withValue`, only the
   * metadata of a large row is cached. Returns false if memory already has this row or a newer one.
   */
  load(keyIndex: KeyIndex, slot: number, row: Row | null, withValue: boolean): boolean {
    const oldAddress = this.find(keyIndex, slot);
    if (oldAddress === ABSENT) return false;
    if (oldAddress > 0) {
      const { words } = this.arena.blockAt(oldAddress);
      const flags = words[wordOf(oldAddress) + Word.flags] as number;
      if ((flags & Flag.metadataOnly) === 0 || !withValue || row === null) return false;
    }
    const metadataOnly = !withValue && row !== null && row.payload.length > this.#smallValueBytesMax;
    const address = this.arena.write(
      "cache",
      this.currentKey,
      keyIndex.number,
      slot,
      row ?? DELETED_ROW,
      metadataOnly ? Flag.metadataOnly : 0,
    );
    this.#setEntry(keyIndex, slot, address);
    return true;
  }

  /**
   * Adds a cold entry for the current key, which says that its row exists only in the engine. The row must be there
   * before the key is next looked up. `row` is undefined if it is corrupt: HAS_EXPIRY then makes a write read it first.
   */
  addCold(keyIndex: KeyIndex, slot: number, row: RowMetadata | undefined): void {
    if (this.keyIndexes.isFull) return this.addOmitted(keyIndex, slot);
    const key = this.currentKey;
    this.find(keyIndex, slot);
    // An existing entry is at least as new, and an omitted key may have changed since the caller read its row.
    if (this.#lastEntry >= 0 || keyIndex.mayHaveOmitted(key.partitionOf(slot), key.hashCode)) return;
    const flags = row?.expiresAtMs === 0 ? 0 : HAS_EXPIRY;
    this.#setEntry(keyIndex, slot, keyIndex.coldRecords.add(this.currentKey, row?.payload.length ?? 0, flags));
  }

  /** Like `addCold`, but adds the key only to the index's filter. */
  addOmitted(keyIndex: KeyIndex, slot: number): void {
    this.find(keyIndex, slot);
    if (this.#lastEntry < 0) keyIndex.omit(this.currentKey.partitionOf(slot), this.currentKey.hashCode);
  }

  /** Adds an entry, or changes the one that `find` has just matched and frees its row or record. Returns its offset. */
  #setEntry({ table, coldRecords }: KeyIndex, slot: number, value: number): number {
    let entry = this.#lastEntry;
    const old = entry < 0 ? 0 : (table.words[entry + 1] as number);
    if (old > 0) this.arena.release(old);
    else if (old < 0) coldRecords.release(old);
    else entry = table.add(this.currentKey.partitionOf(slot), this.currentKey.hashCode);
    table.words[entry + 1] = value;
    return entry;
  }

  #addStaleExpiry(keyIndex: KeyIndex, address: number, expiresAtMs: number): void {
    const block = this.arena.blockAt(address);
    const at = wordOf(address);
    const slot = slotIn(block.words[at + Word.flags] as number) as Slot;
    this.#staleExpiries.push({ keyIndex, slot, key: keyAt(block, at), expiresAtMs });
  }

  // --- flushes

  /** Freezes the memtable for the flush that begins. Later changes go to a new memtable. */
  freeze(): FrozenRows {
    const staleExpiries = this.#staleExpiries;
    this.#staleExpiries = [];
    return { blocks: this.arena.freeze(), staleExpiries };
  }

  /** Finds the next row to flush, starting at offset `from`. Returns its offset, or the block's end (`top`). */
  nextFrozen(block: Block, from: number): number {
    const { words, flushNumber } = block;
    let at = from;
    // Skip the rows that were replaced, or whose database was cleared or dropped, before the block was frozen.
    for (; at < block.top; at += sizeAt(words, at)) {
      const wasReplaced = ((words[at + Word.flags] as number) & Flag.replacedBeforeFreeze) !== 0;
      if (!wasReplaced && !this.keyIndexOf(block, at).wasDroppedBefore(flushNumber)) break;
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
