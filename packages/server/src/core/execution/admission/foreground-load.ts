import { FOREGROUND_LOAD_MS, FOREGROUND_REQUESTS_MIN } from "./limits.ts";

/**
 * Tracks foreground load: whether cheap requests are arriving. Expensive work is throttled only when it would delay
 * them. The counters cover the time since the last tick.
 */
export class ForegroundLoad {
  /** Cheap reads. */
  reads = 0;
  /** Applied entries, from the clients of any node. */
  entries = 0;
  /** Expensive writes. They are subtracted from `entries`, which includes them. */
  expensiveWrites = 0;
  #untilMs = 0;

  isActive(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  tick(nowMs: number): void {
    const writes = Math.max(0, this.entries - this.expensiveWrites);
    // Keep the state for a while: clients that are delayed by long work send no new requests.
    if (this.reads + writes >= FOREGROUND_REQUESTS_MIN) this.#untilMs = nowMs + FOREGROUND_LOAD_MS;
    this.reads = 0;
    this.entries = 0;
    this.expensiveWrites = 0;
  }
}
