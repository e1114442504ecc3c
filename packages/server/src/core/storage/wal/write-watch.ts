import { LOG_WRITE_HANG_MS, LOG_WRITE_SLOW_MS } from "../../base/index.ts";

/**
 * A healthy disk is expected to absorb WAL writes at this rate. It is far below a disk's bandwidth, because the same
 * bytes are also flushed to SSTables and compacted.
 */
const BYTES_PER_MS = 8_000;
/**
 * The extra time shrinks by half in about this long. Compactions come in bursts, seconds after the writes that cause
 * them, so even a steady load that the disk easily absorbs delays some syncs.
 */
const HALF_LIFE_MS = 7_000;
/** The most time that the node's own load adds, so that a disk that is both slow and busy is still reported. */
const ALLOWANCE_MS_MAX = LOG_WRITE_HANG_MS / 2;

/**
 * Judges the duration of the WAL write in flight. A sync also waits for the node's other recent writes, and the next
 * leader's disk has the same load. So a write is allowed extra time in proportion to the bytes of those writes.
 */
export class WriteWatch {
  runningMs = 0;
  #backlogMs = 0;
  #slowAfterMs: number = LOG_WRITE_SLOW_MS;

  begin(bytes: number): void {
    this.runningMs = 0;
    this.#backlogMs = Math.min(this.#backlogMs + bytes / BYTES_PER_MS, ALLOWANCE_MS_MAX);
    this.#slowAfterMs = LOG_WRITE_SLOW_MS + Math.floor(this.#backlogMs);
  }

  /** Call this on every tick, whether or not a write is in flight. */
  drain(passedMs: number): void {
    this.#backlogMs = this.#backlogMs * Math.max(0, 1 - (Math.LN2 * passedMs) / HALF_LIFE_MS);
  }

  /** Adds to the time of the write in flight. Returns `slow` only once for each write. */
  advance(passedMs: number): "hangs" | "slow" | undefined {
    const beforeMs = this.runningMs;
    this.runningMs += passedMs;
    if (this.runningMs >= LOG_WRITE_HANG_MS) return "hangs";
    return beforeMs < this.#slowAfterMs && this.runningMs >= this.#slowAfterMs ? "slow" : undefined;
  }
}
