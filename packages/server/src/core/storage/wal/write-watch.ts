import { LOG_WRITE_HANG_MS, LOG_WRITE_SLOW_MS } from "../../base/index.ts";

/**
 * A healthy disk is expected to absorb WAL writes at this rate. It is far below a disk's bandwidth, because the same
 * bytes are also flushed to SSTables and compacted.
 */
const BYTES_PER_MS = 8_000;
/**
 * The extra time that a write is allowed halves in about this long. It decays slowly because compactions come in
 * bursts, seconds after the writes that cause them.
 */
const HALF_LIFE_MS = 7_000;
/** The limit of the extra time, so that a disk that is both slow and busy is still reported. */
const EXTRA_MS_MAX = LOG_WRITE_HANG_MS / 2;

/**
 * Detects a slow or hanging disk by the duration of the WAL write in flight.
 *
 * A write also waits for the data that the node has written recently. That does not make the disk faulty, and a new
 * leader's disk would have the same load. So a write is allowed extra time in proportion to the bytes of the recent
 * writes.
 */
export class WriteWatch {
  runningMs = 0;
  #extraMs = 0;
  #slowAfterMs: number = LOG_WRITE_SLOW_MS;

  get extraMs(): number {
    return this.#extraMs;
  }

  begin(bytes: number): void {
    this.runningMs = 0;
    this.#extraMs = Math.min(this.#extraMs + bytes / BYTES_PER_MS, EXTRA_MS_MAX);
    this.#slowAfterMs = LOG_WRITE_SLOW_MS + Math.floor(this.#extraMs);
  }

  /** Reduces the extra time exponentially. Call this on every tick, whether or not a write is in flight. */
  decayExtraTime(passedMs: number): void {
    this.#extraMs = this.#extraMs * Math.max(0, 1 - (Math.LN2 * passedMs) / HALF_LIFE_MS);
  }

  /** Adds to the time of the write in flight. Returns `slow` only once for each write. */
  advance(passedMs: number): "hangs" | "slow" | undefined {
    const beforeMs = this.runningMs;
    this.runningMs += passedMs;
    if (this.runningMs >= LOG_WRITE_HANG_MS) return "hangs";
    return beforeMs < this.#slowAfterMs && this.runningMs >= this.#slowAfterMs ? "slow" : undefined;
  }
}
