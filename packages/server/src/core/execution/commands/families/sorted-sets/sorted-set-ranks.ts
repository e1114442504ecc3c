import { EMPTY_BYTES } from "../../../../base/index.ts";
import type { Cursor } from "../../../../storage/btree/index.ts";
import { increment, type MemberBound, type ScoreBound, scoreKey } from "./score.ts";

/** Range lookups in the score tree of a sorted set, which the fast path and the slow path share. */

/**
 * Returns the key that represents a bound in a half-open range. That is the score's key for an inclusive start or
 * exclusive end, and its successor otherwise.
 */
export function boundaryKey({ score, inclusive }: ScoreBound, isEnd: boolean): Uint8Array {
  const key = scoreKey(score);
  if (inclusive === isEnd) increment(key);
  return key;
}

/** Returns the rank at which a score range starts or, if `isEnd`, the rank just after its end. */
export function indexOfScore(tree: Cursor, bound: ScoreBound, isEnd: boolean): number {
  tree.seek(boundaryKey(bound, isEnd), EMPTY_BYTES);
  return tree.rank();
}

/** Like `indexOfScore`, for a lexicographical bound in a set whose members all have the same score. */
export function indexOfMember(tree: Cursor, bound: MemberBound, isEnd: boolean): number {
  if (bound === "least" || tree.count === 0) return 0;
  if (bound === "most") return tree.count;
  tree.seekAt(0);
  const isEqual = tree.seek(tree.key.slice(), bound.member);
  return tree.rank() + (isEqual && bound.inclusive === isEnd ? 1 : 0);
}

/** Calls `visit` with the cursor at each of up to `count` members, starting at rank `from` and moving by `step`. */
export function eachFrom(tree: Cursor, from: number, count: number, step: 1 | -1, visit: () => void): void {
  if (count <= 0 || from < 0 || from >= tree.count) return;
  let exists = tree.seekAt(from);
  for (let left = count; exists && left > 0; left -= 1) {
    visit();
    exists = left > 1 && (step > 0 ? tree.next() : tree.previous());
  }
}
