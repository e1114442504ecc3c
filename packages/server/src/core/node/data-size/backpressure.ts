import { REPORT_AGE_MS_MAX, type SizeReports } from "./size-reports.ts";

/** Writers are slowed above the first multiple of the ceiling, and paused above the second. */
const SLOWDOWN_FACTOR = 1.05;
const PAUSE_FACTOR = 1.1;
/** During a pause, the size must fall in each such period but the first, in which earlier writes still arrive. */
const PROGRESS_PERIOD_MS = 5_000;
/** A leader that still accepts writes after this long has a higher limit, which it reaches only if it gets some. */
const LEADER_WAIT_MS_MAX = 3 * PROGRESS_PERIOD_MS;

type Sizes = Pick<
  SizeReports,
  "bytes" | "recentBytes" | "certainBytes" | "isComplete" | "mayHaveEvictableKeys" | "hasAcceptingLeader"
>;

/**
 * Decides when writers are slowed, paused or refused under a policy that evicts. It needs no estimate of the evictable
 * bytes: while the writers are paused, eviction either makes room or runs out of keys.
 */
export class Backpressure {
  isSlowed = false;
  isPaused = false;
  isFull = false;
  readonly #ceiling: number;
  readonly #marginBytes: number;
  /** The lowest size so far. If a ceiling is set far below the size, small writes continue while the data shrinks. */
  #lowestBytes = Number.POSITIVE_INFINITY;
  /** A node that has just started has seen only partial sums, so `#lowestBytes` may be far too low. */
  #isLowestKnown = false;
  /** Lasts until the data fits. Otherwise each new key with a TTL would let more writes in. */
  #staysFull = false;
  #fullSinceMs: number | undefined;
  #waitsForLeaders = true;
  #startedMs: number | undefined;
  /** The first reports may still be about the previous policy. */
  #areReportsCurrent = false;
  #period: { readonly startedMs: number; readonly bytes: number } | undefined;

  /** An instance serves one ceiling and one policy. */
  constructor(ceiling: number) {
    this.#ceiling = ceiling;
    this.#marginBytes = ceiling * (PAUSE_FACTOR - SLOWDOWN_FACTOR);
  }

  update({ bytes, recentBytes, certainBytes, isComplete, mayHaveEvictableKeys, hasAcceptingLeader }: Sizes): void {
    const ceiling = this.#ceiling;
    const isExhausted = certainBytes > ceiling && !mayHaveEvictableKeys;
    this.#lowestBytes = Math.min(this.#lowestBytes, bytes);
    this.#staysFull = bytes > ceiling && (this.#staysFull || (isExhausted && this.#areReportsCurrent));
    this.isFull = isExhausted || this.#staysFull;
    // The client's node holds a write back, but the shard's leader refuses it.
    const isRefused = this.isFull && !hasAcceptingLeader;
    this.isSlowed = !(isRefused && isExhausted) && recentBytes > ceiling * SLOWDOWN_FACTOR;
    const pauseBytes = Math.max(ceiling * PAUSE_FACTOR, this.#lowestBytes + this.#marginBytes);
    this.#isLowestKnown ||= isComplete && bytes <= pauseBytes;
    this.isPaused = !isRefused && this.#waitsForLeaders && recentBytes > pauseBytes;
    if (!this.isPaused) this.#period = undefined;
  }

  /** Takes effect with the next `update`. */
  tick(recentBytes: number, nowMs: number): void {
    this.#startedMs ??= nowMs;
    this.#areReportsCurrent = nowMs - this.#startedMs > REPORT_AGE_MS_MAX;
    this.#fullSinceMs = this.isFull ? (this.#fullSinceMs ?? nowMs) : undefined;
    this.#waitsForLeaders = nowMs - (this.#fullSinceMs ?? nowMs) < LEADER_WAIT_MS_MAX;
    if (!this.isPaused) return;
    this.#period ??= { startedMs: nowMs, bytes: Number.POSITIVE_INFINITY };
    if (nowMs - this.#period.startedMs < PROGRESS_PERIOD_MS) return;
    if (recentBytes >= this.#period.bytes) this.#staysFull = true;
    else if (!this.#isLowestKnown && Number.isFinite(this.#period.bytes)) {
      // The node has started while the data shrinks. Its limit becomes the current size, so that restarts add nothing.
      this.#lowestBytes = recentBytes - this.#marginBytes;
      this.#isLowestKnown = true;
    }
    this.#period = { startedMs: nowMs, bytes: recentBytes };
  }
}
