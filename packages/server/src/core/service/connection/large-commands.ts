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
import type { InFlightRequest } from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

const INPUT_MEMORY_FULL = err(INPUT_MEMORY_FULL_TEXT);

/**
 * Runs the large commands of one connection alone, and keeps their memory reserved until they have completed. Other
 * requests overtake a large one on its way through the log, so only waiting keeps the connection's order.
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

  /** No further command may start. */
  get isRunning(): boolean {
    return this.#running !== undefined && !this.#client.replies.isEmpty;
  }

  /**
   * Takes the memory of a command over from the parser, if the parser reports it as large. Returns an error if the
   * command may not be that large. A transaction reserves the memory of the commands that it queues itself.
   */
  checkAndReserve(
    spec: CommandSpec | undefined,
    args: readonly Uint8Array[],
    isQueued: boolean,
  ): ErrorReply | undefined {
    this.#client.parser.releaseCommand();
    const refusal = spec && largeCommandRefusalOf(spec, args);
    return refusal ?? (isQueued || this.#reserve(args) ? undefined : INPUT_MEMORY_FULL);
  }

  #reserve(args: readonly Uint8Array[]): boolean {
    const bytes = encodedBytesOf(args) + args.length * ARGUMENT_OVERHEAD_BYTES;
    if (!this.#shared.input.reserve(bytes)) return false;
    this.#reservedBytes = bytes;
    return true;
  }

  /** Calls `sender.start`, unless the request is large and has to wait for earlier ones. */
  start(request: InFlightRequest, sender: { start(request: InFlightRequest): boolean }): boolean {
    if (this.#reservedBytes === 0) {
      if (!isLargeRequest(request.args, this.#shared.node.largeRequests)) return sender.start(request);
      // This is an EXEC, whose transaction has just released about as much. It is too late to refuse it.
      this.#reserve(request.args);
    }
    if (!this.#client.replies.isEmpty || !sender.start(request)) return false;
    this.#running = request;
    return true;
  }

  /** A handler has sent the parts of a command to several shards. */
  onHandlerStarted(asyncReply: { readonly reply: Reply | undefined }): void {
    if (this.#reservedBytes > 0) this.#running = asyncReply;
  }

  /** The connection goes on to its next command. */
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
