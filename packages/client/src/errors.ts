import { shareClasses } from "./protocol/index.ts";

/**
 * The stable code of every error that the client raises, with the advice that ends the error's message. The low-level
 * classes return the server's error replies as `RespError` values instead.
 */
export const clientErrorCatalogue = {
  SHERD_CLIENT_CONNECT: "The node is unreachable. Check that it is running and that the host and port are correct.",
  SHERD_CLIENT_HANDSHAKE: "The server rejected the handshake. Check the username, password, database and RESP version.",
  SHERD_CLIENT_LOST: "The connection was lost before the reply arrived. A write may or may not have taken effect.",
  SHERD_CLIENT_TIMEOUT:
    "No reply arrived in time, so the connection was closed. A write may or may not have taken effect.",
  SHERD_CLIENT_PROTOCOL: "The server sent invalid RESP. Check that the port is a RESP port.",
  SHERD_CLIENT_BUSY: "Too many commands or bytes are pending. Wait for replies before sending more.",
  SHERD_CLIENT_CLOSED: "Connect again to make further calls.",
  SHERD_CLIENT_REDIRECTS: "The nodes disagree about which of them serves the slot. Try again later.",
  SHERD_CLIENT_NO_SLOTS: "No node returned a slot map. Check the addresses and that the cluster is running.",
  SHERD_CLIENT_UNAVAILABLE: "The call had no effect. Run `sherd status` to check that the shard's nodes are running.",
  SHERD_CLIENT_DEADLINE: "Increase `timeoutMs`, or check whether the cluster is overloaded.",
  SHERD_CLIENT_INDETERMINATE: "The write may or may not have taken effect. Read the key to find out.",
  SHERD_CLIENT_CONFLICT:
    "The transaction had no effect. Reduce concurrent writes to its keys, or increase `timeoutMs`.",
  SHERD_CLIENT_TOO_LARGE: "The call had no effect. Write or read less data per call; see docs/use/limits.md in sherd.",
  SHERD_CLIENT_SESSIONS:
    "The call had no effect, because the shard has reached its session limit. Close clients that are not needed. Sessions of clients that exited without closing expire after 30 minutes.",
  SHERD_CLIENT_DENIED: "The call had no effect. Check the username, the password and the user's rules (ACL GETUSER).",
  SHERD_CLIENT_REFUSED: "The server replied with this error.",
  SHERD_CLIENT_ABORTED: "The reason of the abort signal is in `cause`.",
  SHERD_CLIENT_UNSUPPORTED: "The server does not support this call. Upgrade all nodes of the cluster.",
  SHERD_CLIENT_PARTIAL: "See `errors` for the keys that failed and `results` for the others.",
} as const;

/** A stable error code. Match on codes or classes rather than on messages, which can change. */
export type ClientErrorCode = keyof typeof clientErrorCatalogue;

/**
 * What is known about the effect of a failed command.
 * - `not-done`: the command had no effect and never will, so it is safe to retry.
 * - `unknown`: the command may have taken effect, or still may.
 */
export type Outcome = "not-done" | "unknown";

export interface ErrorContext {
  readonly cause?: unknown;
  /** The slot range of the affected shard, such as `0-3276`. */
  readonly shard?: string | undefined;
  /** `host:port` of the node that received the last attempt. */
  readonly node?: string | undefined;
  /** Replaces the catalogue's advice when the cause calls for more specific advice. */
  readonly advice?: string | undefined;
}

/**
 * The base class of the errors with which calls fail.
 *
 * @example
 * ```ts
 * try {
 *   await client.increment("visits");
 * } catch (error) {
 *   if (!(error instanceof ClientError) || error.mayHaveHappened) throw error;
 *   // The increment had no effect, so it is safe to call it again.
 * }
 * ```
 */
export class ClientError extends Error {
  override readonly name: string = "ClientError";
  /** Identifies the kind of failure, and does not change between releases. */
  readonly code: ClientErrorCode;
  /** What is known about the effect of the failed command. See also `mayHaveHappened`. */
  readonly outcome: Outcome;
  /** The slot range of the affected shard, such as `0-3276`, if known. */
  readonly shard: string | undefined;
  /** `host:port` of the node that received the last attempt, if known. */
  readonly node: string | undefined;

  constructor(code: ClientErrorCode, outcome: Outcome, detail: string, context?: ErrorContext) {
    const sentence = /[.!?]$/.test(detail) ? detail : `${detail}.`;
    super(`${code}: ${sentence} ${context?.advice ?? clientErrorCatalogue[code]}`, context);
    this.code = code;
    this.outcome = outcome;
    this.shard = context?.shard;
    this.node = context?.node;
  }

  /** True if the failed write may have taken effect, or still may. */
  get mayHaveHappened(): boolean {
    return this.outcome === "unknown";
  }

  /** Returns this error with another outcome. One connection failure affects sent and unsent commands differently. */
  withOutcome(outcome: Outcome): ClientError {
    if (outcome === this.outcome) return this;
    const copy = new ClientError(this.code, outcome, "", { cause: this.cause, shard: this.shard, node: this.node });
    copy.message = this.message;
    return copy;
  }
}

/** Returns an error's message without its code and the catalogue's advice, for quoting in another error. */
export function detailOf({ code, message }: ClientError): string {
  return message.replace(`${code}: `, "").replace(` ${clientErrorCatalogue[code]}`, "").replace(/\.$/, "");
}

/** The `cause` of SHERD_CLIENT_CONNECT if a server replies, but has not shown that it is the expected one. */
export class UnconfirmedServer extends Error {}

shareClasses({ ClientError, UnconfirmedServer });
