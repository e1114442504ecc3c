import { errorReply, type Reply } from "../../core/command/index.ts";
import { SESSION_ERROR } from "../../core/machine/index.ts";
import type { Entrant, Inflight } from "./inflight.ts";
import { RETRY_MS } from "./limits.ts";

/** Errors that mean that the command had no effect and may succeed later, for example after a leader election. */
const RETRYABLE: ReadonlySet<string> = new Set(["CLUSTERDOWN", "TRYAGAIN", "LOADING"]);
const INDETERMINATE = "INDETERMINATE";

/** The work that a call asks the node to do. */
export interface Work {
  /** The size of the arguments. */
  readonly bytes: number;
  readonly isWrite: boolean;
  /** The write has a sequence number in a session, so it takes effect once however often it is run. */
  readonly isNumbered: boolean;
  /** Makes one attempt. `complete` may be called synchronously. */
  run(complete: (reply: Reply) => void): void;
}

/** Receives the outcome of a call. Exactly one outcome is reported, or none after `abandon`. */
export interface Caller {
  answer(reply: Reply): void;
  /** The call never started, because too many calls are in flight. */
  exhausted(text: string): void;
  /**
   * Called before each attempt of a call that had to wait. If the call is no longer allowed, it returns a function that
   * rejects the call.
   */
  refusal(): (() => void) | undefined;
}

/**
 * Runs a call's work within a deadline, and retries as long as the node reports that nothing was done. A write that is
 * still in flight at the deadline has an unknown outcome, and the reply says so.
 */
export class DeadlineCall implements Entrant {
  readonly #work: Work;
  readonly #inflight: Inflight;
  readonly #caller: Caller;
  readonly #timeoutMs: number;
  readonly #deadline: NodeJS.Timeout;
  #retry: NodeJS.Timeout | undefined;
  /** False while the call waits in the queue. */
  #begun = false;
  /**
   * The node is executing an attempt. The call counts as in flight until that ends, even if its client has stopped
   * waiting.
   */
  #atNode = false;
  /** The last retryable error. */
  #notDone: Reply | undefined;
  /** The error of an attempt whose outcome is unknown. */
  #unknown: Reply | undefined;
  #over = false;
  /** The call has waited, so its permissions must be checked again. */
  #late = false;

  constructor(work: Work, inflight: Inflight, timeoutMs: number, caller: Caller) {
    this.#work = work;
    this.#inflight = inflight;
    this.#caller = caller;
    this.#timeoutMs = timeoutMs;
    this.#deadline = setTimeout(() => this.#onDeadline(), timeoutMs);
    if (inflight.enter(this)) {
      this.#late = true;
      return;
    }
    this.#over = true;
    clearTimeout(this.#deadline);
    caller.exhausted(inflight.full);
  }

  get bytes(): number {
    return this.#work.bytes;
  }

  begin(): void {
    this.#begun = true;
    this.#execute();
  }

  /**
   * Stops retrying because the client has cancelled. An attempt in flight continues. Returns false if the call had
   * already ended.
   */
  abandon(): boolean {
    if (this.#over) return false;
    this.#end();
    return true;
  }

  #execute(): void {
    const refuse = this.#late ? this.#caller.refusal() : undefined;
    if (refuse !== undefined) {
      this.#end();
      // After an attempt with an unknown outcome, a rejection would wrongly claim that nothing was done.
      if (this.#unknown === undefined) refuse();
      else this.#caller.answer(this.#unknown);
      return;
    }
    this.#notDone = undefined;
    this.#atNode = true;
    this.#work.run((reply) => this.#complete(reply));
  }

  #complete(reply: Reply): void {
    this.#atNode = false;
    if (this.#over) {
      this.#inflight.leave(this);
      return;
    }
    if (reply.type === "error" && this.#mayRepeat(reply.kind)) {
      if (reply.kind === INDETERMINATE) this.#unknown = reply;
      else this.#notDone = reply;
      this.#retry = setTimeout(() => this.#execute(), RETRY_MS);
      return;
    }
    this.#end();
    // If the session has expired meanwhile, the outcome of the earlier attempt is still unknown.
    const isLost = reply.type === "error" && reply.kind === SESSION_ERROR.unknown;
    this.#caller.answer(isLost ? (this.#unknown ?? reply) : reply);
  }

  #mayRepeat(kind: string): boolean {
    return RETRYABLE.has(kind) || (this.#work.isNumbered && kind === INDETERMINATE);
  }

  #onDeadline(): void {
    if (this.#over) return;
    const exhausted = this.#inflight.full;
    this.#end();
    if (!this.#begun) this.#caller.exhausted(exhausted);
    else if (this.#unknown !== undefined) this.#caller.answer(this.#unknown);
    // A write in a session may have been sent along several routes, and "no leader" describes only the last of them.
    else if (this.#notDone !== undefined && !this.#work.isNumbered) this.#caller.answer(this.#notDone);
    else if (this.#work.isWrite) this.#caller.answer(this.#unknownOutcome());
    else this.#caller.answer(errorReply("TIMEOUT", `no answer within ${this.#timeoutMs} ms; try again`));
  }

  #unknownOutcome(): Reply {
    const advice = this.#work.isNumbered ? "send it again with the same number" : "read the key to find out";
    return errorReply(
      INDETERMINATE,
      `no answer within ${this.#timeoutMs} ms: the write may or may not take effect; ${advice}`,
    );
  }

  #end(): void {
    this.#over = true;
    clearTimeout(this.#deadline);
    clearTimeout(this.#retry);
    if (!this.#atNode) this.#inflight.leave(this);
  }
}
