import type { Env } from "../../env/index.ts";

/**
 * A part of the coordinator's work, written as sequential code. It yields a condition whenever it has to wait, and
 * continues at the start of the first event-loop iteration in which the condition holds. Code that makes a condition true
 * must request an iteration. A condition on the time needs none, because every tick has an iteration.
 */
export type Task<Result> = Generator<() => boolean, Result, void>;

/** Runs a task up to its first wait, so that its messages are on their way. The caller must later run the result. */
export function startTask<Result>(task: Task<Result>): Task<Result> {
  const first = task.next();
  function* rest(): Task<Result> {
    if (first.done === true) return first.value;
    if (!first.value()) yield first.value;
    return yield* task;
  }
  return rest();
}

/** Runs a task that never ends. Dropping the runner ends it wherever it waits. */
export class TaskRunner {
  readonly #env: Pick<Env, "requestIteration">;
  readonly #task: Task<never>;
  #mayContinue: () => boolean = () => true;

  constructor(env: Pick<Env, "requestIteration">, task: Task<never>) {
    this.#env = env;
    this.#task = task;
  }

  /** Continues the task if what it waits for has happened. One call takes one step, so that others get their turn. */
  step(): void {
    if (!this.#mayContinue()) return;
    this.#mayContinue = this.#task.next().value;
    if (this.#mayContinue()) this.#env.requestIteration();
  }
}

/** A lock between tasks, which they get in the order in which they ask. */
export class TaskMutex {
  readonly #env: Pick<Env, "requestIteration">;
  #nextTicket = 0;
  #holderTicket = 0;

  constructor(env: Pick<Env, "requestIteration">) {
    this.#env = env;
  }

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
