/** Stores the result of a set operation, in steps (see `machinery/runtime/steps.ts`). */

import { rulesAt, type Slot, type Steps } from "../../../../../base/index.ts";
import { ElementBatch, type ElementList } from "../../../../../storage/btree/index.ts";
import { integer } from "../../../machinery/replies/replies.ts";
import { beforeCommit } from "../../../machinery/runtime/steps.ts";
import type { CommandContext, Reply } from "../../../types.ts";
import { SCORE_KEY_BYTES } from "../../sorted-sets/score.ts";
import { SortedSet } from "../../sorted-sets/sorted-set.ts";
import { openForOverwrite } from "../../sorted-sets/sorted-set-store.ts";
import type { Collection } from "../collection.ts";
import { type CollectionType, SET, SORTED_SET } from "../types.ts";
import { commit, load, loadSortedSet } from "./trees.ts";

/** Saves a collection that overwrites its key, or deletes the key if it is empty. Replies with its size. */
export function commitOverwrite(collection: Collection): Reply {
  const { context, slot, key, tree } = collection;
  if (tree.count > 0) commit(collection);
  else {
    beforeCommit(context, slot, key);
    context.delete(slot, key);
  }
  return integer(tree.count);
}

/** `members` are in hash order. For a sorted set, their values are score keys. */
export function* storeMembers(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  type: CollectionType,
  members: ElementList,
): Steps<Reply> {
  const set = openForOverwrite(context, slot, key, type);
  if (!rulesAt(context.level).runsLargeWritesInSteps) fillAtOnce(set, members);
  else if (type === SET) yield* load(set, 0, members, members.insertionOrder());
  else yield* loadSortedSet(set, members, members.insertionOrder());
  return commitOverwrite(set);
}

/** Stores a sorted set of members that have their scores as keys, in any order. */
export function* storeByScore(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  members: ElementBatch,
): Steps<Reply> {
  const set = openForOverwrite(context, slot, key, SORTED_SET);
  yield* new SortedSet(set).fillByScore(members);
  return commitOverwrite(set);
}

/** Earlier levels choose other separators for a few pages, which depend on how `ElementBatch` lays out its bytes. */
function fillAtOnce(set: Collection, members: ElementList): void {
  const batch = new ElementBatch(members.keyBytes, 8, set.type === SET ? 0 : SCORE_KEY_BYTES);
  for (let at = 0; at < members.count; at += 1) batch.add(members.keyOf(at), members.nameOf(at), members.valueOf(at));
  if (set.type === SET) set.tree.bulkLoad(batch, batch.insertionOrder());
  else new SortedSet(set).fill(batch);
}
