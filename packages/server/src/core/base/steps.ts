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

const SORT_STEP_ITEMS = 1_024;

/** A stable merge sort, which returns a new array. */
export function* sortedInSteps<Item>(
  items: readonly Item[],
  compare: (one: Item, other: Item) => number,
): Steps<Item[]> {
  if (items.length <= SORT_STEP_ITEMS / 4) return items.toSorted(compare);
  const left = yield* sortedInSteps(items.slice(0, items.length >>> 1), compare);
  yield;
  const right = yield* sortedInSteps(items.slice(items.length >>> 1), compare);
  const merged: Item[] = [];
  let [inLeft, inRight] = [0, 0];
  yield* repeat(SORT_STEP_ITEMS, () => {
    const takesLeft =
      inRight === right.length || (inLeft < left.length && compare(left[inLeft] as Item, right[inRight] as Item) <= 0);
    return merged.push((takesLeft ? left[inLeft++] : right[inRight++]) as Item) < items.length;
  });
  return merged;
}
