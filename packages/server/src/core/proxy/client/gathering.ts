import { coverageProbe } from "../../base/index.ts";
import type { ProxyEnv } from "../options.ts";
import type { Command } from "../wire/index.ts";
import type { Waiter } from "./context.ts";
import type { Input } from "./input.ts";

/** A job with more commands than this already shares the cost of its commit well. */
const GATHERED_COMMANDS_MAX = 128;
/** It is far below the time after which a job is overdue. */
const WAIT_MS_MAX = 10;
/** A burst has ended once no input has arrived for this long. */
const QUIET_MS = 0.5;
/** Running this many requests is assumed to take as long as their commit. */
const REQUESTS_PER_COMMIT = 64;
const AVERAGED_ROUNDS = 4;
/** Gains and losses are counted in commits. A trial begins with the first balance, so that one late burst does not end it. */
const TRIAL_BALANCE = 2;
const BALANCE_MAX = 4;
/** A failed trial loses about three commits, which is less than 2 % of these jobs' time. */
const JOBS_BETWEEN_TRIALS = 192;

/** Counts a transaction as one request, once it is complete. */
function countRequests(commands: readonly Command[]): number {
  let requests = 0;
  let isInTransaction = false;
  for (const { kind, spec } of commands) {
    isInTransaction = kind === "multi" || (isInTransaction && spec?.name !== "exec");
    requests += Number(!isInTransaction);
  }
  return requests;
}

/**
 * The callers that share a connection answer a job's replies with a burst of requests, which arrive one by one. A round
 * that began with the first would make all others wait for two commits. So the next job waits until as many requests have
 * arrived as were answered, for at most as long as a commit takes.
 *
 * That only delays callers whose requests do not follow replies. A client therefore waits only while its waits pay.
 */
export class Gathering {
  readonly #env: ProxyEnv;
  readonly #client: Pick<Waiter, "resume">;
  readonly #input: Input;
  /** Only jobs during which input arrives count, so a connection with one caller never waits. */
  #jobsUntilTrial = 1;
  #balance: number = TRIAL_BALANCE;
  #commitMs = 0;
  #jobStartMs = 0;
  /** Input has arrived since the last job began. */
  #hasOverlapped = false;
  #hasWritten = false;
  /** The number of requests for which the next job waits, or 0. */
  #expected = 0;
  #untilMs = 0;
  #quietFromMs = 0;
  /** When the job could have started, and with how many requests. */
  #start: { readonly atMs: number; readonly requests: number } | undefined;
  #isWakeDue = false;

  constructor(env: ProxyEnv, client: Pick<Waiter, "resume">, input: Input) {
    this.#env = env;
    this.#client = client;
    this.#input = input;
  }

  onInput(nowMs: number): void {
    this.#hasOverlapped = true;
    this.#quietFromMs = nowMs + QUIET_MS;
  }

  /** Call this before the input forgets the job's commands. */
  onJobEnd(nowMs: number, hasWritten: boolean): void {
    const { taken, parser } = this.#input;
    this.#expected = 0;
    if (taken.length > GATHERED_COMMANDS_MAX || parser.unauthenticated) return;
    const answered = countRequests(taken);
    if (hasWritten) this.#onRoundEnd(nowMs - this.#jobStartMs, answered);
    if (this.#jobsUntilTrial > 0 && this.#hasOverlapped) this.#jobsUntilTrial -= 1;
    if (this.#jobsUntilTrial > 0) return;
    const waiting = countRequests(this.#input.backlogUpTo(GATHERED_COMMANDS_MAX));
    if (waiting > answered) return;
    this.#expected = answered + waiting;
    this.#hasWritten = hasWritten;
    this.#untilMs = nowMs + this.#commitMs;
    this.#quietFromMs = Number.POSITIVE_INFINITY;
  }

  #onRoundEnd(tookMs: number, requests: number): void {
    const commitMs = Math.min(tookMs / (1 + requests / REQUESTS_PER_COMMIT), WAIT_MS_MAX);
    this.#commitMs += (commitMs - this.#commitMs) / (this.#commitMs === 0 ? 1 : AVERAGED_ROUNDS);
  }

  /** Call this before each job. If it returns true, the job must not start yet, and the client will be resumed. */
  holdsJob(): boolean {
    const nowMs = this.#env.monotonicMs();
    if (this.#expected > 1 && this.#awaitsMore(nowMs)) return true;
    this.#expected = 0;
    this.#start = undefined;
    this.#jobStartMs = nowMs;
    this.#hasOverlapped = false;
    return false;
  }

  #awaitsMore(nowMs: number): boolean {
    const commands = this.#input.backlogUpTo(GATHERED_COMMANDS_MAX);
    // Reads alone need no commit.
    if (!this.#hasWritten && !commands.some(({ mayWrite }) => mayWrite)) return false;
    const requests = countRequests(commands);
    const isComplete = requests >= this.#expected || commands.length === GATHERED_COMMANDS_MAX;
    if (!isComplete && nowMs < Math.min(this.#untilMs, this.#quietFromMs)) {
      this.#start ??= { atMs: nowMs, requests };
      coverageProbe("proxy: job waits for more requests");
      this.wakeSoon();
      return true;
    }
    if (this.#start === undefined) return false;
    // The requests that have joined save a commit, and all of them have paid for the wait.
    const joined = (requests - this.#start.requests) / Math.max(requests, 1);
    this.#addGain(joined - (nowMs - this.#start.atMs) / this.#commitMs);
    return false;
  }

  #addGain(commits: number): void {
    // A stall of this process must not end the trial by itself.
    this.#balance = Math.min(this.#balance + Math.max(commits, -1), BALANCE_MAX);
    if (this.#balance >= 0) return;
    this.#balance = TRIAL_BALANCE;
    this.#jobsUntilTrial = JOBS_BETWEEN_TRIALS;
  }

  /** Resumes the client if it still waits by then. */
  wakeSoon(): void {
    if (!this.#isWakeDue) this.#env.soon(this.#wake);
    this.#isWakeDue = true;
  }

  readonly #wake = (): void => {
    this.#isWakeDue = false;
    if (this.#start !== undefined) this.#client.resume();
  };
}
