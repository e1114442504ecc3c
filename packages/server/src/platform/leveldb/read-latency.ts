/** Reads count as slow from this mean wait. Below it, handing a read to another thread costs more than it saves. */
export const SLOW_FROM_MS = 0.25;
/** The gap between the two thresholds keeps the state from flapping. */
const FAST_BELOW_MS = 0.15;
/** A longer wait counts as this long, so that one preemption of the thread does not look like a slow disk. */
const SAMPLE_MS_MAX = 1;
/** The weight of a new sample in the moving average. */
const SAMPLE_WEIGHT = 1 / 32;
/** Copying from the page cache is at least this fast. */
const COPIED_BYTES_PER_MS = 1 << 20;

/** Returns the part of a read's duration that copying does not explain. */
export const waitMsOf = (durationMs: number, bytes: number): number =>
  Math.max(0, durationMs - bytes / COPIED_BYTES_PER_MS);

/** Tells whether lookups wait for the disk. They do not if the disk is fast, or if the page cache has their blocks. */
export class ReadLatency {
  #meanMs = 0;
  #isSlow = false;

  get isSlow(): boolean {
    return this.#isSlow;
  }

  add(waitMs: number): void {
    this.#meanMs += SAMPLE_WEIGHT * (Math.min(waitMs, SAMPLE_MS_MAX) - this.#meanMs);
    this.#isSlow = this.#meanMs >= (this.#isSlow ? FAST_BELOW_MS : SLOW_FROM_MS);
  }
}
