import { randomUUID } from "node:crypto";
import type { Command } from "../../data/index.ts";
import { type Hunk, hunksOf, isSameAt, withoutCommonPrefix, withoutCommonSuffix } from "./list-hunks.ts";
import { openTreeChange, type TreeChange } from "./tree-change.ts";
import type { Difference, ValueChange } from "./types.ts";
import { VariadicCommand } from "./variadic-command.ts";

/*
 * A change at an end of a list becomes LTRIM and pushes. No command inserts or removes at an index, so in the middle,
 * LSET first writes a unique marker, which LINSERT or LREM then finds.
 */

/** A hunk near an end is edited in place if it has up to this many elements. Otherwise that end is replaced. */
const EDITED_AT_END_MAX = 4;
/** Each LINSERT scans the list up to its pivot. Beyond this many scans of the whole list, sending it is cheaper. */
const SCANS_MAX = 32;

const growthOf = ({ oldFrom, oldTo, newFrom, newTo }: Hunk): number => newTo - newFrom - (oldTo - oldFrom);

interface Plan {
  head?: Hunk;
  readonly middle: Hunk[];
  tail?: Hunk;
}

async function planOf(trees: TreeChange): Promise<Plan> {
  const plan: Plan = { middle: [] };
  for (const found of await hunksOf(trees)) {
    const isTail = found.oldTo === trees.before.count;
    const outer = await (isTail ? withoutCommonPrefix : withoutCommonSuffix)(trees, found);
    const hunk = await (isTail ? withoutCommonSuffix : withoutCommonPrefix)(trees, outer);
    const size = Math.max(hunk.oldTo - hunk.oldFrom, hunk.newTo - hunk.newFrom);
    if (size === 0) continue;
    if (hunk.oldTo === trees.before.count) plan.tail = hunk;
    else if (hunk.oldFrom === 0) plan.head = hunk;
    else if (isTail && (size > EDITED_AT_END_MAX || growthOf(hunk) > 0)) plan.tail = outer;
    else if (outer.oldFrom === 0 && size > EDITED_AT_END_MAX) plan.head = outer;
    else plan.middle.push(hunk);
  }
  return plan;
}

export async function* listDifference(change: ValueChange): Difference {
  const trees = await openTreeChange(change, 0);
  const { before, after } = trees;
  const { head, middle, tail } = await planOf(trees);
  const [keptFrom, keptTo] = [head?.oldTo ?? 0, tail?.oldFrom ?? before.count];
  const scanned = middle.reduce((sum, hunk) => sum + Math.max(0, growthOf(hunk)) * hunk.oldTo, 0);
  if (keptFrom === keptTo || scanned > SCANS_MAX * after.count) return "whole";
  if (middle.length > 0) yield* editMiddle(trees, middle);
  if (keptTo - keptFrom < before.count) yield ["ltrim", String(keptFrom), String(keptTo - before.count - 1)];
  const [left, right] = [new VariadicCommand("lpush"), new VariadicCommand("rpush")];
  for (let at = (head?.newTo ?? 0) - 1; at >= 0; at -= 1)
    if (left.add((await after.elementAt(at)).value)) yield* left.take();
  for (let at = tail?.newFrom ?? after.count; at < after.count; at += 1)
    if (right.add((await after.elementAt(at)).value)) yield* right.take();
  yield* [...left.take(), ...right.take()];
  return "done";
}

/** Edits the last hunk first, so that the old indexes of the others stay valid. */
async function* editMiddle(trees: TreeChange, hunks: readonly Hunk[]): AsyncGenerator<Command> {
  const { before, after } = trees;
  const [pivot, removal] = [randomUUID(), randomUUID()];
  let removed = 0;
  for (const { oldFrom, oldTo, newFrom, newTo } of hunks.toReversed()) {
    let [oldAt, newAt] = [oldFrom, newFrom];
    for (; oldAt < oldTo && newAt < newTo; oldAt += 1, newAt += 1)
      if (!(await isSameAt(trees, oldAt, newAt))) yield ["lset", String(oldAt), (await after.elementAt(newAt)).value];
    for (; oldAt < oldTo; oldAt += 1, removed += 1) yield ["lset", String(oldAt), removal];
    if (newAt === newTo) continue;
    yield ["lset", String(oldTo), pivot];
    for (let at = newAt; at < newTo; at += 1) yield ["linsert", "before", pivot, (await after.elementAt(at)).value];
    yield ["lset", String(oldTo + newTo - newAt), (await after.elementAt(newTo)).value];
  }
  const isNearHead = (hunks.at(-1) as Hunk).oldTo < before.count - (hunks[0] as Hunk).oldFrom;
  if (removed > 0) yield ["lrem", String(isNearHead ? removed : -removed), removal];
}
