import type { TransferHolder } from "../replica/index.ts";

type Direction = "send" | "receive";

/** One snapshot is sent, and one received, at a time: which replica's turn it is. */
export class TransferLocks {
  /** Whose transfer broke off last. */
  #interrupted: TransferHolder | undefined;
  readonly #holders: Record<Direction, TransferHolder | undefined> = { send: undefined, receive: undefined };

  /** False: another replica has it. */
  claim(direction: Direction, replica: TransferHolder): boolean {
    const holder = this.#holders[direction];
    if (holder !== undefined && holder !== replica) return false;
    this.#holders[direction] = replica;
    return true;
  }

  /** One snapshot of the engine waits for another try: it keeps rows on disk that were replaced since. */
  holdsSnapshot(replica: TransferHolder): void {
    if (this.#interrupted !== replica) this.#interrupted?.letGo();
    this.#interrupted = replica;
  }

  release(direction: Direction, replica: TransferHolder): void {
    if (this.#holders[direction] === replica) this.#holders[direction] = undefined;
  }
}
