/** The memory that the engine's threads share: a counter of notifications, the results of syncs, and LevelDB's size. */
export type SharedState = Int32Array;

const NOTIFICATIONS = 0;
const RESULTS = 1;
/** Syncs can nest: a batch may be written while a table is being synced. */
const RESULTS_MAX = 4;
const PENDING = 1;
/** This is not 0 once the disk worker has exited, so that no result will come. */
const ENDED = RESULTS + RESULTS_MAX;
/** The size of LevelDB's memory in KiB. */
const MEMORY_KIB = ENDED + 1;

export const newSharedState = (): SharedState => new Int32Array(new SharedArrayBuffer(4 * (MEMORY_KIB + 1)));

export const publishMemoryBytes = (shared: SharedState, bytes: number): void =>
  void Atomics.store(shared, MEMORY_KIB, bytes / 1024);
export const memoryBytesIn = (shared: SharedState): number => Atomics.load(shared, MEMORY_KIB) * 1024;

/** Wakes the engine's thread, or keeps it from going to sleep. */
export function wake(shared: SharedState): void {
  Atomics.add(shared, NOTIFICATIONS, 1);
  Atomics.notify(shared, NOTIFICATIONS);
}

/**
 * Lets the engine's thread sleep. It reads the counter before it takes its messages, so that it misses no notification.
 */
export class Sleeper {
  readonly shared: SharedState;
  #seen = 0;

  constructor(shared: SharedState) {
    this.shared = shared;
  }

  get isNotified(): boolean {
    return Atomics.load(this.shared, NOTIFICATIONS) !== this.#seen;
  }

  acknowledge(): void {
    this.#seen = Atomics.load(this.shared, NOTIFICATIONS);
  }

  /** Returns when a notification has come since the last `acknowledge`, or after `msMax`. */
  sleep(msMax: number = Number.POSITIVE_INFINITY): void {
    Atomics.wait(this.shared, NOTIFICATIONS, this.#seen, msMax);
  }
}

/** The results of the disk worker's jobs, indexed by nesting depth. */
export class Results {
  readonly #shared: SharedState;
  #taken = 0;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /**
   * Starts `work` with the index of a result, calls `wait` until the result is there, and returns it. Throws if the
   * disk worker has exited, because a blocked thread cannot receive the exit event.
   */
  await(work: (resultIndex: number) => void, wait: () => void): number {
    const resultIndex = RESULTS + this.#taken;
    this.#taken += 1;
    Atomics.store(this.#shared, resultIndex, PENDING);
    work(resultIndex);
    while (Atomics.load(this.#shared, resultIndex) === PENDING && Atomics.load(this.#shared, ENDED) === 0) wait();
    // The worker may have reported its result and exited between those two loads.
    if (Atomics.load(this.#shared, resultIndex) === PENDING) requireDiskWorker(this.#shared);
    this.#taken -= 1;
    return Atomics.load(this.#shared, resultIndex);
  }
}

/** Throws if the disk worker has exited. */
export function requireDiskWorker(shared: SharedState): void {
  if (Atomics.load(shared, ENDED) !== 0) throw new Error("the thread that waits for the disk has ended");
}

/** The disk worker reports a result: 0, or a negative errno. */
export function finish(shared: SharedState, resultIndex: number, errno: number): void {
  Atomics.store(shared, resultIndex, errno);
  wake(shared);
}

/** The disk worker calls this when it exits, to release all waiters. */
export function finishAll(shared: SharedState): void {
  Atomics.store(shared, ENDED, 1);
  wake(shared);
}
