import { DurationHistogram } from "../../base/index.ts";

const WINDOW_MS = 1_000;
/** The latency is the median of this many windows with writes, so a single burst does not change it. */
const WINDOWS = 5;
const WINDOW_AGE_MS_MAX = 60_000;
/** A write and its sync may each complete during an iteration. */
const ITERATIONS_PER_WRITE = 2;

/** Returns the median, or the higher of the two middle values if the count is even. */
export const upperMedian = (values: readonly number[]): number | undefined =>
  values.toSorted((left, right) => left - right)[values.length >> 1];

/** The recent latency of WAL writes. It comes from real writes, so an idle node has none. */
export class SyncLatency {
  /** The disk is at least this slow. */
  ms: number | undefined;
  /** The disk is at most this slow. This includes the delays that a busy thread has caused. */
  upperMs: number | undefined;
  #windows: { readonly endMs: number; readonly meanMs: number; readonly upperMs: number }[] = [];
  #start = { atMs: Number.NEGATIVE_INFINITY, count: 0, sumUs: 0, iterations: new DurationHistogram() };

  /**
   * A busy thread learns late that a write has completed, so the longest delay that the node's `iterations` can have
   * caused is subtracted. Many short iterations delay a write very little.
   */
  tick(
    nowMs: number,
    { count, sumUs }: Pick<DurationHistogram, "count" | "sumUs">,
    iterations: DurationHistogram,
  ): void {
    const start = this.#start;
    if (nowMs - start.atMs < WINDOW_MS) return;
    const busy = iterations.since(start.iterations);
    const writes = count - start.count;
    if (writes > 0) {
      const delayUs = Math.min(busy.sumUs, writes * ITERATIONS_PER_WRITE * busy.quantileUs(1));
      const meanMs = Math.max(0, sumUs - start.sumUs - delayUs) / writes / 1_000;
      this.#windows.push({ endMs: nowMs, meanMs, upperMs: (sumUs - start.sumUs) / writes / 1_000 });
    }
    start.iterations.add(busy);
    this.#start = { atMs: nowMs, count, sumUs, iterations: start.iterations };
    this.#windows = this.#windows.filter(({ endMs }) => nowMs - endMs < WINDOW_AGE_MS_MAX).slice(-WINDOWS);
    const windows = this.#windows.length < WINDOWS ? [] : this.#windows;
    this.ms = upperMedian(windows.map(({ meanMs }) => meanMs));
    this.upperMs = upperMedian(windows.map(({ upperMs }) => upperMs));
  }
}
