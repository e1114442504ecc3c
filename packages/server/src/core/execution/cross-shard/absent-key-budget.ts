import { type ErrorReply, err } from "../commands/index.ts";

/** Looking up this many keys blocks the node for about a second, and takes about 100 MB. */
const ABSENT_KEYS_MAX = 250_000;

export const TOO_MANY_ABSENT_KEYS: ErrorReply = err(
  `the script looked up more than ${ABSENT_KEYS_MAX} keys in a row that do not exist; nothing was done. Give its loop an upper bound, or do its work in several calls.`,
);

/**
 * Ends a script that searches for a key which does not exist. Such a search would otherwise fill the batch's memory, and
 * block the node for a time that grows with the memory budget.
 *
 * Only computed names can exhaust the budget: it grows by one key for each byte from which a script can take a name.
 */
export class AbsentKeyBudget {
  #keysLeft = 0;

  get isExhausted(): boolean {
    return this.#keysLeft < 0;
  }

  beginRequest(args: readonly Uint8Array[]): void {
    this.#keysLeft = ABSENT_KEYS_MAX;
    for (const { length } of args) this.#keysLeft += length;
  }

  noteAbsentKey(): void {
    this.#keysLeft -= 1;
  }

  /** Records that the request has found or written a further key, of which it can have read `readBytes`. */
  renew(readBytes: number): void {
    this.#keysLeft = Math.max(this.#keysLeft, ABSENT_KEYS_MAX) + readBytes;
  }
}
