import {
  type ErrorReply,
  errorReply,
  type FinalReply,
  INDETERMINATE,
  isRetryableError,
  Outcome,
  type Reply,
} from "../../core/execution/commands/index.ts";
import { WRITES_SLOWED } from "../../core/service/dispatch/index.ts";
import type { InFlightLimit, LimitedCall } from "./inflight.ts";
import { RETRY_MS } from "./limits.ts";

/** The work that a call asks the node to do. */
export interface Work {
  /** The size of the arguments. */
  readonly bytes: number;
  readonly isWrite: boolean;
  /** The write has a sequence number in a session, so it takes effect once however often it is run. */
  readonly isInSession: boolean;
  /** Makes one attempt. `complete` may be called synchronously. */
  run(complete: (reply: Reply) => void): void;
  /** The call has ended, so an attempt that is queued behind other requests should complete without running. */
  stopWaiting?(): void;
}

/** Receives the outcome of a call. Exactly one outcome is reported, or none after `abandon`. */
export interface Caller {
  reply(reply: FinalReply): void;
  /** The call never started, because too many calls are in flight. */
  exhausted(text: string): void;
  /**
   * Checks the permissions again before each attempt of a call that had to wait. If the call is no longer allowed, this
   * returns a function that rejects the call.
   */
  refusal(): (() => void) | undefined;
}

/**
 * Runs a call's work within a deadline, and retries as long as the node reports that nothing was done. A write that is
 * still in flight at the deadline has an unknown outcome, and the reply says so.
 */
export class DeadlineCall implements LimitedCall {
  readonly #work: Work;
  readonly #inflight: InFlightLimit;
  readonly #caller: Caller;
  readonly #timeoutMs: number;
  readonly #deadline: NodeJS.Timeout;
  #retry: NodeJS.Timeout | undefined;
  /** False while the call waits in the queue. */
  #hasStarted = false;
  /**
   * The node is executing an attempt. The call counts as in flight until that ends, even if its client has stopped
   * waiting.
   */
  #isExecuting = false;
  /** The last retryable error. */
  #retryableError: Reply | undefined;
  readonly #outcome: Outcome;
  /** The last INDETERMINATE, which is kept for its text. */
  #indeterminateError: ErrorReply | undefined;
  #ended = false;
  /** The call has waited, so its permissions must be checked again. */
  #hasWaited = false;

  constructor(work: Work, inflight: InFlightLimit, timeoutMs: number, caller: Caller) {
    this.#work = work;
    this.#outcome = new Outcome(work.isInSession ? "clientSession" : work.isWrite ? "write" : "read");
    this.#inflight = inflight;
    this.#caller = caller;
    this.#timeoutMs = timeoutMs;
    this.#deadline = setTimeout(() => this.#onDeadline(), timeoutMs);
    if (inflight.enter(this)) {
      this.#hasWaited = true;
      return;
    }
    this.#ended = true;
    clearTimeout(this.#deadline);
    caller.exhausted(inflight.fullMessage);
  }

  get bytes(): number {
    return this.#work.bytes;
  }

  begin(): void {
    this.#hasStarted = true;
    this.#execute();
  }

  /**
   * Stops retrying because the client has cancelled. An attempt in flight continues. Returns false if the call had
   * already ended.
   */
  abandon(): boolean {
    if (this.#ended) return false;
    this.#end();
    return true;
  }

  #execute(): void {
    const refuse = this.#hasWaited ? this.#caller.refusal() : undefined;
    if (refuse !== undefined) {
      this.#end();
      // After an attempt with an unknown outcome, a rejection would wrongly claim that nothing was done.
      if (this.#outcome.mayHaveTakenEffect) this.#reply(this.#indeterminateError ?? INDETERMINATE);
      else refuse();
      return;
    }
    this.#retryableError = undefined;
    this.#isExecuting = true;
    this.#outcome.onSent();
    this.#work.run((reply) => this.#complete(reply));
  }

  #complete(reply: Reply): void {
    this.#isExecuting = false;
    if (this.#ended) {
      this.#inflight.leave(this);
      return;
    }
    this.#outcome.onReply(reply);
    if (reply.type === "error" && reply.kind === INDETERMINATE.kind) this.#indeterminateError = reply;
    if (reply.type === "error" && this.#mayRepeat(reply)) {
      if (isRetryableError(reply)) this.#retryableError = reply;
      this.#retry = setTimeout(() => this.#execute(), RETRY_MS);
      return;
    }
    this.#end();
    this.#reply(reply);
  }

  #reply(reply: Reply): void {
    this.#caller.reply(this.#outcome.finalReply(reply, this.#indeterminateError));
  }

  #mayRepeat(error: ErrorReply): boolean {
    // Slowed writes must leave room for reads.
    if (error === WRITES_SLOWED && this.#inflight.isHalfFull) return false;
    return isRetryableError(error) || (this.#work.isInSession && error.kind === INDETERMINATE.kind);
  }

  #onDeadline(): void {
    if (this.#ended) return;
    const exhausted = this.#inflight.fullMessage;
    this.#end();
    if (!this.#hasStarted) this.#caller.exhausted(exhausted);
    else if (this.#indeterminateError !== undefined) this.#reply(this.#indeterminateError);
    // For a write in a session, the retryable error is not reported. The node may have tried several routes, and the
    // error describes only the last of them.
    else if (this.#retryableError !== undefined && !this.#work.isInSession) this.#reply(this.#retryableError);
    else if (this.#work.isWrite) this.#reply(this.#unknownOutcome());
    else this.#reply(errorReply("TIMEOUT", `no answer within ${this.#timeoutMs} ms; try again`));
  }

  #unknownOutcome(): Reply {
    const advice = this.#work.isInSession ? "send it again with the same number" : "read the key to find out";
    return errorReply(
      INDETERMINATE.kind,
      `no answer within ${this.#timeoutMs} ms: the write may or may not take effect; ${advice}`,
    );
  }

  #end(): void {
    this.#ended = true;
    clearTimeout(this.#deadline);
    clearTimeout(this.#retry);
    if (this.#isExecuting) this.#work.stopWaiting?.();
    else this.#inflight.leave(this);
  }
}
