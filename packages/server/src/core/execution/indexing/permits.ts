import type { Work } from "../../segments/index.ts";

/** Limits how many coroutines do something at once. They get their turns in order. */
export class Permits {
  #free: number;
  readonly #waiting: Set<() => void> = new Set();

  constructor(count: number) {
    this.#free = count;
  }

  /** Runs the work with a permit. */
  *run<Result>(work: Work<Result>): Work<Result> {
    const turn = { isGranted: this.#free > 0, resume: (): void => undefined };
    const grant = (): void => {
      turn.isGranted = true;
      turn.resume();
    };
    try {
      if (turn.isGranted) this.#free -= 1;
      else {
        yield (resume) => {
          turn.resume = resume;
          this.#waiting.add(grant);
        };
      }
      return yield* work;
    } finally {
      if (turn.isGranted) this.#passOn();
      else this.#waiting.delete(grant);
    }
  }

  #passOn(): void {
    const [next] = this.#waiting;
    if (next === undefined) this.#free += 1;
    else {
      this.#waiting.delete(next);
      next();
    }
  }
}
