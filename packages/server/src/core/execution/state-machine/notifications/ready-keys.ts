import type { Slot } from "../../../base/index.ts";
import type { CommandSpec } from "../../commands/index.ts";

/**
 * Finds the keys that may unblock a client, which Redis calls ready keys. A leader has a tracker for as long as clients
 * are blocked in commands such as BLPOP.
 */
export interface ReadyKeyTracker {
  /** A command has written or deleted a key. `slot` names the physical database. */
  written(slot: Slot, key: Uint8Array): void;
  /** Any key may have changed: databases have been cleared or swapped, or slots have moved. */
  allWritten(): void;
  /** A client is blocked on a key that has been written since the last `serveBlocked`. */
  readonly hasReadyKeys: boolean;
  /**
   * Serves the clients that are blocked on the written keys. It is called between the command that wrote the keys and
   * the next one, and may run reads. `spec` and `args` are those of that command. A log operation has no `spec`.
   */
  serveBlocked(spec: CommandSpec | undefined, args: readonly Uint8Array[]): void;
}
