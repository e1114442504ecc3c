import { type Reply, replyBytes } from "../commands/index.ts";
import { SPECULATIVE_ROWS_MAX } from "./limits.ts";

/** A stand-in reply counts as one more miss for each this many bytes, because it is copied into Lua. */
const STAND_IN_BYTES_PER_MISS = 8_192;
/** After this many misses in a row of calls that have missed before, the stand-ins are keeping a loop alive. */
const REPEATED_MISSES_MAX = 256;

/** Decides how far a run goes on after it has missed rows. Such a run has no effect, and only finds further rows. */
export class Speculation {
  /** The hashes of the calls that have missed. A collision can only end the run early. */
  readonly #calls: Set<number> = new Set();
  #misses = 0;
  #repeatedMisses = 0;

  reset(): void {
    if (this.#misses === 0) return;
    this.#calls.clear();
    this.#misses = 0;
  }

  /** Records a call that has missed its rows. Returns false if the run should be abandoned. */
  recordMiss(args: readonly Uint8Array[], standIn: Reply, lookahead: number): boolean {
    const weight = 1 + Math.floor(replyBytes(standIn) / STAND_IN_BYTES_PER_MISS);
    const hash = hashOf(args);
    this.#misses += weight;
    this.#repeatedMisses = this.#calls.has(hash) ? this.#repeatedMisses + weight : 0;
    this.#calls.add(hash);
    return this.#misses < lookahead * SPECULATIVE_ROWS_MAX && this.#repeatedMisses < REPEATED_MISSES_MAX;
  }
}

/** FNV-1a, cut to a small integer. */
function hashOf(args: readonly Uint8Array[]): number {
  let hash = 0x811c_9dc5;
  for (const arg of args) for (const byte of arg) hash = Math.imul(hash ^ byte, 0x0100_0193);
  return hash >>> 2;
}
