import type { Slot } from "sherd/core/base";
import { RANDOM_BASE_MIN } from "sherd/core/execution/state-machine";

/** No run uses this many numbers of one session. */
const NUMBERS_MAX = 2 ** 20;

interface OwnSession {
  readonly id: number;
  readonly base: number;
  /** The slot of the key of its SHERD.OPEN, which a shard has run between these two times. */
  readonly slot: Slot;
  readonly requestedMs: number;
  readonly openedMs: number;
}

/** Returns the shards that have owned the slot between two times. */
type OwnersOf = (slot: Slot, fromMs: number, untilMs?: number) => readonly number[];

/** The sessions that the clients of nodes have opened. */
export class OwnSessions {
  readonly #sessions: OwnSession[] = [];
  readonly #ownersOf: OwnersOf;

  constructor(ownersOf: OwnersOf) {
    this.#ownersOf = ownersOf;
  }

  add(session: OwnSession): void {
    this.#sessions.push(session);
  }

  /**
   * Whether the shard of a write's slot may lack the write's session (docs/formats/sessions.md). A session with a random base
   * always follows the slot with which it was opened, so only a small base or another slot can be the reason.
   */
  mayBeMissing(id: number, sequence: number, slot: Slot): boolean {
    const session = this.#sessions.find(
      (one) => one.id === id && one.base < sequence && sequence < one.base + NUMBERS_MAX,
    );
    if (session === undefined || (session.base >= RANDOM_BASE_MIN && session.slot === slot)) return false;
    const { requestedMs, openedMs } = session;
    return (
      new Set([...this.#ownersOf(session.slot, requestedMs, openedMs), ...this.#ownersOf(slot, requestedMs)]).size > 1
    );
  }
}
