import { status } from "@grpc/grpc-js";
import { err } from "../../../core/execution/commands/index.ts";
import type { AnyCall, Calls } from "../calls.ts";
import { InFlightLimit, type LimitedCall } from "../inflight.ts";
import { BATCH_OPERATIONS_MAX, BATCHES_MAX, INFLIGHT_BYTES_MAX, LARGE_CALLS_BYTES_MAX } from "../limits.ts";
import { Batch, type BatchReply, type OperationMessage } from "./batch.ts";
import { type Failure, failureOf } from "./failure.ts";
import type { OutcomeReceiver, RunningCall } from "./outcome.ts";

export interface BatchRequest {
  readonly operations: readonly OperationMessage[];
}

const TOO_LONG = failureOf(err(`a batch has at most ${BATCH_OPERATIONS_MAX} operations`), false);
const TOO_MANY_BATCHES: Failure = {
  code: status.RESOURCE_EXHAUSTED,
  reason: "",
  details: "too many batches are in flight on this node; nothing was done, try again later",
};

/**
 * A larger Batch call has separate limits. Under the shared ones, it could block all other Batch calls, and it would
 * itself be rejected whenever another was running.
 */
const SMALL_BATCH_BYTES_MAX: number = INFLIGHT_BYTES_MAX / 4;

/**
 * Runs the calls of `Store.Batch`, and bounds their memory. A request is kept until its last operation has completed.
 */
export class Batches {
  readonly #calls: Calls;
  readonly #inflight: InFlightLimit = new InFlightLimit(BATCHES_MAX);
  readonly #largeInflight: InFlightLimit = new InFlightLimit(BATCHES_MAX, {
    running: LARGE_CALLS_BYTES_MAX,
    waiting: LARGE_CALLS_BYTES_MAX,
  });

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Runs a batch. Returns undefined if the call has already ended. */
  run(call: AnyCall, { operations }: BatchRequest, receiver: OutcomeReceiver<BatchReply>): RunningCall | undefined {
    if (operations.length > BATCH_OPERATIONS_MAX) {
      receiver.failed(TOO_LONG);
      return undefined;
    }
    const bytes = operations.reduce((sum, operation) => sum + bytesOf(operation), 0);
    const inflight = bytes > SMALL_BATCH_BYTES_MAX ? this.#largeInflight : this.#inflight;
    let batch: Batch | undefined;
    let isOver = false;
    const end = (): void => {
      isOver = true;
      clearTimeout(queueTimeout);
      inflight.leave(limited);
    };
    const limited: LimitedCall = {
      bytes,
      begin: () => {
        clearTimeout(queueTimeout);
        batch = new Batch(this.#calls, call, operations, (reply, result) => {
          end();
          receiver.done(reply, result);
        });
      },
    };
    const queueTimeout = setTimeout(() => {
      end();
      receiver.failed(TOO_MANY_BATCHES);
    }, this.#calls.timeoutOf(call));
    if (!inflight.enter(limited)) {
      clearTimeout(queueTimeout);
      receiver.failed(TOO_MANY_BATCHES);
      return undefined;
    }
    const abandon = (): boolean => {
      if (isOver) return false;
      batch?.abandon();
      end();
      return true;
    };
    return { abandon };
  }
}

function bytesOf({ kind, ...messages }: OperationMessage): number {
  const { key, value } = (kind === undefined ? {} : messages[kind]) as { key?: Uint8Array; value?: Uint8Array };
  return (key?.length ?? 0) + (value?.length ?? 0);
}
