import { TICK_MS } from "../../base/index.ts";
import { QUIESCENT_TICK_INTERVAL } from "../tick-schedule.ts";

/** Timers are this late even on a host with idle cores. */
const JITTER_MS = 10;
const OVERLAPPING_SECONDS = 10;

/** Measures by the lateness of its ticks for how long this process was busy or did not run. */
export class ProcessStalls {
  totalMs = 0;
  #longestMs = 0;
  #previousLongestMs = 0;
  readonly #longestOfSecondsMs: number[] = [];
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
   * Call this twice a second. It returns the longest stall in the calmest of the last five seconds. A link's round trip
   * is the shortest of five pings, one in each second, so occasional stalls do not lengthen it.
   */
  takeRecurringMs(): number {
    this.#longestOfSecondsMs.push(Math.max(this.#previousLongestMs, this.#longestMs));
    if (this.#longestOfSecondsMs.length > OVERLAPPING_SECONDS) this.#longestOfSecondsMs.shift();
    this.#previousLongestMs = this.#longestMs;
    this.#longestMs = 0;
    return Math.min(...this.#longestOfSecondsMs);
  }
}
