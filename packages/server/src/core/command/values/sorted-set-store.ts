import type { Slot } from "../../base/index.ts";
import { missPage } from "../../tree/index.ts";
import { integer } from "../replies.ts";
import type { CommandContext, Reply } from "../types.ts";
import { SortedSet } from "./sorted-set.ts";
import { SORTED_SET } from "./types.ts";
import { Value, type ValueType } from "./value.ts";

/** A new value in the place of whatever the key holds: nothing of that is looked at. */
export function replacing(context: CommandContext, slot: Slot, key: Uint8Array, type: ValueType): Value {
  if (context.exists(slot, key) === undefined) missPage();
  return new Value(context, slot, key, type, null);
}

/** Stores what `fill` puts into an empty set, or deletes the key if that is nothing. Answers how many members there are. */
export function storeSet(context: CommandContext, slot: Slot, key: Uint8Array, fill: (set: SortedSet) => void): Reply {
  const set = new SortedSet(replacing(context, slot, key, SORTED_SET));
  fill(set);
  const { count } = set.tree;
  if (count > 0) set.value.save();
  else context.delete(slot, key);
  return integer(count);
}
