import type { GroupId } from "../core/base/index.ts";
import type { MoveState } from "../core/node/index.ts";
import { type ClusterMap, movesTo, type SlotMove, slotCountOf } from "../core/replication/cluster/index.ts";

/** The progress of an order to move slots. */
export interface ReshardSummary {
  readonly slots: number;
  readonly slotsLeft: number;
  /** An estimate. Undefined if the size of a source is unknown, or if the copy has exceeded the estimate. */
  readonly bytesLeft: number | undefined;
  /** The rate limit. */
  readonly bytesPerSecond: number;
  /** Undefined between two transfers, and if the coordinator has not replied. */
  readonly transfer: MoveState["transfer"];
}

/** A shard's slots and size, as far as the size is known. */
export interface SizedShard extends Pick<ClusterMap["shards"][number], "group" | "slots"> {
  readonly bytes?: number | undefined;
}

/** Estimates the bytes of the moves, as if all slots of a shard had the same size. */
export function bytesOfMoves(moves: readonly SlotMove[], shards: readonly SizedShard[]): number | undefined {
  const perSlot = new Map<GroupId, number>();
  for (const { group, slots, bytes } of shards) {
    if (bytes !== undefined && slots.length > 0) perSlot.set(group, bytes / slotCountOf(slots));
  }
  const sum = moves.reduce((bytes, move) => bytes + slotCountOf([move]) * (perSlot.get(move.source) ?? Number.NaN), 0);
  return Number.isNaN(sum) ? undefined : Math.round(sum);
}

export function summarizeReshard(
  map: ClusterMap,
  shards: readonly SizedShard[],
  transfer: MoveState["transfer"],
): ReshardSummary | undefined {
  if (map.reshard === undefined) return undefined;
  const { target, bytesPerSecond, slots = 0 } = map.reshard;
  const moves = movesTo(map, target);
  const slotsLeft = slotCountOf(moves);
  const bytes = bytesOfMoves(moves, shards);
  const copied = transfer?.source === undefined ? 0 : transfer.bytes;
  // If more than the estimate has been copied, the slots are larger than the average, by an unknown amount.
  const bytesLeft = bytes === undefined || copied > bytes ? undefined : bytes - copied;
  return { slots: Math.max(slots, slotsLeft), slotsLeft, bytesLeft, bytesPerSecond, transfer };
}
