import type { BatchLoopServices } from "./batch-loop-services.ts";
import type { Task } from "./tasks.ts";

/**
 * Waits until every batch that has begun is committed or aborted. An empty commit record then proves that this node is
 * still the coordinator, and so knows all commit records.
 */
export class CommitBarrier {
  readonly #services: BatchLoopServices;
  #wanted: number | undefined;
  #passed: number | undefined;

  constructor(services: BatchLoopServices) {
    this.#services = services;
  }

  /** The first call with a new `id` starts the barrier. */
  hasPassed(id: number): boolean {
    this.#wanted = id;
    return this.#passed === id;
  }

  *run(): Task<never> {
    for (;;) {
      yield () => this.#wanted !== this.#passed;
      yield* this.#services.mutex.run(this.#pass(this.#wanted));
    }
  }

  *#pass(id: number | undefined): Task<void> {
    yield* this.#services.commit(this.#services.nextId(), []);
    this.#passed = id;
  }
}
