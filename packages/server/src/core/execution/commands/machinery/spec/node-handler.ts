import { assert } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";

/**
 * The future reply of a local command that waits for shards, other nodes or a timer. The connection processes no
 * further commands in the meantime, so the handler must complete the reply within a bounded time.
 */
export class AsyncReply {
  reply: Reply | undefined;
  /** The client is gone, so the command does not stay in a queue behind others. */
  isClientGone = false;
  /** The client has closed its side, so the command stays in a queue only briefly. */
  isHalfClosed = false;
  /** Set if the client's user has changed. A command that leaves a queue must fail with the error that it returns. */
  recheck: (() => Reply | undefined) | undefined;
  /**
   * Implements CLIENT UNBLOCK: ends the wait with the given reply, or as if it had timed out. A pop that is already in
   * flight completes first. Undefined if the command cannot be unblocked.
   */
  readonly unblock: ((reply?: Reply) => void) | undefined;
  readonly #abandon: (() => void) | undefined;
  #onReady: ((reply: Reply) => void) | undefined;
  #observer: ((reply: Reply) => void) | undefined;

  /** `abandon` is called if the client disconnects. The handler may still call `complete` afterwards. */
  constructor(abandon?: () => void, unblock?: (reply?: Reply) => void) {
    this.#abandon = abandon;
    this.unblock = unblock;
  }

  /** Delivers the reply. This may be called inside or outside an event-loop iteration of the node. */
  complete(reply: Reply): void {
    assert(this.reply === undefined, "a deferred reply is completed only once");
    this.reply = reply;
    this.#observer?.(reply);
    this.#onReady?.(reply);
  }

  /** The connection calls this to be notified when the reply is ready. */
  await(onReady: (reply: Reply) => void): void {
    this.#onReady = onReady;
  }

  /** Passes the reply to `observer` as soon as there is one, even if the client has disconnected. */
  observe(observer: (reply: Reply) => void): void {
    if (this.reply === undefined) this.#observer = observer;
    else observer(this.reply);
  }

  /** The connection calls this when the client has disconnected. */
  abandon(): void {
    this.isClientGone = true;
    this.#onReady = undefined;
    this.#abandon?.();
  }
}

/**
 * Handles a command that the node answers itself. `args` excludes the names of the command and subcommand. The handler
 * may return an `AsyncReply` only outside a transaction. Declaring the command with `repliesAsync` ensures that.
 */
export type NodeHandler<Client> = (args: readonly Uint8Array[], client: Client) => Reply | AsyncReply;

/** Handlers by full command name, such as `ping` or `cluster|slots`. */
export type NodeHandlers<Client> = Readonly<Record<string, NodeHandler<Client>>>;
