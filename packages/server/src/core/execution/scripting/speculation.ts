import { type Reply, replyBytes } from "../commands/index.ts";

/** A placeholder reply has to be copied into Lua, so it counts as one more miss per this many bytes. */
const PLACEHOLDER_BYTES_PER_MISS = 8_192;
/** After this many consecutive misses that repeat earlier calls, the script is looping without finding new rows. */
const REPEATED_MISSES_MAX = 256;

/**
 * Limits how far a script continues after a cache miss. The script then runs speculatively, with placeholders for the
 * replies, and has no effect. The purpose is to find its other missing rows, so that one fetch can get them all.
 * This class counts the misses, and `CommandContext.speculativeWorkLeft` limits the work.
 */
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

  /** Records a call that has had a cache miss. Returns whether the script may continue. */
  recordMiss(args: readonly Uint8Array[], placeholder: Reply, missesMax: number): boolean {
    const weight = 1 + Math.floor(replyBytes(placeholder) / PLACEHOLDER_BYTES_PER_MISS);
    const hash = hashOf(args);
    this.#misses += weight;
    this.#repeatedMisses = this.#calls.has(hash) ? this.#repeatedMisses + weight : 0;
    this.#calls.add(hash);
    return this.#misses < missesMax && this.#repeatedMisses < REPEATED_MISSES_MAX;
  }
}

/** FNV-1a, cut to a small integer. */
function hashOf(args: readonly Uint8Array[]): number {
  let hash = 0x811c_9dc5;
  for (const arg of args) for (const byte of arg) hash = Math.imul(hash ^ byte, 0x0100_0193);
  return hash >>> 2;
}
