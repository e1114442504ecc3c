import {
  ARGUMENT_OVERHEAD_BYTES,
  encodedBytesOf,
  INPUT_MEMORY_FULL_TEXT,
  isLargeRequest,
  REQUEST_MS_MAX,
} from "../../base/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  err,
  largeCommandRefusalOf,
  type Reply,
} from "../../execution/commands/index.ts";
import type { RequestSender } from "./request-sender.ts";
import type { InFlightRequest } from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

const INPUT_MEMORY_FULL = err(INPUT_MEMORY_FULL_TEXT);

/**
 * Makes each large command of one connection run alone, and keeps its memory reserved until it has completed.
 *
 * A large command may be replicated in several Raft entries, so smaller requests could overtake it. To keep the
 * connection's order, it waits for all earlier commands, and all later commands wait for it.
 */
export class LargeCommands {
  readonly #client: Pick<Client, "parser" | "replies">;
  readonly #shared: Pick<SharedState, "node" | "input">;
  #reservedBytes = 0;
  /** The large command that was started last. It is cleared when the connection starts its next command. */
  #running: { readonly reply: Reply | undefined } | undefined;

  constructor(client: Pick<Client, "parser" | "replies">, shared: Pick<SharedState, "node" | "input">) {
    this.#client = client;
    this.#shared = shared;
  }

  /** Whether a large command is in flight, so that no further command may start. */
  get isRunning(): boolean {
    return this.#running !== undefined && !this.#client.replies.isEmpty;
  }

  /**
   * Call this for a command that the parser reports as large. Moves the command's memory reservation from the parser to
   * this object, and returns an error if the command is too large. If the command is about to be queued in a
   * transaction (`isQueued`), the transaction reserves the memory instead.
   */
  checkAndReserve(
    spec: CommandSpec | undefined,
    args: readonly Uint8Array[],
    isQueued: boolean,
  ): ErrorReply | undefined {
    this.#client.parser.releaseCommand();
    const error = spec && largeCommandRefusalOf(spec, args);
    return error ?? (isQueued || this.#reserve(args) ? undefined : INPUT_MEMORY_FULL);
  }

  #reserve(args: readonly Uint8Array[]): boolean {
    const bytes = encodedBytesOf(args) + args.length * ARGUMENT_OVERHEAD_BYTES;
    if (!this.#shared.input.reserve(bytes)) return false;
    this.#reservedBytes = bytes;
    return true;
  }

  /** Calls `sender.send`, unless the request is large and has to wait for earlier ones. */
  start(request: InFlightRequest, sender: Pick<RequestSender, "send">): boolean | ErrorReply {
    if (this.#reservedBytes === 0) {
      if (!isLargeRequest(request.args, this.#shared.node.largeRequests)) return sender.send(request);
      // A large request without a reservation is an EXEC. Its transaction has just released about as much memory. It is
      // too late to reject the EXEC, so it runs even if this reservation fails.
      this.#reserve(request.args);
    }
    const result = this.#client.replies.isEmpty && sender.send(request);
    if (result === true) this.#running = request;
    return result;
  }

  /** The current command runs in a handler, which sends its parts to several shards and replies asynchronously. */
  onHandlerStarted(asyncReply: { readonly reply: Reply | undefined }): void {
    if (this.#reservedBytes > 0) this.#running = asyncReply;
  }

  /** Releases the memory of the previous command. The connection calls this before it parses the next one. */
  release(): void {
    this.#running = undefined;
    if (this.#reservedBytes === 0) return;
    this.#shared.input.release(this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  /** The client has disconnected. A command in flight still executes, so its memory stays reserved. */
  close(): void {
    const running = this.#running;
    if (running !== undefined && running.reply === undefined) {
      const { node, input } = this.#shared;
      const untilMs = node.nowMs + REQUEST_MS_MAX + node.largeRequests.extraMs;
      input.releaseWhen(this.#reservedBytes, () => running.reply !== undefined || node.nowMs >= untilMs);
      this.#reservedBytes = 0;
    }
    this.release();
  }
}
