import type { DurationHistogram } from "../../base/index.ts";

const WINDOW_MS = 1_000;
/** The latency is the median of this many windows with writes, so a single burst does not change it. */
const WINDOWS = 5;
const WINDOW_AGE_MS_MAX = 60_000;

/** Of two middle values, it returns the higher one. */
export const upperMedian = (values: readonly number[]): number | undefined =>
  values.toSorted((left, right) => left - right)[values.length >> 1];

/** The recent latency of WAL writes. It comes from real writes, so an idle node has none. */
export class SyncLatency {
  ms: number | undefined;
  #windows: { readonly endMs: number; readonly meanMs: number }[] = [];
  #start = { atMs: Number.NEGATIVE_INFINITY, count: 0, waitedUs: 0 };

  /**
   * `busyUs` is the total time of the node's iterations. It is subtracted, because a busy thread learns late that a
   * write has completed.
   */
  tick(nowMs: number, { count, sumUs }: Pick<DurationHistogram, "count" | "sumUs">, busyUs: number): void {
    const start = this.#start;
    if (nowMs - start.atMs < WINDOW_MS) return;
    const waitedUs = sumUs - busyUs;
    if (count > start.count) {
      const meanMs = Math.max(0, waitedUs - start.waitedUs) / (count - start.count) / 1_000;
      this.#windows.push({ endMs: nowMs, meanMs });
    }
    this.#start = { atMs: nowMs, count, waitedUs };
    this.#windows = this.#windows.filter(({ endMs }) => nowMs - endMs < WINDOW_AGE_MS_MAX).slice(-WINDOWS);
    this.ms = this.#windows.length < WINDOWS ? undefined : upperMedian(this.#windows.map(({ meanMs }) => meanMs));
  }
}
