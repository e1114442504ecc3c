/** Begins an asynchronous operation, and calls `resume` once when it has ended, possibly at once. */
export type Wait = (resume: () => void) => void;

/**
 * Long work as a coroutine. It yields a `Wait`, or the cost of its last step in bytes, of which each takes about a
 * nanosecond. The caller may pause at every yield, or abandon the work by calling `return`.
 *
 * Declare a generator as a method of a class, or at the top of a file. V8 makes a hidden class for each instance of a
 * nested one, which is slow and fills the old generation.
 */
export type Work<Result = void> = Generator<number | Wait, Result, void>;

/** A loop over small items, such as terms or documents, yields after this many. */
export const STEP_ITEMS = 1_024;
/** The cost of such a step. */
export const STEP_COST: number = 128 * STEP_ITEMS;

/** Runs the works in order. While one waits, up to `width - 1` later ones run too, so that their reads overlap. */
export function* overlapped(works: readonly Work[], width: number): Work {
  let waiting: Work[] = [];
  for (let next = 0; next < works.length || waiting.length > 0; ) {
    const resumed = waiting;
    const waits: Wait[] = [];
    waiting = [];
    while (resumed.length > 0 || (next < works.length && waiting.length < width)) {
      const work = resumed.shift() ?? (works[next++] as Work);
      for (let step = work.next(); step.done !== true; step = work.next()) {
        if (typeof step.value !== "number") {
          waits.push(step.value);
          waiting.push(work);
          break;
        }
        yield step.value;
      }
    }
    if (waits.length > 0) yield allOf(waits);
  }
}

const allOf =
  (waits: readonly Wait[]): Wait =>
  (resume) => {
    let left = waits.length;
    for (const wait of waits) {
      wait(() => {
        left -= 1;
        if (left === 0) resume();
      });
    }
  };
