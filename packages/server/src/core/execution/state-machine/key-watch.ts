import type { Slot } from "../../base/index.ts";

/** Observes the keys that commands write at a leader, for as long as clients are blocked on keys. */
export interface KeyWatch {
  /** A command has written or deleted a key. The slot has the store's number of the database. */
  written(slot: Slot, key: Uint8Array): void;
  /** Whole databases have been flushed or swapped. */
  allWritten(): void;
  /** A client is blocked on a key that has been written since the last `look`. */
  readonly isHit: boolean;
  /**
   * Called between the command that wrote the keys and the next one. It may run reads. `isTake` says that the command
   * was a blocking one.
   */
  look(isTake: boolean): void;
}
