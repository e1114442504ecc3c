import type { BudgetUse, MemoryBudget } from "../core/base/index.ts";
import type { Heap } from "../platform/memory.ts";

const MIB = 1024 * 1024;
/**
 * The memory that is not measured while the node runs: Node's code, the compiled WebAssembly, the stacks, the heaps of
 * the engine's threads, and the buffers that those threads have sent. The sizes fit Node 20 and Node 26.
 */
const RUNTIME_BYTES = (Number.parseInt(process.versions.node, 10) > 20 ? 148 : 124) * MIB;
/** The part of the budget for memory that has been freed, but that the C library has not reused or given back. */
const FRAGMENTATION_FRACTION = 1 / 8;
/** The part of the budget for garbage. The smaller it is, the more often a full garbage collection has to be forced. */
const GARBAGE_FRACTION = 1 / 10;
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
  /** Returns the memory of the storage engine. */
  engineBytes(): number;
  /** Returns the size of the entries in the Raft core. */
  raftBytes(): number;
  /** Returns the size of the rows in memory, which are part of the heap. */
  rows(): { readonly cacheBytes: number; readonly memtableBytes: number };
  limitRowCache(bytes: number): void;
}

/**
 * Keeps a node within its memory budget, by giving the row cache only the memory that nothing else needs.
 *
 * It measures the heap instead of adding up queues, so it sees every user of memory. A measurement includes garbage,
 * and therefore only gives an upper bound. That is enough to raise the cache's limit. The limit is lowered only after a
 * forced garbage collection, which happens when the heap has outgrown the budget. V8 does not know the budget, and
 * would let garbage grow with the size of the cache.
 */
export class MemoryController implements BudgetUse {
  rowCacheLimitBytes: number;
  engineBytes = 0;
  forcedCollections = 0;
  readonly #budget: MemoryBudget;
  readonly #users: MemoryUsers;
  readonly #garbageBytes: number;
  /** The Raft core's memory never shrinks, so its peak counts. */
  #raftPeakBytes = 0;
  #hasJustCollected = false;
  /** The smallest size of the heap since the last forced garbage collection. */
  #lowBytes = 0;
  /** The largest size of the row cache since then. */
  #cachePeakBytes = 0;

  constructor(budget: MemoryBudget, users: MemoryUsers) {
    this.#budget = budget;
    this.#users = users;
    this.#garbageBytes = Math.min(GARBAGE_BYTES_MAX, budget.totalBytes * GARBAGE_FRACTION);
    this.rowCacheLimitBytes = Math.min(budget.rowCacheBytes, ROW_CACHE_BYTES_MIN);
    users.limitRowCache(this.rowCacheLimitBytes);
    this.tick();
  }

  /** Must be called about every TICK_MS. */
  tick(): void {
    const users = this.#users;
    const { totalBytes, memtableBytes, rowCacheBytes } = this.#budget;
    this.engineBytes = users.engineBytes();
    this.#raftPeakBytes = Math.max(this.#raftPeakBytes, users.raftBytes());
    const heapBytesMax =
      totalBytes * (1 - FRAGMENTATION_FRACTION) - RUNTIME_BYTES - this.engineBytes - this.#raftPeakBytes;
    const heapBytes = users.heap.bytes();
    const rows = users.rows();
    const othersBytes = heapBytes - rows.cacheBytes - Math.min(rows.memtableBytes, memtableBytes);
    const freeBytes = Math.floor(heapBytesMax - this.#garbageBytes - memtableBytes - othersBytes);
    const limit = Math.min(rowCacheBytes, Math.max(ROW_CACHE_BYTES_MIN, freeBytes));
    if (this.#hasJustCollected || limit > this.rowCacheLimitBytes) {
      this.rowCacheLimitBytes = limit;
      users.limitRowCache(limit);
    }
    this.#lowBytes = this.#hasJustCollected ? heapBytes : Math.min(this.#lowBytes, heapBytes);
    this.#cachePeakBytes = Math.max(this.#cachePeakBytes, rows.cacheBytes);
    // A garbage collection is pointless unless the heap has grown since the last one.
    const isOver = heapBytes > heapBytesMax && heapBytes - this.#lowBytes >= this.#garbageBytes / 2;
    const hasReleased = this.#cachePeakBytes - rows.cacheBytes >= Math.max(RELEASED_BYTES_MIN, rows.cacheBytes);
    // The rows that a lowered limit has evicted are garbage too, although the heap has not grown.
    const hasEvicted = heapBytes > heapBytesMax && this.#cachePeakBytes - rows.cacheBytes >= this.#garbageBytes / 2;
    this.#hasJustCollected = isOver || hasReleased || hasEvicted;
    if (!this.#hasJustCollected) return;
    this.#cachePeakBytes = rows.cacheBytes;
    this.forcedCollections += 1;
    users.heap.collect();
  }
}
