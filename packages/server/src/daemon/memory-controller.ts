import { type BudgetUse, type MemoryBudget, MIB, TLS_CONNECTION_NATIVE_BYTES } from "../core/base/index.ts";
import type { Heap } from "../platform/memory.ts";
import type { MemoryGuard } from "./memory-guard.ts";

/**
 * The least memory of the runtime: Node's code, the compiled code, the stacks, the heaps of the engine's threads, and
 * what the C library holds for them. RSS shows if it is more.
 */
const RUNTIME_BYTES = (Number.parseInt(process.versions.node, 10) > 20 ? 104 : 88) * MIB;
/** If the C library keeps freed memory, the runtime takes this much more, mostly for what V8's compilers have freed. */
const KEPT_RUNTIME_BYTES = 40 * MIB;
/** In that case, at least this part of the budget is left for further memory that it keeps. */
const FRAGMENTATION_FRACTION = 1 / 8;
/** The weight of a tick in the average of the RSS that nothing explains. A collection frees its buffers a little later. */
const UNEXPLAINED_WEIGHT = 1 / 8;
/** Above this part of the budget, free pages are given back whenever RSS has grown by this much, but at most once a second. */
const TRIM_FROM_FRACTION = 3 / 4;
const TRIM_GROWTH_BYTES = 8 * MIB;
const TRIM_TICKS_MIN = 20;
/** The row cache takes the memory of searches back at this rate per tick, so that it does not refill between them. */
const SEARCH_DECAY = 0.98;
/** The shards' searches may take this part of the row cache. Their merges and their garbage need the rest. */
const SEARCH_FRACTION = 1 / 3;
/** The part of the budget that stays free for what RSS gains after the row cache has filled. */
const MARGIN_FRACTION = 1 / 32;
/** The heap's growth within a tick is remembered for about a minute. */
const BURST_DECAY = 0.999;
/** When RSS is within this part of the budget, less garbage is tolerated. */
const NEAR_BUDGET_FRACTION = 1 / 16;
/** Search indexes need memory in bursts, for their batches and merges, which the lowest measurement does not show. */
const INDEXING_FRACTION = 1 / 10;
const INDEXING_BYTES_MAX = 256 * MIB;
/** Beside them, the key index keeps this part of its usual minimum. */
const INDEXED_KEY_INDEX_FRACTION = 1 / 4;
/** RSS that no measured user explains takes at most this part of the budget from the heap. */
const UNEXPLAINED_FRACTION_MAX = 1 / 4;
/** The references within the key index can address 8 GiB, which must also hold the entries of cached rows. */
const KEY_INDEX_BYTES_MAX = 4096 * MIB;
/** The part of the budget for garbage. The smaller it is, the more often a full garbage collection has to be forced. */
const GARBAGE_FRACTION = 1 / 10;
/** V8 is asked to collect when garbage has filled this part of its room, so that a collection rarely has to be forced. */
const EARLY_COLLECTION_FRACTION = 3 / 4;
const GARBAGE_BYTES_MAX = 512 * MIB;
/** The row cache keeps this much under any pressure, so that hot keys do not go to the engine. */
const ROW_CACHE_BYTES_MIN = 16 * MIB;

/**
 * A garbage collection is forced when the row cache has shrunk by half and by at least this much, as after FLUSHALL.
 */
const RELEASED_BYTES_MIN = 32 * MIB;

/** The users of memory that the controller watches. */
export interface MemoryUsers {
  readonly heap: Heap;
  /** Returns the RSS of the process, or 0 if it says nothing about the node. */
  residentBytes(): number;
  /** While the row cache is at most this large, the memory of evicted rows leaves RSS, so that any other user can take it. */
  readonly returnedBytesMax: number;
  /** Frees garbage between ticks. */
  readonly guard?: Pick<MemoryGuard, "check" | "roomBytes">;
  /** Returns the memory that searches and aggregations have reserved. It is part of the heap. */
  searchBytes(): number;
  /** Returns the memory of the storage engine. */
  engineBytes(): number;
  /** Returns the size of the entries in the Raft core. */
  raftBytes(): number;
  /** Returns the number of the clients' open TLS connections. */
  tlsConnections(): number;
  /** Called at each tick at which the budget has no room for that many. */
  onTooManyTlsConnections(count: number): void;
  /** Returns the size of the rows in memory and of the key index, which are part of the heap. */
  rows(): { readonly cacheBytes: number; readonly memtableBytes: number; readonly keyIndexBytes: number };
  hasIndexes?(): boolean;
  limitKeyIndex(bytes: number, shrinkAboveBytes: number): void;
  limitRowCache(bytes: number): void;
  /** Lets large searches run at once only while they have at most this much together. */
  limitSearches(bytes: number): void;
}

/**
 * Keeps a node within its memory budget, by giving the key index and the row cache only the memory that nothing else
 * needs. The key index comes first, until the cache is down to its floor.
 *
 * It measures the heap instead of adding up queues, so it sees every user of memory. A measurement includes garbage,
 * and therefore only gives an upper bound. That is enough to raise the cache's limit. The limit is lowered only after a
 * full garbage collection, which is forced when the heap has outgrown the budget. V8 does not know the budget, and
 * would let garbage grow with the size of the cache.
 */
export class MemoryController implements BudgetUse {
  rowCacheLimitBytes = 0;
  keyIndexLimitBytes = 0;
  engineBytes = 0;
  forcedCollections = 0;
  readonly #budget: MemoryBudget;
  readonly #users: MemoryUsers;
  readonly #garbageBytes: number;
  /** The Raft core's memory never shrinks, so its peak counts. */
  #raftPeakBytes = 0;
  /** The largest size of the heap whose memory the process may still hold, and can reuse. */
  #heapPeakBytes = 0;
  #unexplainedBytes = 0;
  #lastHeapBytes = Number.POSITIVE_INFINITY;
  #lastCachedBytes = 0;
  /** The most that the heap has recently grown from one tick to the next, apart from the growth of the caches. */
  #burstBytes = 0;
  #searchBytes = 0;
  #ticksSinceTrim = 0;
  /** The lowest RSS since the last trim. */
  #residentLowBytes = Number.POSITIVE_INFINITY;
  /** The lowest measurement of the heap's other users since the last full garbage collection. */
  #othersBytes = Number.POSITIVE_INFINITY;
  #hasJustCollected = false;
  /** The collections of the heap that have been taken into account. */
  #collections = 0;
  /** The smallest size of the heap since the last full garbage collection. */
  #lowBytes = 0;
  /** The largest size of the row cache and the key index since then. */
  #cachePeakBytes = 0;

  constructor(budget: MemoryBudget, users: MemoryUsers) {
    this.#budget = budget;
    this.#users = users;
    this.#garbageBytes = Math.min(GARBAGE_BYTES_MAX, budget.totalBytes * GARBAGE_FRACTION);
    this.tick();
  }

  /** Must be called between the iterations of the event loop. The caches shrink at once if freeing garbage is not enough. */
  onIteration(nowMs: number): void {
    if (this.#users.guard?.check(nowMs) !== true) return;
    this.#hasJustCollected = true;
    this.tick();
  }

  /** Must be called during long commands, while which the caches cannot shrink. */
  onLongWork(nowMs: number): void {
    this.#users.guard?.check(nowMs);
  }

  /** Must be called about every TICK_MS. */
  tick(): void {
    const users = this.#users;
    const { memtableBytes } = this.#budget;
    this.#trimIfDue();
    const heapBytes = users.heap.bytes();
    const rows = users.rows();
    const cachedBytes = rows.cacheBytes + rows.keyIndexBytes;
    this.#measureBurst(heapBytes, cachedBytes);
    const heapBytesMax = this.#measureHeapLimit(heapBytes);
    const othersBytes = heapBytes - cachedBytes - Math.min(rows.memtableBytes, memtableBytes);
    if (this.#hasJustCollected || othersBytes < this.#othersBytes) this.#othersBytes = othersBytes;
    const hasIndexes = users.hasIndexes?.() === true;
    const indexingBytes = hasIndexes ? Math.min(INDEXING_BYTES_MAX, this.#budget.totalBytes * INDEXING_FRACTION) : 0;
    this.#searchBytes = Math.max(users.searchBytes(), Math.floor(SEARCH_DECAY * this.#searchBytes));
    // A full memtable may take half of the room for garbage, which then only has to be collected more often.
    const reservedBytes = this.#garbageBytes + Math.max(0, memtableBytes - this.#garbageBytes / 2);
    const usedBytes = reservedBytes + this.#othersBytes + indexingBytes;
    this.#divide(Math.floor(heapBytesMax - usedBytes), rows.keyIndexBytes, hasIndexes);
    this.#lowBytes = this.#hasJustCollected ? heapBytes : Math.min(this.#lowBytes, heapBytes);
    const liveBytes = this.#othersBytes + cachedBytes + rows.memtableBytes;
    users.heap.limitGrowth(EARLY_COLLECTION_FRACTION * Math.max(this.#garbageBytes, heapBytesMax - liveBytes));
    this.#cachePeakBytes = Math.max(this.#cachePeakBytes, cachedBytes);
    // A garbage collection is pointless unless the heap has grown since the last one.
    const isOver = heapBytes > heapBytesMax && heapBytes - this.#lowBytes >= this.#garbageBytes / 2;
    const hasReleased = this.#cachePeakBytes - cachedBytes >= Math.max(RELEASED_BYTES_MIN, cachedBytes);
    // The rows that a lowered limit has evicted are garbage too, although the heap has not grown.
    const hasEvicted = heapBytes > heapBytesMax && this.#cachePeakBytes - cachedBytes >= this.#garbageBytes / 2;
    // V8's heap cannot reuse the memory of evicted rows, so its garbage adds to RSS even while the heap is small.
    const isNearBudget = users.residentBytes() > this.#budget.totalBytes * (1 - NEAR_BUDGET_FRACTION);
    const isCrowded = isNearBudget && heapBytes - this.#lowBytes >= this.#garbageBytes / 3;
    const mustCollect = isOver || hasReleased || hasEvicted || isCrowded;
    // The next tick measures the result of V8's own collection too, because its buffers are freed a little later.
    this.#hasJustCollected = mustCollect || users.heap.collections !== this.#collections;
    this.#collections = users.heap.collections + (mustCollect ? 1 : 0);
    if (!mustCollect) return;
    this.#cachePeakBytes = cachedBytes;
    this.forcedCollections += 1;
    users.heap.collect();
  }

  /** Small buffers and V8's compilers leave free pages in the C library's heaps, which can add up to 100 MiB. */
  #trimIfDue(): void {
    const residentBytes = this.#users.residentBytes();
    this.#ticksSinceTrim += 1;
    this.#residentLowBytes = Math.min(this.#residentLowBytes, residentBytes);
    const isHigh = residentBytes > this.#budget.totalBytes * TRIM_FROM_FRACTION;
    const hasGrown = residentBytes - this.#residentLowBytes >= TRIM_GROWTH_BYTES;
    if (!isHigh || !hasGrown || this.#ticksSinceTrim < TRIM_TICKS_MIN) return;
    this.#users.heap.trim();
    this.#ticksSinceTrim = 0;
    this.#residentLowBytes = Number.POSITIVE_INFINITY;
  }

  /** Returns how large the heap may become. */
  #measureHeapLimit(heapBytes: number): number {
    const { totalBytes, flushBytes } = this.#budget;
    this.engineBytes = this.#users.engineBytes();
    this.#raftPeakBytes = Math.max(this.#raftPeakBytes, this.#users.raftBytes());
    const outsideBytes = RUNTIME_BYTES + this.#raftPeakBytes + this.#measureTlsBytes() + this.engineBytes;
    const heldBytes = this.#users.residentBytes() - outsideBytes;
    const limitIfKept = totalBytes - outsideBytes - this.#keptBytes(heldBytes, heapBytes);
    const limitIfReturnedMax = this.#users.returnedBytesMax + this.#garbageBytes;
    if (this.#users.returnedBytesMax === 0 || limitIfKept >= limitIfReturnedMax) return limitIfKept;
    const unexplainedBytes = Math.min(Math.max(0, heldBytes - heapBytes), totalBytes * UNEXPLAINED_FRACTION_MAX);
    this.#unexplainedBytes += UNEXPLAINED_WEIGHT * (unexplainedBytes - this.#unexplainedBytes);
    // The engine can grow by a flush at once.
    const burstBytes = Math.max(totalBytes * MARGIN_FRACTION, this.#burstBytes);
    const marginBytes = Math.max(flushBytes + burstBytes, this.#users.guard?.roomBytes ?? 0);
    return Math.min(limitIfReturnedMax, totalBytes - outsideBytes - this.#unexplainedBytes - marginBytes);
  }

  /** Large values make garbage so fast that the heap can outgrow the margin of a small budget before the next tick. */
  #measureBurst(heapBytes: number, cachedBytes: number): void {
    const grownBytes = heapBytes - this.#lastHeapBytes - Math.max(0, cachedBytes - this.#lastCachedBytes);
    this.#lastHeapBytes = heapBytes;
    this.#lastCachedBytes = cachedBytes;
    this.#burstBytes = Math.max(Math.min(grownBytes, this.#garbageBytes), BURST_DECAY * this.#burstBytes);
  }

  /**
   * Returns the reserve that is needed if the C library keeps the memory of evicted rows. Only the heap can reuse that.
   * So the heap must never take what the engine will need later, or what RSS shows to be in use elsewhere.
   */
  #keptBytes(residentBytes: number, heapBytes: number): number {
    const { totalBytes, tableCacheBytes, blockCacheBytes, flushBytes } = this.#budget;
    const heldBytes = Math.max(0, residentBytes - KEPT_RUNTIME_BYTES);
    this.#heapPeakBytes = Math.min(heldBytes, Math.max(this.#heapPeakBytes, heapBytes));
    const unexplainedBytes = Math.min(heldBytes - this.#heapPeakBytes, totalBytes * UNEXPLAINED_FRACTION_MAX);
    const engineGrowthBytes = Math.max(0, tableCacheBytes + blockCacheBytes + 2 * flushBytes - this.engineBytes);
    const reservedBytes = engineGrowthBytes + unexplainedBytes + totalBytes * MARGIN_FRACTION;
    return KEPT_RUNTIME_BYTES + Math.max(reservedBytes, totalBytes * FRAGMENTATION_FRACTION);
  }

  #measureTlsBytes(): number {
    const count = this.#users.tlsConnections();
    if (count > this.#budget.tlsConnections) this.#users.onTooManyTlsConnections(count);
    return count * TLS_CONNECTION_NATIVE_BYTES;
  }

  /** Divides memory between the key index and the row cache. The index shrinks only when the cache has nothing left. */
  #divide(freeBytes: number, usedByIndexBytes: number, hasSearchIndexes: boolean): void {
    const { rowCacheBytes, rowCacheFloorBytes, keyIndexBytes } = this.#budget;
    const indexBytesMin = hasSearchIndexes ? keyIndexBytes * INDEXED_KEY_INDEX_FRACTION : keyIndexBytes;
    const indexLimit = Math.min(KEY_INDEX_BYTES_MAX, Math.max(indexBytesMin, freeBytes - rowCacheFloorBytes));
    this.keyIndexLimitBytes = Math.floor(indexLimit);
    // The entries of cached rows can take the index a little beyond its limit, which is no reason to shrink it.
    const hasNothingLeft = usedByIndexBytes > freeBytes;
    this.#users.limitKeyIndex(indexLimit, hasNothingLeft ? indexLimit * 1.125 : Number.POSITIVE_INFINITY);
    this.#users.limitSearches(SEARCH_FRACTION * Math.max(0, freeBytes - usedByIndexBytes - ROW_CACHE_BYTES_MIN));
    const limit = Math.min(
      rowCacheBytes,
      Math.max(ROW_CACHE_BYTES_MIN, freeBytes - usedByIndexBytes - this.#searchBytes),
    );
    if (limit !== this.rowCacheLimitBytes) this.#users.limitRowCache(limit);
    this.rowCacheLimitBytes = limit;
  }
}
