/**
 * The keyspace statistics that INFO reports for all shards of a node. They belong to the process, are not replicated,
 * and only grow.
 */
export class KeyspaceStatistics {
  /** Lookups by reads on this node that found their key. */
  hits = 0;
  /** Lookups by reads on this node whose key was missing or had expired. */
  misses = 0;
  /**
   * Expired keys that were deleted or replaced by entries that this node proposed. Each is counted once in the cluster.
   */
  expired = 0;
  /** Keys that were evicted by entries that this node proposed. */
  evicted = 0;
}
