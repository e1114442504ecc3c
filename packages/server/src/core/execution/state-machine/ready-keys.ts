import type { Slot } from "../../base/index.ts";

/** Observes the keys that commands write at a leader, for as long as clients are blocked on keys. */
export interface ReadyKeyTracker {
  /** A command has written or deleted a key. The database in `slot` is numbered as in the store. */
  written(slot: Slot, key: Uint8Array): void;
  /** Whole databases have been flushed or swapped. */
  allWritten(): void;
  /** A client is blocked on a key that has been written since the last `serveBlocked`. */
  readonly hasReadyKeys: boolean;
  /**
   * Serves the clients that are blocked on the written keys. It is called between the command that wrote the keys and
   * the next one, and may run reads. `isBlockingCommand` says whether that command was itself a blocking one.
   */
  serveBlocked(isBlockingCommand: boolean): void;
}
