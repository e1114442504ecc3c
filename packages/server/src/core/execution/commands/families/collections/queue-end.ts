/** A list or sorted set as a queue, for the read-ahead of the state machine. Nothing here affects a command's result. */

import type { Slot } from "../../../../base/index.ts";
import { CommandAborted } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import type { CommandContext, PoppedEnd } from "../../types.ts";
import { findCollection } from "./collection.ts";
import { LIST, SORTED_SET } from "./types.ts";

export interface QueueEnd extends PoppedEnd {
  readonly slot: Slot;
  readonly key: Uint8Array;
}

/**
 * Visits the elements that will be popped after `from` and until `to` others, in that order, until `visit` returns
 * false. It also stops before a list element of more than `bytesMax`. Like a handler, it aborts at a cache miss.
 */
export function peekQueue(
  context: CommandContext,
  { slot, key, kind, isLast }: QueueEnd,
  [from, to]: readonly [number, number],
  bytesMax: number,
  visit: (element: Uint8Array) => boolean,
): void {
  const isList = kind === RowKind.list;
  const tree = findCollection(context, slot, key, isList ? LIST : SORTED_SET)?.tree;
  if (tree === undefined) return;
  const end = Math.min(to, tree.count);
  const rankOf = (at: number): number => (isLast ? tree.count - 1 - at : at);
  let at = from;
  try {
    for (; at < end; at += 1) {
      tree.seekAt(rankOf(at));
      if (tree.valueLength > bytesMax || !visit(isList ? tree.value : tree.name)) return;
    }
  } catch (error) {
    if (error instanceof CommandAborted) for (at += 1; at < end; at += 1) tree.prefetchAt(rankOf(at));
    throw error;
  }
}
