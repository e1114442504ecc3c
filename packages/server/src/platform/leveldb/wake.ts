/** What the threads of an engine share: a count that says whether there is something new, and results of syncs. */
export type SharedState = Int32Array;

const NEWS = 0;
const RESULTS = 1;
/** A sync may run inside of another: a batch is written while a table is being synced. */
const RESULTS_MAX = 4;
const PENDING = 1;
/** Not 0: the thread that did the work has ended, and there will be no result. */
const ENDED = RESULTS + RESULTS_MAX;

export const newSharedState = (): SharedState => new Int32Array(new SharedArrayBuffer(4 * (ENDED + 1)));

/** Wakes the engine's thread, or keeps it from going to sleep. */
export function wake(shared: SharedState): void {
  Atomics.add(shared, NEWS, 1);
  Atomics.notify(shared, NEWS);
}

/** For the engine's thread: a look at the count before it takes what has arrived, so that nothing is missed. */
export class Sleeper {
  readonly shared: SharedState;
  #seen = 0;

  constructor(shared: SharedState) {
    this.shared = shared;
  }

  get hasNews(): boolean {
    return Atomics.load(this.shared, NEWS) !== this.#seen;
  }

  look(): void {
    this.#seen = Atomics.load(this.shared, NEWS);
  }

  /** Returns when there is news since the last look, or after so long. */
  sleep(msMax: number = Number.POSITIVE_INFINITY): void {
    Atomics.wait(this.shared, NEWS, this.#seen, msMax);
  }
}

/** Results of work that another thread does, by their nesting. */
export class Results {
  readonly #shared: SharedState;
  #taken = 0;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /**
   * Begins `work` with the number of a result, calls `wait` until it is there, and returns it. Throws when the thread that
   * should do the work has ended: no event could say so to one that waits.
   */
  await(work: (result: number) => void, wait: () => void): number {
    const result = RESULTS + this.#taken;
    this.#taken += 1;
    Atomics.store(this.#shared, result, PENDING);
    work(result);
    while (Atomics.load(this.#shared, result) === PENDING) {
      if (Atomics.load(this.#shared, ENDED) !== 0) throw new Error("the thread that waits for the disk has ended");
      wait();
    }
    this.#taken -= 1;
    return Atomics.load(this.#shared, result);
  }
}

/** For the thread that did the work: 0, or an error's number, which is negative. */
export function finish(shared: SharedState, result: number, error: number): void {
  Atomics.store(shared, result, error);
  wake(shared);
}

/** For the same thread, when it ends: nobody waits for it any more. */
export function finishAll(shared: SharedState): void {
  Atomics.store(shared, ENDED, 1);
  wake(shared);
}
