/** Long work as a coroutine, which yields wherever it may pause. Its result must not depend on whether it pauses. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Runs all steps without a pause. */
export function runToEnd<Result>(steps: Steps<Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

/** Calls `work` for consecutive ranges [from, to) of `count` items, and yields between them. */
export function* inRanges(count: number, stepItems: number, work: (from: number, to: number) => void): Steps {
  for (let from = 0; from < count; from += stepItems) {
    if (from > 0) yield;
    work(from, Math.min(count, from + stepItems));
  }
}

/** Calls `work` until it returns false, and yields after every `stepItems` calls. */
export function* repeat(stepItems: number, work: () => boolean): Steps {
  while (repeatAtMost(stepItems, work)) yield;
}

function repeatAtMost(times: number, work: () => boolean): boolean {
  for (let left = times; left > 0; left -= 1) if (!work()) return false;
  return true;
}
