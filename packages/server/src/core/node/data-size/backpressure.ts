import { REPORT_AGE_MS_MAX, type SizeReports } from "./size-reports.ts";

/** Writers are slowed above the first multiple of the ceiling, and paused above the second. */
const SLOWDOWN_FACTOR = 1.05;
const PAUSE_FACTOR = 1.1;
/** During a pause, the size must fall in each such period but the first, in which earlier writes still arrive. */
const PROGRESS_PERIOD_MS = 5_000;

/**
 * Decides when writers are slowed, paused or refused under a policy that evicts. It needs no estimate of the evictable
 * bytes: while the writers are paused, eviction either makes room or runs out of keys.
 */
export class Backpressure {
  isSlowed = false;
  isPaused = false;
  isFull = false;
  readonly #ceiling: number;
  /** The lowest size so far. If a ceiling is set far below the size, small writes continue while the data shrinks. */
  #lowestBytes = Number.POSITIVE_INFINITY;
  /** Lasts until the data fits. Otherwise each new key with a TTL would let more writes in. */
  #staysFull = false;
  #startedMs: number | undefined;
  /** The first reports may still be about the previous policy. */
  #areReportsCurrent = false;
  #period: { readonly startedMs: number; readonly bytes: number } | undefined;

  /** An instance serves one ceiling and one policy. */
  constructor(ceiling: number) {
    this.#ceiling = ceiling;
  }

  update({ bytes, recentBytes, certainBytes, mayHaveEvictableKeys, hasAcceptingLeader }: SizeReports): void {
    const ceiling = this.#ceiling;
    const isExhausted = certainBytes > ceiling && !mayHaveEvictableKeys;
    this.#lowestBytes = Math.min(this.#lowestBytes, bytes);
    this.#staysFull = bytes > ceiling && (this.#staysFull || (isExhausted && this.#areReportsCurrent));
    this.isFull = isExhausted || this.#staysFull;
    // The client's node holds a write back, but the shard's leader refuses it.
    const isRefused = this.isFull && !hasAcceptingLeader;
    this.isSlowed = !(isRefused && isExhausted) && recentBytes > ceiling * SLOWDOWN_FACTOR;
    const pauseBytes = Math.max(ceiling * PAUSE_FACTOR, this.#lowestBytes + ceiling * (PAUSE_FACTOR - SLOWDOWN_FACTOR));
    this.isPaused = !isRefused && recentBytes > pauseBytes;
    if (!this.isPaused) this.#period = undefined;
  }

  /** Takes effect with the next `update`. */
  tick(recentBytes: number, nowMs: number): void {
    this.#startedMs ??= nowMs;
    this.#areReportsCurrent = nowMs - this.#startedMs > REPORT_AGE_MS_MAX;
    if (!this.isPaused) return;
    this.#period ??= { startedMs: nowMs, bytes: Number.POSITIVE_INFINITY };
    if (nowMs - this.#period.startedMs < PROGRESS_PERIOD_MS) return;
    this.#staysFull ||= recentBytes >= this.#period.bytes;
    this.#period = { startedMs: nowMs, bytes: recentBytes };
  }
}
