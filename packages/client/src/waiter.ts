import { isOutcomeUnknown, RETRYABLE_ERRORS } from "./attempts.ts";
import { Aborted, errorFromReply, rejectedLoginOf, Timeout, Unavailable } from "./call-errors.ts";
import type { CommandResult, RespConnection } from "./connection.ts";
import type { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { HEALTHY_WAIT_MS, NO_TIMEOUT_MS, RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN, SLOW_CALL_MS } from "./limits.ts";
import { RespError } from "./protocol/index.ts";
import { type Args, closedError, type Router } from "./routing/index.ts";
import { addressName } from "./slot-map.ts";
import type { WaitedNodes } from "./waited-nodes.ts";

/** `attempt` or `command` with the arguments to send, null at the command's timeout, or that the server is not sherd. */
type WaitResult = readonly Uint8Array[] | null | "unsupported";

const AWAIT_UNKNOWN = /unknown command.*SHERD\.AWAIT/i;

/** Owns the dedicated connection of one blocking command, and moves the wait to another node if that one fails. */
export class Waiter {
  readonly #router: Router;
  readonly #nodes: WaitedNodes;
  readonly #slot: number;
  readonly #deadline: Deadline;
  readonly #retryMsMax: number;
  readonly #sinceMs = performance.now();
  #connection: RespConnection | undefined;

  constructor(router: Router, nodes: WaitedNodes, slot: number, deadline: Deadline, retryMsMax: number) {
    this.#router = router;
    this.#nodes = nodes;
    this.#slot = slot;
    this.#deadline = deadline;
    this.#retryMsMax = retryMsMax;
  }

  get nodeName(): string | undefined {
    return this.#connection && addressName(this.#connection);
  }

  /**
   * Waits until the command has something to take. `isResumed` says that an attempt has found nothing.
   *
   * @throws `Unavailable` if the waits have failed for `retryMsMax` on end.
   */
  async wait(args: Args, isResumed: boolean): Promise<WaitResult> {
    let failingSinceMs: number | undefined;
    for (let delayMs = RETRY_DELAY_MS_MIN; ; delayMs = Math.min(2 * delayMs, RETRY_DELAY_MS_MAX)) {
      const connection = this.#connect();
      if (this.#nodes.lacksAwait(connection)) return "unsupported";
      const sentMs = performance.now();
      // The time waited keeps the command's timeout and its place among the blocked clients.
      const header = ["SHERD.AWAIT", String(Math.floor(sentMs - this.#sinceMs)), ...(isResumed ? ["RESUME"] : [])];
      const unwatch = this.#nodes.watch(connection, this.#slot);
      const result = await this.#send(connection, [...header, ...args]).finally(unwatch);
      if (!(result instanceof ClientError || result instanceof RespError)) return result as WaitResult;
      if (result instanceof RespError && AWAIT_UNKNOWN.test(result.message)) {
        this.#nodes.markLacksAwait(connection);
        return "unsupported";
      }
      this.#throwIfFinal(result);
      const nowMs = performance.now();
      if (failingSinceMs === undefined || hadWorked(result, nowMs - sentMs)) {
        failingSinceMs = nowMs;
        delayMs = RETRY_DELAY_MS_MIN;
      } else if (nowMs - failingSinceMs >= this.#retryMsMax) {
        throw new Unavailable(result.message, { node: this.nodeName, cause: result });
      }
      this.close();
      if (result instanceof ClientError) this.#router.routes.markFailed(connection);
      this.#router.refresh();
      this.#deadline.reason = result.message;
      await this.#deadline.race(new Promise((resolve) => setTimeout(resolve, delayMs)));
      this.#deadline.reason = undefined;
    }
  }

  /** Sends the blocking command itself. It may then take an element at any time, also while the deadline passes. */
  sendOnce(args: Args): Promise<CommandResult> {
    return this.#send(this.#connect(), args).catch((error: ClientError) => {
      throw error instanceof Aborted
        ? new Aborted("unknown", "The call was aborted.", { cause: error.cause })
        : new Timeout("unknown", "The call timed out.");
    });
  }

  close(): void {
    this.#connection?.destroy();
  }

  /** Leaves the connection to the next blocking command. Call it only if this one has had its reply. */
  release(): void {
    if (this.#connection !== undefined) this.#nodes.keepIdle(this.#connection);
    this.#connection = undefined;
  }

  #connect(): RespConnection {
    if (this.#router.closed) throw closedError();
    if (this.#connection?.usable) return this.#connection;
    const { routes } = this.#router;
    const { node } = routes.targetFor(this.#router.leaderOf(this.#slot));
    // Forwarding is enabled even on a connection to the leader, because leadership can move while the command blocks.
    this.#connection = this.#nodes.takeIdle(node) ?? routes.open(node, true, { replyTimeoutMs: NO_TIMEOUT_MS });
    return this.#connection;
  }

  #send(connection: RespConnection, args: Args): Promise<CommandResult> {
    return this.#deadline.race(new Promise((resolve) => connection.send(args, resolve)));
  }

  #throwIfFinal(failure: ClientError | RespError): void {
    if (this.#router.closed) throw closedError();
    const reply = failure instanceof ClientError ? rejectedLoginOf(failure) : failure;
    if (reply === undefined || reply.kind === "MOVED" || RETRYABLE_ERRORS.has(reply.kind) || isOutcomeUnknown(reply))
      return;
    throw errorFromReply(reply, { node: this.nodeName });
  }
}

/** Whether a node had accepted the wait, so that its failure begins a new outage. */
const hadWorked = (failure: ClientError | RespError, lastedMs: number): boolean =>
  failure instanceof ClientError ? failure.mayHaveHappened && lastedMs >= SLOW_CALL_MS : lastedMs >= HEALTHY_WAIT_MS;
