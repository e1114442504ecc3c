/** The errors with which the calls of `Client` fail. There is one class for each case that a program may handle. */

import { ClientError, type ClientErrorCode, type ErrorContext, type Outcome } from "./errors.ts";
import { RespError, shareClasses } from "./protocol/index.ts";

/** The shard had no leader, or no node was reachable, until the call timed out. The call had no effect. */
export class Unavailable extends ClientError {
  override readonly name = "Unavailable";
  constructor(detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_UNAVAILABLE", "not-done", detail, context);
  }
}

/** No reply arrived before the call timed out. `mayHaveHappened` says whether a write may have taken effect. */
export class Timeout extends ClientError {
  override readonly name = "Timeout";
  constructor(outcome: Outcome, detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_DEADLINE", outcome, detail, context);
  }
}

/** The outcome of a write is unknown, and the client could not retry it safely. For example, its session expired. */
export class Indeterminate extends ClientError {
  override readonly name = "Indeterminate";
  constructor(detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_INDETERMINATE", "unknown", detail, context);
  }
}

/** Every attempt of a transaction conflicted with another write, until the timeout. The transaction had no effect. */
export class Conflict extends ClientError {
  override readonly name = "Conflict";
  constructor(detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_CONFLICT", "not-done", detail, context);
  }
}

/**
 * A client-side limit is reached: 65,536 pending calls, 256 blocking commands, or 65,536 unread messages of a
 * subscription. The call had no effect.
 */
export class Busy extends ClientError {
  override readonly name = "Busy";
  constructor(detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_BUSY", "not-done", detail, context);
  }
}

/** The shard has reached its session limit and cannot open a session for this client. The call had no effect. */
export class SessionLimit extends ClientError {
  override readonly name = "SessionLimit";
  constructor(detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_SESSIONS", "not-done", detail, context);
  }
}

/**
 * The call's `AbortSignal` was aborted. `cause` is the signal's reason. A write that was sent may still take effect.
 */
export class Aborted extends ClientError {
  override readonly name = "AbortError";
  constructor(outcome: Outcome, detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_ABORTED", outcome, detail, context);
  }
}

/** The server lacks a feature that the call needs, because it is older than this client or is not sherd. */
export class Unsupported extends ClientError {
  override readonly name = "Unsupported";
  constructor(detail: string, context?: ErrorContext) {
    super("SHERD_CLIENT_UNSUPPORTED", "not-done", detail, context);
  }
}

/**
 * The server replied with an error. The call had no effect, with three exceptions:
 * - The other commands of a transaction still take effect. `mayHaveHappened` is then true.
 * - The error answers the retry of a write whose first attempt may have taken effect. `mayHaveHappened` is then true.
 * - A script or function can fail after it has written. `mayHaveHappened` does not show this.
 */
export class Refused extends ClientError {
  override readonly name: string = "Refused";
  /** The server's error reply, such as `WRONGTYPE Operation against a key ...`. */
  readonly reply: string;
  constructor(
    reply: string,
    context?: ErrorContext,
    code: ClientErrorCode = "SHERD_CLIENT_REFUSED",
    outcome: Outcome = "not-done",
  ) {
    super(code, outcome, reply, context);
    this.reply = reply;
  }
}

/** A key, value, command or reply exceeds a limit of the server. The call had no effect. */
export class TooLarge extends Refused {
  override readonly name = "TooLarge";
  constructor(reply: string, context?: ErrorContext) {
    const advice = reply.startsWith("ERR key is ") ? "The call had no effect. Use a shorter key." : undefined;
    super(reply, { ...context, advice }, "SHERD_CLIENT_TOO_LARGE");
  }
}

/** Authentication failed, or the user's ACL rules do not permit the call. The call had no effect. */
export class Denied extends Refused {
  override readonly name = "Denied";
  constructor(reply: string, context?: ErrorContext) {
    super(reply, context, "SHERD_CLIENT_DENIED");
  }
}

/**
 * `getMany`, `putMany` or `deleteMany` failed for at least one key, or `bloom.addMany` for at least one item.
 *
 * @example
 * ```ts
 * try {
 *   await client.deleteMany(keys);
 * } catch (error) {
 *   if (!(error instanceof PartialFailure)) throw error;
 *   for (const [index, cause] of error.errors) console.error(keys[index], cause.code);
 * }
 * ```
 */
export class PartialFailure extends ClientError {
  override readonly name = "PartialFailure";
  /** The error of each failed key, by the key's index in the call. */
  readonly errors: ReadonlyMap<number, ClientError>;
  /** The result for each key, by index. The entries of failed keys are undefined. */
  readonly results: readonly unknown[];

  constructor(errors: ReadonlyMap<number, ClientError>, results: readonly unknown[], what: "keys" | "items" = "keys") {
    const [first] = errors.values();
    const outcome = [...errors.values()].some((error) => error.mayHaveHappened) ? "unknown" : "not-done";
    const detail = `${errors.size} of ${results.length} ${what} failed. The first error was: ${first?.message}`;
    super("SHERD_CLIENT_PARTIAL", outcome, detail, { cause: first });
    this.errors = errors;
    this.results = results;
  }
}

const DENIALS: ReadonlySet<string> = new Set(["NOAUTH", "NOPERM", "WRONGPASS"]);
/**
 * Matches the server's replies for exceeded limits. As in Redis they all start with `ERR`, so only the text identifies
 * them.
 */
const LIMITS =
  /too large|TOO_LARGE|TOO_COSTLY|exceeds maximum allowed|bytes long; at most|longer than the|^ERR at most/;

/** Converts an error reply to the exception that the caller receives. */
export function errorFromReply(reply: RespError, context?: ErrorContext): Refused {
  if (DENIALS.has(reply.kind)) return new Denied(reply.message, context);
  return LIMITS.test(reply.message) ? new TooLarge(reply.message, context) : new Refused(reply.message, context);
}

/** Returns the error for a reply that rejects the credentials or the user's command. */
export const denialOf = (reply: RespError): Denied | undefined =>
  DENIALS.has(reply.kind) ? new Denied(reply.message) : undefined;

/** Returns the server's error reply if a connection has failed because the server rejected its password. */
export function rejectedLoginOf({ cause }: ClientError): RespError | undefined {
  return cause instanceof RespError && DENIALS.has(cause.kind) ? cause : undefined;
}

shareClasses({
  Unavailable,
  Timeout,
  Indeterminate,
  Conflict,
  Busy,
  SessionLimit,
  Aborted,
  Unsupported,
  Refused,
  TooLarge,
  Denied,
  PartialFailure,
});
