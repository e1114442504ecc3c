import { randomBytes } from "node:crypto";
import { SESSION_WINDOW } from "../limits.ts";

/**
 * A session's sequence numbers start above its base, a random number that the client passes to `SHERD.OPEN`. The server
 * accepts a base from 1 to this value.
 */
const BASE_MAX = 2 ** 50;

/** When slots move to another shard, the server copies only the sessions with at least this base. */
const BASE_MIN = 2 ** 32;

/** The base must be unpredictable, because any user who knows it can use the session. */
export const randomBase = (): number =>
  BASE_MIN + Number(randomBytes(8).readBigUInt64LE() % BigInt(BASE_MAX - BASE_MIN));

/**
 * Allocates the sequence numbers by which a shard deduplicates this client's writes. The numbers in use form a sliding
 * window of at most SESSION_WINDOW, which starts at the lowest number without a reply.
 */
export class Session {
  readonly id: string;
  readonly base: number;
  /** The next sequence number and the lowest one without a reply, both relative to `base`. */
  #next = 1;
  #lowest = 1;
  /** A ring buffer, indexed by sequence number. An entry is 1 once the write has completed. */
  readonly #completed = new Uint8Array(SESSION_WINDOW);

  constructor(id: string, base: number) {
    this.id = id;
    this.base = base;
  }

  get full(): boolean {
    return this.#next - this.#lowest >= SESSION_WINDOW;
  }

  /** All writes have completed. */
  get idle(): boolean {
    return this.#lowest === this.#next;
  }

  /** All writes below this number have completed. The shard may discard their replies, and rejects late duplicates. */
  get ackedBelow(): number {
    return this.base + this.#lowest;
  }

  /** Allocates the next sequence number. */
  nextSequence(): number {
    const number = this.#next;
    this.#next += 1;
    this.#completed[number % SESSION_WINDOW] = 0;
    return this.base + number;
  }

  /** Records that a write has completed: its reply arrived, or it timed out or was aborted. */
  complete(sequence: number): void {
    this.#completed[(sequence - this.base) % SESSION_WINDOW] = 1;
    while (this.#lowest < this.#next && this.#completed[this.#lowest % SESSION_WINDOW] === 1) this.#lowest += 1;
  }
}
