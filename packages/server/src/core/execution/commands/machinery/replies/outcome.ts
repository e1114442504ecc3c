/**
 * Decides whether an error may tell a client that its request had no effect. Code that turns away one attempt makes its
 * error with `noEffectError`. Code that sends a request several times, or to several shards, counts the attempts in an
 * `Outcome`, and replies with its `finalReply`.
 */
import { assert } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { NEEDS_COORDINATOR } from "./coordination.ts";
import { type ErrorReply, errorReply, INDETERMINATE } from "./errors.ts";

const RETRYABLE_KINDS = ["CLUSTERDOWN", "TRYAGAIN", "LOADING"] as const;
const RETRYABLE: ReadonlySet<string> = new Set(RETRYABLE_KINDS);

/** The errors of an attempt that may have taken effect. After SESSIONACKED, only the write's reply may be missing. */
const UNKNOWN_OUTCOME: ReadonlySet<string> = new Set([INDETERMINATE.kind, "SESSIONACKED"]);

/** The errors with which a shard says that a session has not accepted a sequence number. */
const REJECTED_BY_SESSION: ReadonlySet<string> = new Set(["SESSIONUNKNOWN", "SESSIONGAP", "SESSIONFULL"]);

/** The further errors that can leave a client's sequence number unused, so that another attempt can take effect. */
const NOT_STORED_FOR_CLIENTS: ReadonlySet<string> = new Set([...RETRYABLE, "MISCONF", "OOM", NEEDS_COORDINATOR.kind]);

const unloggedErrors = new WeakSet<ErrorReply>();

/**
 * Creates the error for an attempt that is turned away before it enters a log. It says nothing about other attempts of
 * the same request. Never use it for a write that has been proposed and may still be applied: that is INDETERMINATE.
 */
export function noEffectError(kind: (typeof RETRYABLE_KINDS)[number] | "ERR", text: string): ErrorReply {
  const error = errorReply(kind, text);
  unloggedErrors.add(error);
  return error;
}

/** Whether `noEffectError` has made this very object. An error that comes from a log or from a peer is a copy. */
export const isUnloggedError = (reply: Reply): boolean => reply.type === "error" && unloggedErrors.has(reply);

/** Whether the attempt had no effect and a later one may succeed. Client libraries retry these errors by themselves. */
export const isRetryableError = ({ kind }: { readonly kind: string }): boolean => RETRYABLE.has(kind);

/** No shard owns the slot, because the cluster map is changing or this node has just started. */
export const SLOT_NOT_SERVED: Reply = noEffectError("CLUSTERDOWN", "Hash slot not served");

declare const isFinal: unique symbol;

/** A reply that is true for all attempts of its request. Only `Outcome.finalReply` returns one. */
export type FinalReply = Reply & { readonly [isFinal]: true };

/**
 * How the attempts of a request relate to each other:
 * - `read`: no attempt has an effect.
 * - `write`: an error of one attempt says nothing about the others.
 * - `nodeSession`, `clientSession`: the shard runs only one attempt, and answers the others with the stored reply.
 */
export type OutcomeKind = "read" | "write" | "nodeSession" | "clientSession";

/**
 * Records whether a request may have taken effect. An attempt counts from when it is sent until a reply proves that it
 * had no effect, so a timeout or a lost connection needs no call. On a hot path, the record of a request extends this
 * class, which then costs no allocation.
 */
export class Outcome {
  readonly #kind: OutcomeKind;
  /** The number of attempts that have taken effect, or may have, or still may. */
  #attemptsInDoubt = 0;

  constructor(kind: OutcomeKind) {
    this.#kind = kind;
  }

  get mayHaveTakenEffect(): boolean {
    return this.#attemptsInDoubt > 0 && this.#kind !== "read";
  }

  /** Call this before each attempt, and when a lower layer reports that it has sent the request again. */
  onSent(): void {
    this.#attemptsInDoubt += 1;
  }

  /** Call this at most once per attempt. `reply` is undefined if the attempt was returned without having run. */
  onReply(reply: Reply | undefined): void {
    if (reply !== undefined && (reply.type !== "error" || UNKNOWN_OUTCOME.has(reply.kind))) return;
    assert(this.#attemptsInDoubt > 0, "an attempt is sent before it is answered");
    this.#attemptsInDoubt -= 1;
  }

  /** Call this only with proof that no attempt so far has run or can run, and ignore their replies afterwards. */
  onNoneRan(): void {
    this.#attemptsInDoubt = 0;
  }

  /** Returns `reply`, unless it is an error that would deny an effect that is possible. Then it returns `unknown`. */
  finalReply(reply: Reply, unknown: ErrorReply = INDETERMINATE): FinalReply {
    const isMisleading = reply.type === "error" && this.mayHaveTakenEffect && !this.#coversAllAttempts(reply);
    return (isMisleading ? unknown : reply) as FinalReply;
  }

  #coversAllAttempts(error: ErrorReply): boolean {
    if (error.kind === INDETERMINATE.kind) return true;
    if (this.#kind === "write" || isUnloggedError(error) || REJECTED_BY_SESSION.has(error.kind)) return false;
    // A leader sends no unlogged error for a write in a node's session (see `ForwardedRequest.complete`). That session
    // is unknown to the client, which therefore could not interpret SESSIONACKED.
    if (this.#kind === "nodeSession") return error.kind !== "SESSIONACKED";
    return !NOT_STORED_FOR_CLIENTS.has(error.kind);
  }
}
