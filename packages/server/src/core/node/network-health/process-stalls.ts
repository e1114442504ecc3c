import { TICK_MS } from "../../base/index.ts";
import { QUIESCENT_TICK_INTERVAL } from "../tick-schedule.ts";

/** Timers are this late even on a host with idle cores. */
const JITTER_MS = 10;

/** Measures by the lateness of its ticks for how long this process was busy or did not run. */
export class ProcessStalls {
  totalMs = 0;
  #longestMs = 0;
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

  /** Returns the longest stall since the previous call. */
  takeLongestMs(): number {
    const longestMs = this.#longestMs;
    this.#longestMs = 0;
    return longestMs;
  }
}
