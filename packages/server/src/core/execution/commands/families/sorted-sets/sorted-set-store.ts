import type { Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import type { CommandContext } from "../../types.ts";
import { Collection } from "../collections/collection.ts";
import type { CollectionType } from "../collections/types.ts";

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
