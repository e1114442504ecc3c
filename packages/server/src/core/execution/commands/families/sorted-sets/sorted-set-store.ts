import type { Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { integer } from "../../machinery/replies/replies.ts";
import type { CommandContext, Reply } from "../../types.ts";
import { Collection } from "../collections/collection.ts";
import { type CollectionType, SORTED_SET } from "../collections/types.ts";
import { SortedSet } from "./sorted-set.ts";

/** Returns an empty collection that will overwrite the key. The key's current value is not read. */
export function openForOverwrite(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  type: CollectionType,
): Collection {
  if (context.exists(slot, key) === undefined) abortCommand();
  return new Collection(context, slot, key, type, null);
}

/** Stores the set that `fill` builds, or deletes the key if that set is empty. Replies with the number of members. */
export function storeSet(context: CommandContext, slot: Slot, key: Uint8Array, fill: (set: SortedSet) => void): Reply {
  const set = new SortedSet(openForOverwrite(context, slot, key, SORTED_SET));
  fill(set);
  const { count } = set.tree;
  if (count > 0) set.collection.save();
  else context.delete(slot, key);
  return integer(count);
}
