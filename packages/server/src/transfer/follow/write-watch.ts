import { keyword } from "../replay/index.ts";
import type { MasterState } from "./masters.ts";

/**
 * Tells whether clients have written to a master between two moments. The master logs the keys and fields that expire
 * as ordinary deletions, so deletions count only if there are more of them than its statistics explain.
 */
export class WriteWatch {
  #lastWriteOffset = 0;
  readonly #deletions: { readonly offset: number; readonly count: number }[] = [];
  /** The key of the previous command, if that was HDEL. */
  #hash: Uint8Array | undefined;

  /** Takes the master's commands in order, each with the offset after it. */
  note(words: readonly Uint8Array[], offset: number): void {
    const [name, key = new Uint8Array(0)] = [keyword(words[0]), words[1]];
    // Valkey also logs the deletion of a hash whose last field has expired, and does not count that.
    const isEmptiedHash = words.length === 2 && this.#hash !== undefined && Buffer.compare(this.#hash, key) === 0;
    this.#hash = name === "hdel" ? key : undefined;
    if (name === "hdel") this.#deletions.push({ offset, count: words.length - 2 });
    else if (name !== "del" && name !== "unlink") this.#lastWriteOffset = offset;
    else if (!isEmptiedHash) this.#deletions.push({ offset, count: words.length - 1 });
  }

  /** It must have been given all commands between the two states. */
  hasClientWrites(before: MasterState, after: MasterState): boolean {
    if (this.#lastWriteOffset > before.offset) return true;
    // A replica leaves expiry to its master, and so has no such statistics.
    if (after.isReplica) return false;
    const deleted = this.#deletions
      .filter(({ offset }) => offset > before.offset && offset <= after.offset)
      .reduce((sum, { count }) => sum + count, 0);
    return deleted > Math.max(0, after.removed - before.removed);
  }
}
