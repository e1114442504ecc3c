/** The number of shards that the command line and the status recommend (docs/guide/sizing.md). */
import { GROUPS_PER_NODE_MAX, SLOT_COUNT } from "../../base/index.ts";

/** From this share of requests with several slots on, two-phase commit costs more than further shards gain. */
export const MULTI_SLOT_SHARE_MAX = 0.01;
/** A lost replica is copied as a whole, and its shard tolerates one failure less until then. */
export const SHARD_BYTES_MAX: number = 32 * 1024 ** 3;

export interface ClusterShape {
  readonly nodes: number;
  readonly replicas: number;
  /** The logical size of all data. */
  readonly dataBytes?: number | undefined;
  /** The share of the requests whose keys are in several slots, from 0 to 1. */
  readonly multiSlotShare?: number | undefined;
}

export interface ShardRecommendation {
  readonly shards: number;
  /** The input that has decided the number. */
  readonly reason: "nodes" | "multi-slot" | "data";
}

/**
 * Recommends the fewest shards that give every node a replica, because much of a node's work is per entry and per
 * message, and fewer shards batch better. Much data needs a multiple of that number.
 */
export function recommendShards({
  nodes,
  replicas,
  dataBytes = 0,
  multiSlotShare = 0,
}: ClusterShape): ShardRecommendation {
  const copysets = Math.max(1, Math.ceil(nodes / replicas));
  if (dataBytes <= SHARD_BYTES_MAX && multiSlotShare >= MULTI_SLOT_SHARE_MAX)
    return { shards: 1, reason: "multi-slot" };
  const perCopyset = Math.ceil(dataBytes / SHARD_BYTES_MAX / copysets);
  if (perCopyset <= 1) return { shards: copysets, reason: "nodes" };
  // Half of each node's limit stays free for the replicas of lost nodes.
  const shardsMax = Math.min(SLOT_COUNT, Math.floor((Math.max(1, nodes / replicas) * GROUPS_PER_NODE_MAX) / 2));
  return { shards: Math.min(copysets * perCopyset, shardsMax), reason: "data" };
}
