import type { Env } from "../../env/index.ts";

/** Tasks for the next event-loop iteration. Unlike the callbacks of the write queue, they wait for no write batch. */
export class DeferredTasks {
  readonly #env: Env;
  readonly #tasks: (() => void)[] = [];
  #isStopped = false;

  constructor(env: Env) {
    this.#env = env;
  }

  /** The store is closing, so background work must not use the engine again. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  add(task: () => void): void {
    this.#tasks.push(task);
    this.#env.requestIteration();
  }

  runIteration(): void {
    if (this.#tasks.length > 0) for (const task of this.#tasks.splice(0)) task();
  }

  stop(): void {
    this.#isStopped = true;
  }
}
