import { REQUEST_MS_MAX } from "../../base/index.ts";

/** Timeouts are extended by at most this much, so that requests fail in the end even if some node is always busy. */
export const TIMEOUT_EXTENSION_MS_MAX = 60_000;

/** Measures by how much request timeouts are extended, so that time in which a node was busy does not count. */
export class TimeoutExtension {
  /** The recent busy periods, oldest first, with the value of `#idleMs` during each. */
  readonly #periods: { readonly idleMs: number; busyMs: number }[] = [];
  /** The total time in which no node was busy. */
  #idleMs = 0;
  #busyMs = 0;

  /** The recent busy time. It is the most that a request that has not timed out yet can have waited for busy nodes. */
  get ms(): number {
    return Math.min(this.#busyMs, TIMEOUT_EXTENSION_MS_MAX);
  }

  advance(elapsedMs: number, wasBusy: boolean): void {
    const periods = this.#periods;
    if (wasBusy) {
      const last = periods.at(-1);
      if (last?.idleMs === this.#idleMs) last.busyMs += elapsedMs;
      else periods.push({ idleMs: this.#idleMs, busyMs: elapsedMs });
    } else {
      this.#idleMs += elapsedMs;
      while (periods[0] !== undefined && this.#idleMs - periods[0].idleMs > REQUEST_MS_MAX) periods.shift();
    }
    this.#busyMs = periods.reduce((sum, { busyMs }) => sum + busyMs, 0);
  }
}
