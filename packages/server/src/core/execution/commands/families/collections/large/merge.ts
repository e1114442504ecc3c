import { repeat, type Steps } from "../../../../../base/index.ts";
import type { Cursor } from "../../../../../storage/btree/index.ts";
import { stepElementsOf } from "../../../machinery/runtime/steps.ts";
import { type CommandContext } from "../../../types.ts";
import { readAheadAfter } from "../for-each-with-prefetch.ts";
import { visitWhile } from "./trees.ts";

type VisitMerged = (indexes: readonly number[]) => void;

/** Works like `visitMerged`, and reads ahead in all trees after a cache miss. */
export function* visitUnion(context: CommandContext, trees: readonly Cursor[], visit: VisitMerged): Steps {
  try {
    yield* visitMerged(trees, stepElementsOf(context, trees.length), visit);
  } catch (error) {
    readAheadAfter(error, context, () => trees.forEach((tree) => tree.prefetchAll("name")));
    throw error;
  }
}

/** Calls `visit` at each element of `first`, until it returns false. `visit` advances the other trees to that element. */
export function* visitAlong(
  context: CommandContext,
  first: Cursor,
  others: readonly Cursor[],
  visit: () => boolean,
): Steps {
  try {
    yield* visitWhile(first, stepElementsOf(context, 1 + others.length), visit);
  } catch (error) {
    readAheadAfter(error, context, () => others.forEach((other) => other.prefetchAlong(first)));
    throw error;
  }
}

/**
 * Iterates in order over the union of trees that have the same ordering (a k-way merge). For each distinct element,
 * `visit` receives the ascending indexes of the trees that contain it. Their cursors are positioned on that element.
 */
export function visitMerged(trees: readonly Cursor[], stepElements: number, visit: VisitMerged): Steps {
  // A binary min-heap of tree indexes, ordered by current element.
  const heap: number[] = [];
  const isBefore = (one: number, other: number): boolean => {
    const order = (trees[one] as Cursor).compareWith(trees[other] as Cursor);
    return order === 0 ? one < other : order < 0;
  };
  const push = (tree: number): void => {
    let at = heap.push(tree) - 1;
    for (let parent = (at - 1) >> 1; at > 0 && isBefore(tree, heap[parent] as number); parent = (at - 1) >> 1) {
      heap[at] = heap[parent] as number;
      at = parent;
    }
    heap[at] = tree;
  };
  const pop = (): number => {
    const first = heap[0] as number;
    const last = heap.pop() as number;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1] as number, heap[child] as number)) child += 1;
      if (!isBefore(heap[child] as number, last)) break;
      heap[at] = heap[child] as number;
      at = child;
    }
    if (heap.length > 0) heap[at] = last;
    return first;
  };
  for (const [at, tree] of trees.entries()) if (tree.seekAt(0)) push(at);
  const indexes: number[] = [];
  return repeat(stepElements, () => {
    if (heap.length === 0) return false;
    // Setting the length would free the array's memory.
    while (indexes.length > 0) indexes.pop();
    const first = pop();
    indexes.push(first);
    while (heap.length > 0 && (trees[heap[0] as number] as Cursor).compareWith(trees[first] as Cursor) === 0)
      indexes.push(pop());
    visit(indexes);
    for (const tree of indexes) if ((trees[tree] as Cursor).next()) push(tree);
    return true;
  });
}
