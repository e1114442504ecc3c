/**
 * The handlers for reads of many elements. They run in steps (see `machinery/runtime/steps.ts`), and only once
 * admission control has found the read expensive. They open their own cursor, because that of the ordinary handlers is
 * shared.
 */

import type { Slot, Steps } from "../../../../../base/index.ts";
import type { Cursor } from "../../../../../storage/btree/index.ts";
import { type StepHandler, stepElementsOf } from "../../../machinery/runtime/steps.ts";
import type { CommandContext, Reply } from "../../../types.ts";
import { headerBytesOf } from "../../hashes/hash-field.ts";
import { Hash } from "../../hashes/hash-slow-path.ts";
import { sortedIntegersOf } from "../../sets/set-order.ts";
import { scoreOfKey } from "../../sorted-sets/score.ts";
import { arg } from "../arguments.ts";
import { findCollection } from "../collection.ts";
import { parseInteger } from "../members.ts";
import { Packer, packer } from "../packer.ts";
import { checkPackedSize } from "../reply-size.ts";
import { LIST, SET, SORTED_SET } from "../types.ts";
import { visitRange } from "./trees.ts";

type Args = readonly Uint8Array[];

/** Begins a reply. A command that may pause meanwhile gets a packer of its own. */
export function beginPacking(context: CommandContext, mayPause: boolean): Packer {
  const reply = mayPause ? new Packer() : packer;
  reply.begin(context);
  return reply;
}

const ifSliced =
  (read: (context: CommandContext, slot: Slot, args: Args) => Steps<Reply>): StepHandler =>
  (context, slot, args) =>
    context.slices === undefined ? undefined : read(context, slot, args);

export const largeSmembers: StepHandler = ifSliced(function* (context, slot, args) {
  const tree = findCollection(context, slot, arg(args, 0), SET)?.tree;
  const count = tree?.count ?? 0;
  const stepElements = stepElementsOf(context);
  checkPackedSize(context, count);
  const reply = beginPacking(context, count >= stepElements);
  const integers = tree && sortedIntegersOf(context, tree);
  if (integers !== undefined) for (const member of integers) reply.integerText(member);
  else if (tree !== undefined) yield* visitRange(tree, { from: 0, count }, stepElements, () => reply.name(tree));
  return reply.items("set", count);
});

/** Implements HKEYS, HVALS and HGETALL. */
export const largeHashRead = (what: "fields" | "values" | "both"): StepHandler =>
  ifSliced(function* (context, slot, args) {
    const hash = Hash.find(context, slot, arg(args, 0));
    const stepElements = stepElementsOf(context);
    const itemsEach = what === "both" ? 2 : 1;
    const reply = beginPacking(context, (hash?.tree.count ?? 0) >= stepElements);
    let count = 0;
    if (hash !== undefined) {
      const { tree, mayHaveOrdinals } = hash;
      const pack = (): void => {
        count += itemsEach;
        if (what !== "values") reply.name(tree);
        if (what === "fields") return;
        if (!tree.locate()) return reply.bulk(hash.fieldValue);
        const { page, valueFrom, valueEnd } = tree;
        reply.bulkFromPage(page, valueFrom + headerBytesOf(page[valueFrom], mayHaveOrdinals), valueEnd);
      };
      if (hash.buffered.nextExpiryMs === 0) checkPackedSize(context, tree.count * itemsEach);
      // The time moves on during a pause, so the expiry of fields must be checked in one piece.
      if (hash.isOrdered || hash.mayHaveExpiredFields) hash.eachField(() => (hash.isLive ? pack() : undefined));
      else yield* visitRange(tree, { from: 0, count: tree.count }, stepElements, pack);
    }
    return what === "both" ? reply.entries("map", count) : reply.items("array", count);
  });

export const largeLrange: StepHandler = ifSliced(function* (context, slot, args) {
  const [first, last] = [parseInteger(arg(args, 1)), parseInteger(arg(args, 2))];
  const tree = findCollection(context, slot, arg(args, 0), LIST)?.tree;
  const size = tree?.count ?? 0;
  const from = Math.max(0, first < 0 ? size + first : first);
  const count = Math.max(0, Math.min(size, (last < 0 ? size + last : last) + 1) - from);
  const stepElements = stepElementsOf(context);
  checkPackedSize(context, count);
  const reply = beginPacking(context, count >= stepElements);
  if (tree !== undefined) yield* visitRange(tree, { from, count }, stepElements, () => reply.value(tree));
  return reply.items("array", count);
});

/** What `largeZrange` needs of a parsed range. */
interface Range<Bounds> {
  readonly bounds: Bounds;
  readonly isReverse: boolean;
  readonly offset: number;
  readonly limit: number;
  readonly withScores: boolean;
}

export type IntervalOf<Bounds> = (
  tree: Cursor,
  bounds: Bounds,
  isReverse: boolean,
) => { readonly from: number; readonly to: number };

/** Implements the ranges by rank and by score. The members of a lexicographical range need not be adjacent. */
export function largeZrange<Bounds extends { readonly by: string }>(
  parse: (args: Args) => Range<Bounds>,
  intervalOf: IntervalOf<Bounds>,
): StepHandler {
  function* read(context: CommandContext, slot: Slot, key: Uint8Array, range: Range<Bounds>): Steps<Reply> {
    const { bounds, isReverse, offset, limit, withScores } = range;
    const tree = findCollection(context, slot, key, SORTED_SET)?.tree;
    const { from, to } =
      tree === undefined || offset < 0 ? { from: 0, to: offset } : intervalOf(tree, bounds, isReverse);
    const left = Math.max(0, to - from - offset);
    const count = limit < 0 ? left : Math.min(limit, left);
    const stepElements = stepElementsOf(context);
    checkPackedSize(context, count * (withScores ? 2 : 1));
    const reply = beginPacking(context, count >= stepElements);
    const ranks = { from: isReverse ? to - 1 - offset : from + offset, count, step: isReverse ? -1 : 1 } as const;
    if (tree !== undefined)
      yield* visitRange(tree, ranks, stepElements, () => {
        reply.name(tree);
        if (withScores) reply.score(scoreOfKey(tree.key));
      });
    return withScores ? reply.entries("pairs", count * 2) : reply.items("array", count);
  }
  return (context, slot, args) => {
    if (context.slices === undefined) return undefined;
    const range = parse(args);
    return range.bounds.by === "member" ? undefined : read(context, slot, arg(args, 0), range);
  };
}
