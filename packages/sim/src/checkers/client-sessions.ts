import { SESSION_STEP_MS_MAX } from "sherd/core/base";
import { type ClientSessionLimits, SEQUENCE_AHEAD_MAX } from "sherd/core/execution/state-machine";

interface ClientSession {
  readonly base: number;
  ackedBelow: number;
  usedMs: number;
  /** The sequence numbers from `ackedBelow` on that have taken effect. */
  readonly done: Set<number>;
}

/** A model of one group's client sessions, which decides which of their commands take effect. */
export class ClientSessionModel {
  readonly #limits: ClientSessionLimits;
  readonly #sessions: Map<number, ClientSession> = new Map();
  #seenMs = 0;
  #nowMs = 0;

  constructor(limits: ClientSessionLimits) {
    this.#limits = limits;
  }

  has(id: number): boolean {
    return this.#sessions.has(id);
  }

  /**
   * Expires idle sessions at the start of an entry. Sessions age by log time, but by a bounded step per entry. Returns
   * false if an error of `uncertaintyMs` in the log times could change which sessions expire.
   */
  begin(logTimeMs: number, uncertaintyMs: number): boolean {
    this.#nowMs += Math.min(logTimeMs - this.#seenMs, SESSION_STEP_MS_MAX);
    this.#seenMs = logTimeMs;
    let isCertain = true;
    for (const [id, { usedMs }] of this.#sessions) {
      const overdueMs = this.#nowMs - usedMs - this.#limits.idleMs;
      if (overdueMs > -uncertaintyMs && overdueMs <= uncertaintyMs) isCertain = false;
      if (overdueMs > 0) this.#sessions.delete(id);
    }
    return isCertain;
  }

  open(id: number, base: number): void {
    if (this.#sessions.size >= this.#limits.sessionsMax) return;
    if (this.#sessions.size === 0) this.#nowMs = this.#seenMs;
    this.#sessions.set(id, { base, ackedBelow: base + 1, usedMs: this.#nowMs, done: new Set() });
  }

  close(id: number, base: number): void {
    if (this.#sessions.get(id)?.base === base) this.#sessions.delete(id);
  }

  isDue(id: number, number: number, ackedBelow: number): boolean {
    const session = this.#sessions.get(id);
    if (session === undefined || number <= session.base || number > session.ackedBelow + SEQUENCE_AHEAD_MAX) {
      return false;
    }
    session.usedMs = this.#nowMs;
    session.ackedBelow = Math.max(session.ackedBelow, Math.min(ackedBelow, number));
    for (const done of session.done) if (done < session.ackedBelow) session.done.delete(done);
    const isAhead = number >= session.ackedBelow + this.#limits.window;
    if (isAhead || number < session.ackedBelow || session.done.has(number)) return false;
    session.done.add(number);
    return true;
  }
}
