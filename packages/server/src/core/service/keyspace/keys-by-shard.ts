import { type GroupId, type Slot, withMultiSlotFlag } from "../../base/index.ts";
import { slotOfKey } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";

/** The keys of a blocking command that one shard has. */
export interface ShardKeys {
  /** The slot of the first key. It has the multi-slot flag if the keys are in several slots. */
  slot: Slot;
  /** The positions of these keys among all keys, in ascending order. */
  readonly positions: number[];
}

/** Keys whose slots have no owner are listed under `undefined`. */
export function keysByShard(keys: readonly Uint8Array[], node: NodeApi): Map<GroupId | undefined, ShardKeys> {
  const parts = new Map<GroupId | undefined, ShardKeys>();
  for (const [position, key] of keys.entries()) {
    const slot = slotOfKey(key);
    const group = node.shardOf(slot);
    const part = parts.get(group) ?? { slot, positions: [] };
    parts.set(group, part);
    if (slot !== part.slot) part.slot = withMultiSlotFlag(part.slot);
    part.positions.push(position);
  }
  return parts;
}
