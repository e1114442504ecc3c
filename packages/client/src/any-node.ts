import { Attempts, isOutcomeUnknown, RETRYABLE_ERRORS } from "./attempts.ts";
import { Aborted, Indeterminate, rejectedLoginOf, Unsupported } from "./call-errors.ts";
import type { CommandResult, RespConnection } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN } from "./limits.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";
import { type Args, closedError, FORWARD } from "./routing/index.ts";
import { addressName } from "./slot-map.ts";

export interface KeylessRequest {
  readonly args: Args;
  /** True if the command is read-only, so that it is safe to retry when its reply is lost. */
  readonly retrySafe: boolean;
  /** True if the command covers all shards. The node must then forward it to the shards that it does not lead. */
  readonly wholeCluster: boolean;
}

/** Sends a command that belongs to no single shard to any reachable node, and retries with exponential backoff. */
export async function sendToAnyNode(
  requests: Requests,
  request: KeylessRequest,
  options: CallOptions,
): Promise<RespValue> {
  const { signal, timeoutMs = requests.timeoutMs } = options;
  if (signal?.aborted) throw new Aborted("not-done", "The call was aborted.", { cause: signal.reason });
  const deadline = new Deadline(timeoutMs, signal, request.retrySafe ? "not-done" : "unknown");
  const attempts = new Attempts(!request.retrySafe);
  try {
    for (let delayMs = RETRY_DELAY_MS_MIN; ; delayMs = Math.min(2 * delayMs, RETRY_DELAY_MS_MAX)) {
      const connection = requests.router.routes.viaOtherNode(undefined);
      if (connection === undefined) throw closedError();
      attempts.onSent();
      // This attempt of a write may take effect, so a timeout must no longer be reported as `Unavailable`.
      if (attempts.inDoubt) deadline.reason = undefined;
      const result = await deadline.race(sendOnce(connection, request));
      attempts.onResult(result);
      if (!(result instanceof ClientError || result instanceof RespError)) return result;
      const context = { node: addressName(connection) };
      if (attempts.inDoubt) throw new Indeterminate(result.message, { ...context, cause: result });
      const reply = result instanceof ClientError ? rejectedLoginOf(result) : result;
      if (reply !== undefined && !RETRYABLE_ERRORS.has(reply.kind) && !isOutcomeUnknown(reply))
        throw attempts.finalError(reply, context);
      deadline.reason = result.message;
      await deadline.race(new Promise((resolve) => setTimeout(resolve, delayMs)));
    }
  } finally {
    deadline.end();
  }
}

async function sendOnce(connection: RespConnection, { args, wholeCluster }: KeylessRequest): Promise<CommandResult> {
  const send = (command: Args): Promise<CommandResult> => new Promise((resolve) => connection.send(command, resolve));
  if (!wholeCluster) return send(args);
  const forwards = await send(FORWARD);
  if (forwards instanceof RespError && !RETRYABLE_ERRORS.has(forwards.kind)) {
    throw new Unsupported(`${addressName(connection)} cannot forward commands to other shards: ${forwards.message}`);
  }
  return forwards instanceof ClientError || forwards instanceof RespError ? forwards : send(args);
}
