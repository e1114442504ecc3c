/**
 * Removes a range of a sorted set in steps (see `machinery/runtime/steps.ts`). The time goes into updating the member
 * index.
 */

import { rulesAt, type Slot, type Steps } from "../../../../../base/index.ts";
import { ElementBatch, ElementList, type Tree } from "../../../../../storage/btree/index.ts";
import { integer } from "../../../machinery/replies/replies.ts";
import { type StepHandler, stepElementsOf } from "../../../machinery/runtime/steps.ts";
import { type CommandContext, type Reply, ZERO } from "../../../types.ts";
import { SortedSet } from "../../sorted-sets/sorted-set.ts";
import { arg } from "../arguments.ts";
import { HASH_BYTES } from "../types.ts";
import type { IntervalOf } from "./reads.ts";
import { changeEach, commit, load, visitRange } from "./trees.ts";

type Args = readonly Uint8Array[];

/** Appends the members with ranks in [from, to) as the member index holds them. */
function collect({ collection, tree }: SortedSet, from: number, to: number, members: ElementList): Steps {
  return visitRange(tree, { from, count: to - from }, stepElementsOf(collection.context), () => {
    const { name } = tree;
    members.add(collection.hashCodeOf(name), name, tree.key);
  });
}

function* removeFromIndex({ collection }: SortedSet, index: Tree, members: ElementList): Steps {
  const stepElements = stepElementsOf(collection.context);
  const order = yield* members.sorted(stepElements);
  const removePart = (from: number): void => {
    if (from % stepElements !== 0) return;
    const part = new ElementBatch(HASH_BYTES, stepElements);
    for (const at of order.subarray(from, from + stepElements)) part.add(members.keyOf(at), members.nameOf(at));
    index.removeAll(part, part.insertionOrder());
  };
  yield* changeEach(collection, order.length, removePart, (at) =>
    index.prefetchPath(members.keyOf(order[at] as number), members.nameOf(order[at] as number)),
  );
}

function* removeRange(set: SortedSet, index: Tree, from: number, to: number): Steps {
  const { collection, tree } = set;
  const members = new ElementList(HASH_BYTES);
  // Rebuilding the index from the remaining members is then cheaper than removing the others from it.
  const rebuilds = to - from > tree.count / 2;
  if (!rebuilds) {
    yield* collect(set, from, to, members);
    yield* removeFromIndex(set, index, members);
  }
  tree.removeRange(from, to);
  if (rebuilds || tree.isLeaf) index.clear();
  if (!rebuilds || tree.isLeaf) return;
  yield* collect(set, 0, tree.count, members);
  yield* load(collection, 1, members, yield* members.sorted(stepElementsOf(collection.context)));
}

/** Implements ZREMRANGEBYRANK and ZREMRANGEBYSCORE. */
export function largeZremrange<Bounds>(parse: (args: Args) => Bounds, intervalOf: IntervalOf<Bounds>): StepHandler {
  function* remove(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
    const bounds = parse(args);
    const set = SortedSet.find(context, slot, arg(args, 0));
    if (set === undefined) return ZERO;
    const { from, to } = intervalOf(set.tree, bounds, false);
    if (to <= from) return ZERO;
    const index = to - from > stepElementsOf(context) ? set.byMember : undefined;
    if (index === undefined) set.removeRange(from, to);
    else yield* removeRange(set, index, from, to);
    commit(set.collection);
    return integer(to - from);
  }
  return (context, slot, args) =>
    rulesAt(context.level).runsLargeWritesInSteps ? remove(context, slot, args) : undefined;
}
