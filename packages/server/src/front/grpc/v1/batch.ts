import { status } from "@grpc/grpc-js";
import { err } from "../../../core/execution/commands/index.ts";
import type { AnyCall, Calls } from "../calls.ts";
import { BATCH_IN_FLIGHT_MAX, BATCH_VALUES_BYTES_MAX } from "../limits.ts";
import { type Failure, failureOf } from "./failure.ts";
import { OPERATIONS, type Operation } from "./operations.ts";
import { type OutcomeReceiver, type RunningCall, resultOfFailure, runOperation } from "./outcome.ts";

type Kind = keyof typeof OPERATIONS;
/** The message `sherd.v1.Operation`. `kind` names the field that is set. */
export type OperationMessage = { readonly kind?: Kind } & { readonly [kind in Kind]?: unknown };

interface ErrorMessage {
  readonly code: number;
  readonly reason: string;
  readonly message: string;
}
type Result = { readonly [kind in Kind]?: object } & { readonly error?: ErrorMessage };

export interface BatchReply {
  readonly results: readonly Result[];
}

const NOTHING = err("the operation is empty, or of a kind that this node does not support");
const NO_TIME: Failure = {
  code: status.DEADLINE_EXCEEDED,
  reason: "",
  details: "the call's deadline passed before this operation started; nothing was done",
};
const VALUES_TOO_LARGE: Failure = {
  code: status.RESOURCE_EXHAUSTED,
  reason: "",
  details: `a batch returns at most ${BATCH_VALUES_BYTES_MAX} bytes of values; get this value in another call`,
};

/**
 * One call of `Store.Batch`. It runs its operations like separate calls, with as many in flight as one connection may
 * have.
 */
export class Batch {
  readonly #calls: Calls;
  readonly #call: AnyCall;
  readonly #operations: readonly OperationMessage[];
  readonly #done: OutcomeReceiver<BatchReply>["done"];
  readonly #results: Result[] = [];
  readonly #running = new Set<RunningCall>();
  /** The one-word result of the first failure, or `ok`. */
  #result = "ok";
  #startedCount = 0;
  #completedCount = 0;
  #valuesBytes = 0;
  #isStarting = false;

  constructor(
    calls: Calls,
    call: AnyCall,
    operations: readonly OperationMessage[],
    done: OutcomeReceiver<BatchReply>["done"],
  ) {
    this.#calls = calls;
    this.#call = call;
    this.#operations = operations;
    this.#done = done;
    this.#startMore();
  }

  /** Abandons the operations in flight because the client has cancelled. No further operation starts. */
  abandon(): void {
    for (const running of this.#running) running.abandon();
  }

  /**
   * Starts further operations. One that completes synchronously re-enters this method, so a flag prevents recursion.
   */
  #startMore(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    while (
      this.#startedCount < this.#operations.length &&
      this.#startedCount - this.#completedCount < BATCH_IN_FLIGHT_MAX
    ) {
      this.#startedCount += 1;
      this.#startOperation(this.#startedCount - 1);
    }
    this.#isStarting = false;
    if (this.#completedCount === this.#operations.length) this.#done({ results: this.#results }, this.#result);
  }

  #startOperation(at: number): void {
    const message = this.#operations[at] as OperationMessage;
    const { kind } = message;
    if (kind === undefined) return this.#recordResult(at, failureOf(NOTHING, false));
    if (this.#calls.timeoutOf(this.#call) === 0) return this.#recordResult(at, NO_TIME);
    let running: RunningCall | undefined;
    const end = (result: Failure | Result): void => {
      if (running !== undefined) this.#running.delete(running);
      this.#recordResult(at, result);
    };
    running = runOperation(this.#calls, this.#call, OPERATIONS[kind] as Operation<unknown, object>, message[kind], {
      done: (reply) => end(this.#hasRoomFor(reply) ? { [kind]: reply } : VALUES_TOO_LARGE),
      failed: end,
    });
    if (running !== undefined) this.#running.add(running);
  }

  #hasRoomFor(reply: { readonly value?: unknown }): boolean {
    const bytes = reply.value instanceof Uint8Array ? reply.value.length : 0;
    if (this.#valuesBytes + bytes > BATCH_VALUES_BYTES_MAX) return false;
    this.#valuesBytes += bytes;
    return true;
  }

  #recordResult(at: number, result: Failure | Result): void {
    if ("code" in result) {
      const { code, reason, details } = result;
      this.#results[at] = { error: { code, reason, message: details } };
      if (this.#result === "ok") this.#result = resultOfFailure(result);
    } else {
      this.#results[at] = result;
    }
    this.#completedCount += 1;
    this.#startMore();
  }
}
