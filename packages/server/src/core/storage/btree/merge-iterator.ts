import type { Cursor } from "./cursor.ts";

/**
 * Iterates in order over the union of trees that have the same ordering (a k-way merge). For each distinct element,
 * `give` receives the ascending indexes of the trees that contain it. Their cursors are positioned on that element.
 */
export function forEachMerged(trees: readonly Cursor[], give: (having: readonly number[]) => void): void {
  // A binary min-heap of tree indexes, ordered by current element.
  const heap: number[] = [];
  const isBefore = (one: number, other: number): boolean => {
    const order = (trees[one] as Cursor).compareWith(trees[other] as Cursor);
    return order === 0 ? one < other : order < 0;
  };
  const push = (tree: number): void => {
    let at = heap.push(tree) - 1;
    for (let above = (at - 1) >> 1; at > 0 && isBefore(tree, heap[above] as number); above = (at - 1) >> 1) {
      heap[at] = heap[above] as number;
      at = above;
    }
    heap[at] = tree;
  };
  const pop = (): number => {
    const first = heap[0] as number;
    const last = heap.pop() as number;
    let at = 0;
    for (let below = 1; below < heap.length; below = 2 * at + 1) {
      if (below + 1 < heap.length && isBefore(heap[below + 1] as number, heap[below] as number)) below += 1;
      if (!isBefore(heap[below] as number, last)) break;
      heap[at] = heap[below] as number;
      at = below;
    }
    if (heap.length > 0) heap[at] = last;
    return first;
  };
  for (const [at, tree] of trees.entries()) if (tree.seekAt(0)) push(at);
  const having: number[] = [];
  while (heap.length > 0) {
    having.length = 0;
    const first = pop();
    having.push(first);
    while (heap.length > 0 && (trees[heap[0] as number] as Cursor).compareWith(trees[first] as Cursor) === 0)
      having.push(pop());
    give(having);
    for (const tree of having) if ((trees[tree] as Cursor).next()) push(tree);
  }
}
