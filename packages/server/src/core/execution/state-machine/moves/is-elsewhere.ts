import { isInRange, type Slot } from "../../../base/index.ts";
import type { ShardState } from "../feature.ts";

/** Whether the slot has left the shard, or is locked for a handover, which the new owner may already have applied. */
export function isElsewhere({ ownership, participant }: ShardState, slot: Slot): boolean {
  const locked = participant.lockingBatch?.range;
  return ownership.excludes(slot) || (locked !== undefined && isInRange(locked, slot));
}
