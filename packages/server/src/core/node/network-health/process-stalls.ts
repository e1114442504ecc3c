import { TICK_MS } from "../../base/index.ts";
import { QUIESCENT_TICK_INTERVAL } from "../tick-schedule.ts";

/** Timers are this late even on a host with idle cores. */
const JITTER_MS = 10;
const INTERVALS = 10;
/** A short stall shows only if it overlaps a tick, so a busy process can seem calm in this many of the intervals. */
const CALM_INTERVALS_MAX = 2;

/** Measures by the lateness of its ticks for how long this process was busy or did not run. */
export class ProcessStalls {
  totalMs = 0;
  #longestMs = 0;
  readonly #longestOfIntervalsMs: number[] = [];
  #tickedMs: number | undefined;
  #count = 0;

  /** `count` is the running number of the tick. The ticks that a halted node leaves out count as a stall. */
  tick(count: number, nowMs: number): void {
    const expectedMs = Math.min(count - this.#count, QUIESCENT_TICK_INTERVAL) * TICK_MS;
    const lateMs = nowMs - (this.#tickedMs ?? nowMs) - expectedMs;
    if (lateMs > JITTER_MS) this.totalMs += lateMs;
    this.#longestMs = Math.max(this.#longestMs, lateMs);
    this.#tickedMs = nowMs;
    this.#count = count;
  }

  /**
   * Call this twice a second. It returns a length that stalls have reached in nearly every interval of the last five
   * seconds. A link's round trip is the shortest of five pings, and rarer stalls are unlikely to delay all of them.
   */
  takeRecurringMs(): number {
    if (this.#longestOfIntervalsMs.push(this.#longestMs) > INTERVALS) this.#longestOfIntervalsMs.shift();
    this.#longestMs = 0;
    return this.#longestOfIntervalsMs.toSorted((one, other) => one - other)[CALM_INTERVALS_MAX] ?? 0;
  }
}
