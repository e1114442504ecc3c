import { type ErrorReply, err } from "../commands/index.ts";

/** This is as many keys as one command can name. Looking them up takes about ten seconds in all. */
const ABSENT_KEYS_MAX = 1_100_000;

/**
 * Ends a script that searches for a key which does not exist. Such a search would otherwise fill the batch's memory, and
 * block the node for a time that grows with the memory budget.
 *
 * Only computed names can exhaust the budget: it grows by one key for each byte from which a script can take a name.
 */
export class AbsentKeyBudget {
  readonly #keysMax: number;
  #keysLeft = 0;

  constructor(keysMax: number = ABSENT_KEYS_MAX) {
    this.#keysMax = keysMax;
  }

  get error(): ErrorReply {
    return err(
      `the script looked up more than ${this.#keysMax} keys in a row that do not exist; nothing was done. Give its loop an upper bound, or do its work in several calls.`,
    );
  }

  get isExhausted(): boolean {
    return this.#keysLeft < 0;
  }

  beginRequest(args: readonly Uint8Array[]): void {
    this.#keysLeft = this.#keysMax;
    for (const { length } of args) this.#keysLeft += length;
  }

  noteAbsentKey(): void {
    this.#keysLeft -= 1;
  }

  /** Records that the request has found or written a further key, of which it can have read `readBytes`. */
  renew(readBytes: number): void {
    this.#keysLeft = Math.max(this.#keysLeft, this.#keysMax) + readBytes;
  }
}
