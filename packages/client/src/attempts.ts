import { Denied, errorFromReply, Indeterminate, Refused, TooLarge } from "./call-errors.ts";
import type { CommandResult } from "./connection.ts";
import { ClientError, type ErrorContext, type Outcome } from "./errors.ts";
import { RespError } from "./protocol/index.ts";

/** Error replies with which the server guarantees that the attempt had no effect, and that a later one may succeed. */
export const RETRYABLE_ERRORS: ReadonlySet<string> = new Set(["TRYAGAIN", "CLUSTERDOWN", "LOADING"]);

/** Whether the attempt that has failed in this way may have taken effect. */
export const isOutcomeUnknown = (failure: ClientError | RespError): boolean =>
  failure instanceof ClientError
    ? failure.mayHaveHappened
    : failure.kind === "INDETERMINATE" || failure.kind === "SESSIONACKED";

/**
 * Records whether a call may have taken effect. An attempt counts from when it is sent until its result proves that it
 * had no effect. `Call` extends this class, so that it costs no allocation.
 */
export class Attempts {
  readonly writes: boolean;
  #attemptsInDoubt = 0;

  constructor(writes: boolean) {
    this.writes = writes;
  }

  /** True if an attempt may have taken effect, or still may. */
  get inDoubt(): boolean {
    return this.writes && this.#attemptsInDoubt > 0;
  }

  get outcome(): Outcome {
    return this.inDoubt ? "unknown" : "not-done";
  }

  onSent(): void {
    this.#attemptsInDoubt += 1;
  }

  /** Call this at most once per attempt. */
  onResult(result: CommandResult): void {
    if ((result instanceof ClientError || result instanceof RespError) && !isOutcomeUnknown(result))
      this.#attemptsInDoubt -= 1;
  }

  /**
   * Returns the error that is true for all attempts. An error reply to a retry may be the one that the shard has
   * stored, but it may also come from a node that rejected the retry without asking the shard.
   */
  finalError(failure: ClientError | RespError, context: ErrorContext): ClientError {
    if (failure instanceof ClientError) return this.inDoubt ? failure.withOutcome("unknown") : failure;
    const error = errorFromReply(failure, context);
    if (!this.inDoubt) return error;
    // The two classes promise that the call had no effect.
    if (isOutcomeUnknown(failure) || error instanceof Denied || error instanceof TooLarge)
      return new Indeterminate(failure.message, context);
    return new Refused(failure.message, context, "SHERD_CLIENT_REFUSED", "unknown");
  }
}
