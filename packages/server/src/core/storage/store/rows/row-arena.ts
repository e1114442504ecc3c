import { canRetainWithoutCopy, OWN_BUFFER_BYTES_MIN } from "../../../base/index.ts";
import type { Row } from "../types.ts";
import { addressOf, BLOCK_WORDS, type Block, type BlockPool, wordOf } from "./block-pool.ts";
import { type KeyHash, PARTITION_BITS } from "./key-hash.ts";
import {
  capacityBits,
  DELETED,
  expiryAt,
  FIRST_WORD,
  Flag,
  HEADER_WORDS,
  kindIn,
  payloadAt,
  sizeAt,
  Word,
} from "./row-layout.ts";

/** The flush number of blocks that are filled with rows which the engine already has. */
export const NO_FLUSH = 0;
/**
 * A payload of at least this share of a block gets its own buffer, because it could leave much of a block unused.
 * Smaller payloads are stored in blocks, which is cheaper because blocks are reused. New buffers are costly: V8 runs a
 * full garbage collection for every 64 MiB of long-lived buffers.
 */
const EXTERNAL_SHARE = OWN_BUFFER_BYTES_MIN / (BLOCK_WORDS * 4);

/** Says where a row is written: to the memtable if it is a change, or to the cache if the engine has it too. */
export type Target = "memtable" | "cache";

/**
 * An arena allocator for rows: it appends rows to blocks, and accounts for their memory.
 *
 * Flushes are numbered, and each block has the number of the flush that writes its rows. That number gives the block's
 * state:
 * - *Active* blocks have the number `nextFlushNumber`. They are the memtable, which receives all changes.
 * - *Frozen* blocks are the immutable memtable that the flush in flight is writing.
 * - All other blocks are *flushed*. They are the row cache.
 *
 * Freezing the memtable and completing a flush therefore only advance counters, and copy no row.
 */
export class RowArena {
  readonly #blocks: BlockPool;
  /** Payloads of at least this size are external: they have their own buffer. */
  readonly externalBytesMin: number;
  /** The number of the next flush to begin. */
  nextFlushNumber = 1;
  /** The number of the last flush that has completed. */
  #durableFlush = 0;
  /**
   * Blocks from this flush number on are not evicted, because their rows may be newer than those that an engine read in
   * flight will return.
   */
  #unevictableFrom = Number.POSITIVE_INFINITY;
  /** The number of the block that is being filled for each target, or -1 if the next row starts a new block. */
  readonly #openBlocks: Record<Target, number> = { memtable: -1, cache: -1 };
  /** The size of all external payloads, and of those in active and in frozen blocks. */
  #externalBytes = 0;
  #activeExternalBytes = 0;
  #frozenExternalBytes = 0;
  /** External payloads of overwritten rows that the flush in flight still needs. */
  #supersededExternal: { readonly block: Block; readonly number: number }[] = [];
  /** How many blocks are active, and how many are frozen. */
  #activeBlocks = 0;
  #frozenBlocks = 0;
  /** The size of the live rows in those blocks. */
  #activeBytes = 0;
  #frozenBytes = 0;
  /** The number of live rows in active blocks, and the number of writes since the last freeze. */
  activeRows = 0;
  activeWrites = 0;
  /** Increases whenever the evictor may have new work: when a block is started, and when blocks become evictable. */
  changeCount = 0;
  /** The rows and words written since the evictor last ran. */
  readonly written: { rows: number; words: number } = { rows: 0, words: 0 };
  /** The highest value of `cacheBytes` after a cache block was added. */
  cacheBytesPeak = 0;
  /**
   * One large command can overfill the memtable, and all writes of the node would then wait for its long flush. What a
   * flush freezes beyond `frozenBytesMax` therefore counts as cache, up to `borrowedBytesMax`, and evicts other rows.
   */
  frozenBytesMax: number = Number.POSITIVE_INFINITY;
  borrowedBytesMax = 0;
  #borrowedBytes = 0;

  constructor(blocks: BlockPool) {
    this.#blocks = blocks;
    // Tests use small blocks, in which short payloads must stay inline too.
    this.externalBytesMin = Math.max(1_024, blocks.blockWords * 4 * EXTERNAL_SHARE);
  }

  /** The size of the rows that are not durable in the engine, without the part that counts as cache. */
  get unflushedBytes(): number {
    return this.#activeBytes + this.#frozenBytes - this.#borrowedBytes;
  }

  /** The size of the rows that no flush has frozen yet. */
  get activeBytes(): number {
    return this.#activeBytes;
  }

  /** The size of all flushed blocks and of their external payloads, and what the flush in flight has borrowed. */
  get cacheBytes(): number {
    const blocks = this.#blocks.count - this.#activeBlocks - this.#frozenBlocks;
    const externalBytes = this.#externalBytes - this.#activeExternalBytes - this.#frozenExternalBytes;
    return blocks * this.blockWords * 4 + externalBytes + this.#borrowedBytes;
  }

  /** The size of a block in words. */
  get blockWords(): number {
    return this.#blocks.blockWords;
  }

  /** An upper bound of all block numbers, exclusive. */
  get blockNumberEnd(): number {
    return this.#blocks.blockNumberEnd;
  }

  /** The number of blocks that have ever been added. While it stays the same, only the `openBlocks` get rows. */
  get blocksAdded(): number {
    return this.#blocks.added;
  }

  /** The numbers of the blocks that are being filled. A number is -1 if there is no such block. */
  get openBlocks(): number[] {
    return [this.#openBlocks.memtable, this.#openBlocks.cache];
  }

  /** The number of the last flush that has completed. */
  get durableFlush(): number {
    return this.#durableFlush;
  }

  blockByNumber(number: number): Block | undefined {
    return this.#blocks.blockByNumber(number);
  }

  blockAt(address: number): Block {
    return this.#blocks.blockAt(address);
  }

  /**
   * Appends a row for `key` and returns its address. `row-layout.ts` describes the words. `keyIndex` is the number of
   * the row's key index. `capacityBytes` reserves space into which the payload can grow.
   */
  write(
    target: Target,
    key: KeyHash,
    keyIndex: number,
    slot: number,
    row: Row,
    flags: number,
    capacityBytes = 0,
  ): number {
    const { kind, expiresAtMs, version, payload } = row;
    const { length, hashCode, words: keyAsWords } = key;
    const keyWords = (length + 3) >> 2;
    const metadataOnly = flags === Flag.metadataOnly;
    const external = !metadataOnly && payload.length >= this.externalBytesMin;
    let payloadWords = (Math.max(payload.length, capacityBytes) + 3) >> 2;
    if (external) payloadWords = 1;
    else if (metadataOnly) payloadWords = 0;
    // Round up to an even number of words, because addresses count in 8-byte units.
    const size = (HEADER_WORDS + keyWords + payloadWords + 1) & ~1;
    const address = this.#allocate(target, size);
    const block = this.#blocks.blockAt(address);
    const { words } = block;
    const at = wordOf(address);
    if (at === FIRST_WORD) this.changeCount += 1;
    this.written.rows += 1;
    this.written.words += size;
    const expiryHigh = Math.floor(expiresAtMs / 2 ** 32);
    const versionHigh = Math.floor(version / 2 ** 32);
    words[at + Word.hashCode] = hashCode;
    words[at + Word.flags] = slot | (kind << 14) | flags | (external ? Flag.external : 0) | ((length >> 11) << 28);
    words[at + Word.length] = payload.length;
    words[at + Word.keyLength] = (length & 0x7ff) | (expiryHigh << 11);
    words[at + Word.expiry] = expiresAtMs - expiryHigh * 2 ** 32;
    words[at + Word.version] = version - versionHigh * 2 ** 32;
    words[at + Word.versionHigh] = versionHigh | (capacityBytes > 0 ? capacityBits(payloadWords) : 0);
    words[at + Word.keyIndex] = (keyIndex << PARTITION_BITS) | key.partitionBits;
    const keyStart = at + HEADER_WORDS;
    for (let i = 0; i < keyWords; i += 1) words[keyStart + i] = keyAsWords[i] as number;
    const payloadStart = keyStart + keyWords;
    if (external) {
      // A payload that has its own buffer is taken over without a copy.
      words[payloadStart] = block.external.push(canRetainWithoutCopy(payload) ? payload : payload.slice()) - 1;
      this.#externalBytes += payload.length;
    } else if (!metadataOnly) block.bytes.set(payload, payloadStart * 4);
    if (target === "memtable") {
      this.#countActive(size, external ? payload.length : 0);
      this.activeWrites += 1;
      if ((kind as number) === DELETED) block.tombstoneWords += size;
    }
    return address;
  }

  /** Allocates `size` words for a row and returns their address. */
  #allocate(target: Target, size: number): number {
    let number = this.#openBlocks[target];
    let block = number < 0 ? undefined : this.#blocks.blockByNumber(number);
    if (block === undefined || block.top + size > this.blockWords) {
      number = this.#blocks.add(target === "memtable" ? this.nextFlushNumber : NO_FLUSH);
      block = this.#blocks.blockByNumber(number) as Block;
      this.#openBlocks[target] = number;
      if (target === "memtable") this.#activeBlocks += 1;
      else this.cacheBytesPeak = Math.max(this.cacheBytesPeak, this.cacheBytes);
    }
    const at = block.top;
    block.top = at + size;
    block.liveWords += size;
    return addressOf(number, at);
  }

  /** Takes over the memtable of an arena that is not used again, and returns the new numbers of its blocks. */
  adopt(other: RowArena): number[] {
    this.changeCount += 1;
    this.activeRows += other.activeRows;
    this.activeWrites += other.activeWrites;
    this.#activeBlocks += other.#activeBlocks;
    this.#activeBytes += other.#activeBytes;
    this.#activeExternalBytes += other.#activeExternalBytes;
    this.#externalBytes += other.#externalBytes;
    return other.freeze().map((block) => {
      block.flushNumber = this.nextFlushNumber;
      return this.#blocks.insert(block);
    });
  }

  /** Accounts for bytes outside the arena that the next flush has to write. */
  countUnflushed(bytes: number): void {
    this.#activeBytes += bytes;
  }

  /** Accounts for a row that was added to an active block. */
  #countActive(words: number, externalBytes: number): void {
    this.activeRows += 1;
    this.#activeBytes += words * 4 + externalBytes;
    this.#activeExternalBytes += externalBytes;
  }

  /** Copies a row, within the memtable or within the cache, and returns the new address. */
  copy(from: Block, at: number): number {
    const { words } = from;
    const size = sizeAt(words, at);
    const changed = from.flushNumber === this.nextFlushNumber;
    const address = this.#allocate(changed ? "memtable" : "cache", size);
    const block = this.#blocks.blockAt(address);
    const to = wordOf(address);
    block.words.set(words.subarray(at, at + size), to);
    const flags = words[at + Word.flags] as number;
    let externalBytes = 0;
    if ((flags & Flag.external) !== 0) {
      const payload = from.external[words[payloadAt(words, at)] as number] as Uint8Array;
      block.words[payloadAt(words, at) - at + to] = block.external.push(payload) - 1;
      externalBytes = payload.length;
      this.#externalBytes += externalBytes;
    }
    if (changed && kindIn(flags) === DELETED) block.tombstoneWords += size;
    if (changed) this.#countActive(size, externalBytes);
    return address;
  }

  /** Copies a row without its payload, and returns the new address. */
  copyMetadata(from: Block, at: number): number {
    const { words } = from;
    const size = (payloadAt(words, at) - at + 1) & ~1;
    const address = this.#allocate("cache", size);
    const block = this.#blocks.blockAt(address);
    const to = wordOf(address);
    block.words.set(words.subarray(at, at + size), to);
    block.words[to + Word.flags] = ((words[at + Word.flags] as number) & ~Flag.external) | Flag.metadataOnly;
    return address;
  }

  /**
   * Returns the expiry that the key expiry index will have for this row's key once the flush in flight has
   * completed. It is 0 if the index will have none, for example because the expiry was set after the last freeze.
   */
  indexedExpiry(address: number): number {
    const { words, flushNumber } = this.#blocks.blockAt(address);
    const at = wordOf(address);
    const isIndexed =
      flushNumber !== this.nextFlushNumber || ((words[at + Word.flags] as number) & Flag.expiryIndexed) !== 0;
    return isIndexed ? expiryAt(words, at) : 0;
  }

  /** Marks a row that its key index no longer points to. Its space is reused only when its whole block is freed. */
  release(address: number): void {
    const block = this.#blocks.blockAt(address);
    const { words } = block;
    const at = wordOf(address);
    const size = sizeAt(words, at);
    const flags = words[at + Word.flags] as number;
    const { flushNumber } = block;
    words[at + Word.flags] =
      flags | (flushNumber === this.nextFlushNumber ? Flag.replacedBeforeFreeze : Flag.replacedAfterFreeze);
    block.liveWords -= size;
    if (flushNumber !== NO_FLUSH && kindIn(flags) === DELETED) block.tombstoneWords -= size;
    const externalBytes = (flags & Flag.external) === 0 ? 0 : (words[at + Word.length] as number);
    if (flushNumber === this.nextFlushNumber) {
      this.activeRows -= 1;
      this.#activeBytes -= size * 4 + externalBytes;
      this.#activeExternalBytes -= externalBytes;
    }
    if (externalBytes === 0) return;
    const number = words[payloadAt(words, at)] as number;
    if (flushNumber > this.#durableFlush && flushNumber !== this.nextFlushNumber)
      this.#supersededExternal.push({ block, number });
    else this.#dropExternal(block, number);
  }

  #dropExternal(block: Block, number: number): void {
    this.#externalBytes -= (block.external[number] as Uint8Array).length;
    block.external[number] = undefined;
  }

  // --- flushes

  /** Freezes the active blocks for the flush that begins, and returns them. */
  freeze(): Block[] {
    const blocks: Block[] = [];
    for (let number = 0; number < this.blockNumberEnd; number += 1) {
      const block = this.#blocks.blockByNumber(number);
      if (block?.flushNumber === this.nextFlushNumber) blocks.push(block);
    }
    this.nextFlushNumber += 1;
    this.#openBlocks.memtable = -1;
    this.#frozenBytes = this.#activeBytes;
    this.#borrowedBytes = Math.min(Math.max(0, this.#frozenBytes - this.frozenBytesMax), this.borrowedBytesMax);
    this.#frozenExternalBytes = this.#activeExternalBytes;
    this.#frozenBlocks = this.#activeBlocks;
    this.activeRows = 0;
    this.activeWrites = 0;
    this.#activeBytes = 0;
    this.#activeExternalBytes = 0;
    this.#activeBlocks = 0;
    return blocks;
  }

  /** Records that the frozen blocks are durable in the engine. */
  flushed(): void {
    this.changeCount += 1;
    this.#durableFlush = this.nextFlushNumber - 1;
    this.#frozenBytes = 0;
    this.#borrowedBytes = 0;
    this.#frozenExternalBytes = 0;
    this.#frozenBlocks = 0;
    for (const { block, number } of this.#supersededExternal) this.#dropExternal(block, number);
    this.#supersededExternal = [];
  }

  /** Returns true if the flush with this number is durable. */
  isFlushed(flushNumber: number): boolean {
    return flushNumber <= this.#durableFlush;
  }

  /**
   * Keeps the memtable and all later changes in memory until `endEngineRead`. If a changed row were flushed and evicted
   * during the read, the read's older result would take its place. Returns the number of the next flush, for use with
   * `endEngineRead`.
   */
  beginEngineRead(): number {
    const { nextFlushNumber } = this;
    if (nextFlushNumber < this.#unevictableFrom) this.#unevictableFrom = nextFlushNumber;
    return nextFlushNumber;
  }

  /**
   * Ends an engine read. If other reads are still in flight, `oldest` is what `beginEngineRead` has returned for the
   * oldest of them.
   */
  endEngineRead(oldest: number | undefined): void {
    if (this.isFlushed(this.#unevictableFrom)) this.changeCount += 1;
    this.#unevictableFrom = oldest ?? Number.POSITIVE_INFINITY;
  }

  // --- freeing blocks

  /** Returns the block if its rows may be moved or evicted now. It must not be pinned, frozen or still being filled. */
  movableBlock(number: number): Block | undefined {
    const block = this.#blocks.blockByNumber(number);
    if (
      block === undefined ||
      block.pins > 0 ||
      number === this.#openBlocks.memtable ||
      number === this.#openBlocks.cache
    ) {
      return undefined;
    }
    const { flushNumber } = block;
    const flushed = this.isFlushed(flushNumber) && flushNumber < this.#unevictableFrom;
    return flushed || flushNumber === this.nextFlushNumber ? block : undefined;
  }

  /**
   * Stops filling the current cache block, so that it can be evicted too. Returns false if there is none or it is
   * pinned.
   */
  closeCacheBlock(): boolean {
    const { cache } = this.#openBlocks;
    if (cache < 0 || (this.#blocks.blockByNumber(cache) as Block).pins > 0) return false;
    this.#openBlocks.cache = -1;
    return true;
  }

  remove(number: number): void {
    if (this.#blocks.blockByNumber(number)?.flushNumber === this.nextFlushNumber) this.#activeBlocks -= 1;
    this.#blocks.remove(number);
  }
}
