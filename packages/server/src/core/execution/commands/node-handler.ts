import { assert } from "../../base/index.ts";
import type { Reply } from "./types.ts";

/**
 * A deferred reply, for a command that waits for shards, other nodes or a timer. The connection processes no further
 * commands in the meantime, so the handler that creates a `AsyncReply` must complete it within a bounded time.
 */
export class AsyncReply {
  reply: Reply | undefined;
  /**
   * Implements CLIENT UNBLOCK: ends the wait with the given reply, or as if it had timed out. A pop that is already in
   * flight completes first. Undefined if the command cannot be unblocked.
   */
  readonly unblock: ((reply?: Reply) => void) | undefined;
  readonly #abandon: (() => void) | undefined;
  #ready: ((reply: Reply) => void) | undefined;

  /** `abandon` is called if the client disconnects. The handler may still call `complete` afterwards. */
  constructor(abandon?: () => void, unblock?: (reply?: Reply) => void) {
    this.#abandon = abandon;
    this.unblock = unblock;
  }

  /** Delivers the reply. This may be called inside or outside an event-loop iteration of the node. */
  complete(reply: Reply): void {
    assert(this.reply === undefined, "a deferred reply is completed only once");
    this.reply = reply;
    this.#ready?.(reply);
  }

  /** The connection calls this to be notified when the reply is ready. */
  await(ready: (reply: Reply) => void): void {
    this.#ready = ready;
  }

  /** The connection calls this when the client has disconnected. */
  abandon(): void {
    this.#ready = undefined;
    this.#abandon?.();
  }
}

/**
 * Handles a command that the node answers itself. `args` excludes the names of the command and subcommand. The handler
 * may return a `AsyncReply` only if the command is declared with `waits`.
 */
export type NodeHandler<Client> = (args: readonly Uint8Array[], client: Client) => Reply | AsyncReply;

/** Handlers by full command name, such as `ping` or `cluster|slots`. */
export type NodeHandlers<Client> = Readonly<Record<string, NodeHandler<Client>>>;
