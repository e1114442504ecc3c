import {
  type GroupId,
  groupId,
  SLOT_COUNT,
  type Slot,
  slot as toSlot,
  withMultiSlotFlag,
} from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { errorReply } from "../replies/errors.ts";
import type { DerivedKeys } from "../spec/key-specs.ts";
import { slotOfKey } from "./slots.ts";

type ShardOf = (slot: Slot) => GroupId | undefined;

const OPEN = 0x7b;
const CLOSE = 0x7d;

/** Maps all slots to the same shard. The coordinator uses this, because it can run a command on any keys. */
export const ONE_SHARD: ShardOf = () => groupId(1);

/** True if the slots belong to more than one shard. This may look at every slot, so callers should cache the result. */
export function hasOtherShards(shardOf: ShardOf): boolean {
  if (shardOf === ONE_SHARD) return false;
  const last = shardOf(toSlot(SLOT_COUNT - 1));
  for (let slot = 0; slot < SLOT_COUNT; slot += 1) if (shardOf(toSlot(slot)) !== last) return true;
  return false;
}

/** Returns the slot of all keys with this prefix, or undefined if the prefix has no hash tag. */
function slotOfPrefix(prefix: Uint8Array): Slot | undefined {
  const open = prefix.indexOf(OPEN);
  return open >= 0 && prefix.indexOf(CLOSE, open) > open + 1 ? slotOfKey(prefix) : undefined;
}

const spreadKeys = (option: string): Reply =>
  errorReply(
    "CROSSSLOT",
    `Keys in request don't hash to the same slot: the ${option} pattern can name keys in other slots. ` +
      "Put the first key's {hash tag} into the pattern, before its *.",
  );

/**
 * Extends the slot of a command's declared keys to its derived keys. Returns a CROSSSLOT error unless all keys that the
 * command may read are certain to be in one shard or, without `shardOf`, in one slot.
 */
export function slotWithDerivedKeys(
  slot: Slot,
  derived: readonly DerivedKeys[],
  shardOf: ShardOf | undefined,
): Slot | Reply {
  let spansSlots = false;
  let isOnlyShard: boolean | undefined;
  for (const { option, prefix } of derived) {
    const other = slotOfPrefix(prefix);
    if (other === slot) continue;
    if (shardOf === undefined) return spreadKeys(option);
    if (other === undefined) isOnlyShard ??= !hasOtherShards(shardOf);
    if (other === undefined ? isOnlyShard === false : shardOf(other) !== shardOf(slot)) return spreadKeys(option);
    spansSlots = true;
  }
  return spansSlots ? withMultiSlotFlag(slot) : slot;
}
