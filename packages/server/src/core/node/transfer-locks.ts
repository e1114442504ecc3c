import type { TransferHolder } from "../replication/replica/index.ts";

type Direction = "send" | "receive";

/** Limits a node to one outgoing and one incoming snapshot transfer at a time. */
export class TransferLocks {
  /** The replica whose transfer was interrupted most recently. */
  #interrupted: TransferHolder | undefined;
  readonly #holders: Record<Direction, TransferHolder | undefined> = { send: undefined, receive: undefined };

  /** Takes the lock. Returns false if another replica holds it. */
  claim(direction: Direction, replica: TransferHolder): boolean {
    const holder = this.#holders[direction];
    if (holder !== undefined && holder !== replica) return false;
    this.#holders[direction] = replica;
    return true;
  }

  /**
   * Records that a replica keeps its engine snapshot open in order to resume an interrupted transfer, and closes the
   * one that another replica has kept. An open engine snapshot keeps overwritten rows on disk, so one is the limit.
   */
  holdsSnapshot(replica: TransferHolder): void {
    if (this.#interrupted !== replica) this.#interrupted?.closeKeptSnapshot();
    this.#interrupted = replica;
  }

  release(direction: Direction, replica: TransferHolder): void {
    if (this.#holders[direction] === replica) this.#holders[direction] = undefined;
  }
}
