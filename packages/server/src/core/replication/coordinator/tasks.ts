/** Cooperative multitasking with generators. Core has no promises, so this takes the place of async functions. */

import type { Env } from "../../env/index.ts";

/**
 * A coroutine. To wait, it yields a condition, and it continues in the first event-loop iteration in which the
 * condition holds. Code that makes a condition true must call `env.requestIteration`. A condition on the time is the
 * exception, because every tick runs an iteration anyway.
 */
export type Task<Result> = Generator<() => boolean, Result, void>;

/**
 * Runs a task up to its first wait, so that it sends its messages now. Returns the rest of the task, which the caller
 * must run later.
 */
export function startTask<Result>(task: Task<Result>): Task<Result> {
  const first = task.next();
  function* rest(): Task<Result> {
    if (first.done === true) return first.value;
    if (!first.value()) yield first.value;
    return yield* task;
  }
  return rest();
}

/** Runs a task that loops forever. To cancel the task, stop calling `step`. */
export class TaskRunner {
  readonly #env: Pick<Env, "requestIteration">;
  readonly #task: Task<never>;
  #mayContinue: () => boolean = () => true;

  constructor(env: Pick<Env, "requestIteration">, task: Task<never>) {
    this.#env = env;
    this.#task = task;
  }

  /** Runs the task up to its next wait, if its condition holds. It goes no further, so that other work can run. */
  step(): void {
    if (!this.#mayContinue()) return;
    this.#mayContinue = this.#task.next().value;
    if (this.#mayContinue()) this.#env.requestIteration();
  }
}

/** A fair mutex for tasks, implemented as a ticket lock. */
export class TaskMutex {
  readonly #env: Pick<Env, "requestIteration">;
  #nextTicket = 0;
  #holderTicket = 0;

  constructor(env: Pick<Env, "requestIteration">) {
    this.#env = env;
  }

  /** Waits for the mutex, and holds it while `task` runs. */
  *run<Result>(task: Task<Result>): Task<Result> {
    const ticket = this.#nextTicket;
    this.#nextTicket += 1;
    if (this.#holderTicket !== ticket) yield () => this.#holderTicket === ticket;
    const result = yield* task;
    this.#holderTicket += 1;
    if (this.#holderTicket < this.#nextTicket) this.#env.requestIteration();
    return result;
  }
}
