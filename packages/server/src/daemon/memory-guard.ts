import { MIB } from "../core/base/index.ts";
import type { ThreadHeap } from "../platform/memory.ts";

type Reclaimer = Pick<ThreadHeap, "reclaim">;

/** Reading RSS takes a system call, so it is done at most this often. */
const CHECK_MS = 4;
/** That costs a busy node a few percent of its time, so it is rarer while RSS is too far below the budget to reach it soon. */
const FAR_CHECK_MS = 100;
const FAR_BYTES: number = 1_024 * MIB;
/** The least room that is kept below the budget. One iteration can make several copies of a value of 8 MiB. */
const ROOM_BYTES_MIN: number = 48 * MIB;
const ROOM_BYTES_MAX: number = 96 * MIB;
/** The room is this many times the recent largest growth of RSS between two checks. */
const ROOM_PER_JUMP = 2;
/** A jump is remembered for about this long. */
const JUMP_MEMORY_MS = 10_000;
/** Garbage is freed again when RSS has grown by this part of the budget since the last time. */
const GROWTH_FRACTION = 1 / 32;
/** Memory also becomes garbage without growth, as when a large command ends. This wait doubles while little is freed. */
const RETRY_MS_MIN = 500;

/**
 * Frees garbage between iterations and during long commands, before it takes RSS beyond the budget. Large requests and
 * replies leave garbage faster than `MemoryController` ticks, and the C library keeps the pages of freed socket buffers.
 */
export class MemoryGuard {
  readonly #totalBytes: number;
  readonly #heap: Reclaimer;
  readonly #residentBytes: () => number;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #lastBytes: number;
  /** The lowest RSS since garbage was last freed. */
  #lowBytes = 0;
  #jumpBytes = 0;
  #reclaimedMs = 0;
  #retryMs: number = RETRY_MS_MIN;

  constructor(totalBytes: number, heap: Reclaimer, residentBytes: () => number) {
    this.#totalBytes = totalBytes;
    this.#heap = heap;
    this.#residentBytes = residentBytes;
    this.#lastBytes = residentBytes();
  }

  /** Returns true if it has freed garbage, and the memory in use still reaches into the room. */
  check(nowMs: number): boolean {
    const elapsedMs = nowMs - this.#checkedMs;
    const total = this.#totalBytes;
    if (elapsedMs < (total - this.#lastBytes > FAR_BYTES ? FAR_CHECK_MS : CHECK_MS)) return false;
    this.#checkedMs = nowMs;
    const bytes = this.#residentBytes();
    this.#jumpBytes = Math.max(bytes - this.#lastBytes, this.#jumpBytes * Math.exp(-elapsedMs / JUMP_MEMORY_MS));
    this.#lastBytes = bytes;
    this.#lowBytes = Math.min(this.#lowBytes, bytes);
    if (bytes <= total - this.roomBytes) return false;
    const hasGrown = bytes - this.#lowBytes >= total * GROWTH_FRACTION;
    if (!hasGrown && nowMs - this.#reclaimedMs < this.#retryMs) return false;
    this.#heap.reclaim();
    this.#lastBytes = this.#residentBytes();
    this.#lowBytes = this.#lastBytes;
    this.#reclaimedMs = nowMs;
    this.#retryMs = hasGrown || bytes - this.#lastBytes >= total * GROWTH_FRACTION ? RETRY_MS_MIN : 2 * this.#retryMs;
    return this.#lastBytes > total - this.roomBytes;
  }

  /** The room that the caches must leave, or garbage would have to be freed all the time. */
  get roomBytes(): number {
    return Math.min(ROOM_BYTES_MAX, Math.max(ROOM_BYTES_MIN, ROOM_PER_JUMP * this.#jumpBytes));
  }
}
