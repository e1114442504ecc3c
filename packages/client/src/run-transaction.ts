import { Conflict, errorFromReply, Refused, Unavailable } from "./call-errors.ts";
import type { Codec } from "./codec.ts";
import { Deadline } from "./deadline.ts";
import { CONFLICT_BACKOFF_MS_MAX } from "./limits.ts";
import { keySlot, RespError, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";
import { type Args, closedError } from "./routing/index.ts";
import { Transaction } from "./transaction.ts";

const UNWATCH: Args = ["UNWATCH"];
const ONE_SLOT =
  "This server needs the keys of a transaction in one slot. Give them the same {hash tag}, as in {user:7}:name and {user:7}:mail.";

/** The call's options, with `timeoutMs` set to the remaining time. */
type RemainingOptions = CallOptions & { readonly timeoutMs: number };

type AttemptStatus = "done" | "conflict" | { readonly interrupted: string };

/** Runs `body` and commits its writes. Retries after a conflict or a transient failure, until the call times out. */
export async function runTransaction<V, T>(
  requests: Requests,
  codec: Codec<V>,
  body: (transaction: Transaction<V>) => T | Promise<T>,
  options: CallOptions = {},
): Promise<T> {
  const untilMs = performance.now() + (options.timeoutMs ?? requests.timeoutMs);
  const leftMs = (): number => untilMs - performance.now();
  const remaining = (): RemainingOptions => ({ signal: options.signal, timeoutMs: leftMs() });
  let unlock: (() => void) | undefined;
  try {
    for (let attempts = 1; ; attempts += 1) {
      const transaction = new Transaction(requests.router, codec);
      const { result, status } = await attempt(requests, transaction, body, remaining);
      if (status === "done") return result as T;
      if (requests.router.closed) throw closedError();
      // The conflict may have been with another transaction of this client, so further attempts hold the slot's lock.
      const heldLock = unlock !== undefined;
      unlock ??= await requests.transactionLock.acquire(keySlot(transaction.key as Uint8Array), leftMs());
      const backoffMs = heldLock ? Math.random() * Math.min(CONFLICT_BACKOFF_MS_MAX, 2 ** attempts) : 0;
      if (leftMs() <= backoffMs) {
        if (status !== "conflict") throw new Unavailable(status.interrupted);
        throw new Conflict(`The transaction conflicted with other writes in ${attempts} attempts.`);
      }
      if (heldLock) await new Promise((resolve) => setTimeout(resolve, backoffMs));
    }
  } finally {
    unlock?.();
  }
}

async function attempt<V, T>(
  requests: Requests,
  transaction: Transaction<V>,
  body: (transaction: Transaction<V>) => T | Promise<T>,
  remaining: () => RemainingOptions,
): Promise<{ readonly result?: T; readonly status: AttemptStatus }> {
  let isCommitStarted = false;
  let isConnectionClean = false;
  // Nothing is written until the body returns, so a timeout in the body has the outcome `not-done`.
  const { timeoutMs, signal } = remaining();
  const deadline = new Deadline(timeoutMs, signal, "not-done");
  try {
    const result = await deadline.race(Promise.resolve(transaction).then(body));
    if (transaction.interruption !== undefined) return { status: { interrupted: transaction.interruption } };
    isCommitStarted = true;
    const status = await commit(requests, transaction, remaining());
    isConnectionClean = true;
    return { result, status };
  } catch (error) {
    // A read that the body did not await can fail during the commit. That says nothing about the commit's outcome.
    if (!isCommitStarted && transaction.interruption !== undefined)
      return { status: { interrupted: transaction.interruption } };
    if (error instanceof Unavailable && transaction.connection !== undefined)
      return { status: { interrupted: error.message } };
    if (error instanceof Refused && error.reply.startsWith("CROSSSLOT"))
      throw new RangeError(ONE_SLOT, { cause: error });
    throw error;
  } finally {
    deadline.end();
    transaction.end(isConnectionClean);
  }
}

async function commit<V>(
  requests: Requests,
  transaction: Transaction<V>,
  options: CallOptions,
): Promise<AttemptStatus> {
  const { writes, reads, spansSlots } = transaction;
  // The key of the first write routes the transaction, because the server looks for the session in that key's shard.
  const key = writes[0]?.[1] ?? transaction.key;
  if (key === undefined) return "done";
  const connection = await transaction.connection;
  if (writes.length === 0 && reads < 2) {
    // A single read is atomic by itself and needs no validation.
    connection?.send(UNWATCH, () => {});
    return "done";
  }
  // The fallback is a no-op (see `Watched`). It has a different number of commands than the transaction, so the length
  // of the EXEC reply shows which of the two was applied.
  const fallback = Array.from({ length: writes.length === 1 ? 2 : 1 }, (): Args => ["SETRANGE", key, "0", ""]);
  const request = {
    key,
    args: [],
    writes: writes.length > 0,
    spansSlots,
    transaction: writes.length > 0 ? writes : [["EXISTS", key]],
    watched: connection && { connection, fallback },
  };
  return requests.run(request, (reply) => statusOf(reply, request.transaction.length), options);
}

function statusOf(reply: RespValue, commands: number): AttemptStatus {
  if (reply === null) return "conflict";
  const replies = reply as readonly RespValue[];
  if (replies.length !== commands) return { interrupted: "The connection to the shard's leader was lost." };
  const failed = replies.find((one) => one instanceof RespError);
  if (!(failed instanceof RespError)) return "done";
  if (replies.every((one) => one instanceof RespError)) throw errorFromReply(failed);
  const message = `${failed.message}; the transaction's other commands took effect`;
  throw new Refused(message, undefined, "SHERD_CLIENT_REFUSED", "unknown");
}
