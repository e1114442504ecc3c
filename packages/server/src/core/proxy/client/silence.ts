import { WAITS_FOR_NODE } from "../../execution/commands/index.ts";
import type { ConnectionCheck } from "../sites/index.ts";

/** The node is first asked about a silent connection after this time, so that the answer precedes a hedge. */
export const SLOW_MS = 160;
const CHECK_MS = 500;
/** Thousands of clients may be blocked, and silence is normal for them. */
const BLOCKED_CHECK_MS = 5_000;
/** A connection is dead after this many answers in a row say that the node has nothing to do for it. */
const IDLE_ANSWERS_MIN = 4;

/**
 * A time in which an exchange gets no bytes. No timeout fits both GET and KEYS, so the proxy asks the node over its probe
 * whether it is working on the request. If it is not, the request or its reply has been lost.
 */
export class Silence implements ConnectionCheck {
  /** `Link.activity` when the silence began. */
  readonly activity: number;
  ms = 0;
  /** The node's latest answer was that it is working on the request. */
  isNodeWorking = false;
  readonly #isBlocked: boolean;
  readonly #idleAnswersMax: number;
  #checkAtMs: number;
  #progressAtMs = 0;
  #inputBytes: number | undefined;
  #idleAnswers = 0;

  /** The patience doubles with each of the client's `earlierTimeouts` in a row, in case the path is only slow. */
  constructor(activity: number, isBlocked: boolean, earlierTimeouts: number) {
    this.activity = activity;
    this.#isBlocked = isBlocked;
    this.#idleAnswersMax = IDLE_ANSWERS_MIN * 2 ** earlierTimeouts;
    this.#checkAtMs = isBlocked ? CHECK_MS : SLOW_MS;
  }

  get isLost(): boolean {
    return this.#idleAnswers >= this.#idleAnswersMax;
  }

  /** `unconfirmedMsMax` is the deadline if the node cannot be asked. */
  isPastDeadline(unconfirmedMsMax: number): boolean {
    return this.isLost || this.ms - this.#progressAtMs >= unconfirmedMsMax;
  }

  /** Returns true if the caller must ask the node now. */
  takeCheck(): boolean {
    if (this.ms < this.#checkAtMs) return false;
    this.#checkAtMs = this.ms + BLOCKED_CHECK_MS;
    return true;
  }

  onAnswer(answer: number): void {
    this.isNodeWorking = answer === WAITS_FOR_NODE;
    const hasProgress = this.isNodeWorking || answer !== this.#inputBytes;
    if (hasProgress) this.#progressAtMs = this.ms;
    this.#idleAnswers = (hasProgress ? 0 : this.#idleAnswers) + (this.isNodeWorking ? 0 : 1);
    this.#inputBytes = answer;
    this.#checkAtMs = this.ms + (this.#isBlocked && this.isNodeWorking ? BLOCKED_CHECK_MS : CHECK_MS);
  }
}
