import { compareBytes, type Level, rulesAt } from "../../../../base/index.ts";
import type { Cursor } from "../../../../storage/btree/index.ts";
import type { MemberBound } from "./score.ts";

/**
 * A lexicographical range (BYLEX). A sorted set is ordered by score first, so if its scores differ, the members of such
 * a range can be anywhere in it, and each member is compared with the bounds. Redis leaves that result unspecified.
 */
export interface LexRange {
  readonly from: MemberBound;
  readonly to: MemberBound;
}

/** Whether the members of the range may not be adjacent. If they are, `indexOfMember` finds both ends in O(log N). */
export function needsScan(tree: Cursor, { from, to }: LexRange, level: Level): boolean {
  // The released format level 2 seeks both bounds among the members with the lowest score, and so includes members
  // outside the range.
  if (!rulesAt(level).scansLexRangesOfMixedScores) return false;
  if (tree.count === 0 || (typeof from === "string" && typeof to === "string")) return false;
  tree.seekAt(0);
  const lowest = tree.key;
  tree.seekAt(tree.count - 1);
  return tree.compareKey(lowest) !== 0;
}

/** Returns whether the member satisfies a bound. `side` is 1 for the lower bound and -1 for the upper bound. */
function isWithin(member: Uint8Array, bound: MemberBound, side: 1 | -1): boolean {
  if (typeof bound === "string") return bound === (side > 0 ? "least" : "most");
  const order = side * compareBytes(member, bound.member);
  return order > 0 || (order === 0 && bound.inclusive);
}

/** Calls `visit` at each member of the range, in the set's order or its reverse, until it returns false. */
export function scanLexRange(tree: Cursor, { from, to }: LexRange, isReverse: boolean, visit: () => boolean): void {
  let exists = tree.seekAt(isReverse ? tree.count - 1 : 0);
  for (; exists; exists = isReverse ? tree.previous() : tree.next()) {
    const member = tree.name;
    if (isWithin(member, from, 1) && isWithin(member, to, -1) && !visit()) return;
  }
}
