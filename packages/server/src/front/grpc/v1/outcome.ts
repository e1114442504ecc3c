import { status } from "@grpc/grpc-js";
import { type ErrorReply, err, type Reply } from "../../../core/execution/commands/index.ts";
import { type AnyCall, type Calls, type ReplyReceiver, resultOf } from "../calls.ts";
import { type Failure, failureOf } from "./failure.ts";
import type { Operation } from "./operations.ts";

/** Receives the outcome of an operation. Exactly one method is called, or none after `abandon`. */
export interface OutcomeReceiver<Out> {
  /** `result` is the one-word result for logs and metrics. */
  done(message: Out, result: string): void;
  failed(failure: Failure): void;
}

/** The work in flight for a call. */
export interface RunningCall {
  /** Called when the client cancels. Returns false if the call had already ended. */
  abandon(): boolean;
}

/**
 * A session returns the reply that it stored for a sequence number, even if the number is reused for another command.
 */
const REPLY_OF_ANOTHER_COMMAND = failureOf(
  err("the session returned the reply of another command; use a new number for each write"),
  true,
);

/** Runs an operation. Returns undefined if it has already ended. */
export function runOperation<In, Out>(
  calls: Calls,
  call: AnyCall,
  { commandOf, messageOf }: Operation<In, Out>,
  message: In,
  receiver: OutcomeReceiver<Out>,
): RunningCall | undefined {
  const command = commandOf(message);
  if (!("type" in command)) return calls.run(call, command, receiverFor(messageOf, receiver));
  receiver.failed(failureOf(command, false));
  return undefined;
}

export function receiverFor<Out>(
  messageOf: (reply: Exclude<Reply, ErrorReply>) => Out | undefined,
  receiver: OutcomeReceiver<Out>,
): ReplyReceiver {
  return {
    reply: (reply, isValid) => {
      if (reply.type === "error") return receiver.failed(failureOf(reply, isValid));
      const message = messageOf(reply);
      if (message === undefined) receiver.failed(REPLY_OF_ANOTHER_COMMAND);
      else receiver.done(message, resultOf(reply));
    },
    refuse: (refusal) => receiver.failed({ ...refusal, reason: "" }),
  };
}

/** Returns the one-word result of a failed call. */
export const resultOfFailure = ({ reason, code }: Failure): string =>
  reason === "" ? (status[code] as string) : reason;
