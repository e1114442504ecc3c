import type { GroupId } from "../../../base/index.ts";
import type { RowKey } from "../../../storage/store/index.ts";
import type { AccessTable } from "./access-table.ts";

export type EvictionPolicy = `${"volatile" | "allkeys"}-${"lru" | "lfu" | "random"}` | "volatile-ttl";

export const isVolatile = (policy: EvictionPolicy): boolean => policy.startsWith("volatile");

/** A key that the policy allows to evict. Its slot names the physical database. */
export interface Candidate extends RowKey {
  readonly version: number;
  readonly expiresAtMs: number;
  /** The logical size. */
  readonly bytes: number;
  /** The value has pages that must be read to know its size. */
  readonly isSizeGuessed: boolean;
  /** The value is a string or a Bloom filter with pages. Its guessed size leaves them out. */
  readonly mayBeSparse: boolean;
  /** Keys with a higher score are evicted first. Scores of different shards are comparable. */
  readonly score: number;
}

/** A shard's estimate of its evictable bytes by score. */
export interface ScoreHistogram {
  readonly policy: EvictionPolicy;
  /** The buckets that are not empty (see `bucketOf`). */
  readonly buckets: readonly (readonly [bucket: number, bytes: number])[];
  /** The estimate includes a recent sweep over all evictable keys. */
  readonly isComplete: boolean;
}

/** What a shard's leader tells the other nodes. */
export interface EvictionReport {
  readonly hasEvictableKeys: boolean;
  /** Undefined unless the leader has sampled keys recently. */
  readonly histogram?: ScoreHistogram | undefined;
}

/** What one shard should evict now. */
export interface EvictionPlan {
  /** Keys in higher buckets may be evicted, and `cutoffFraction` of the keys in this one. */
  readonly cutoff: number;
  readonly cutoffFraction: number;
  /** The shard's share of the cluster's bytes that may be evicted, from 0 to 1. */
  readonly share: number;
  /** The size of the shard's next batch. */
  readonly bytes: number;
  /** The cutoff would be lower if all histograms were complete. */
  readonly awaitsSweeps: boolean;
}

/** What eviction needs of the node. */
export interface EvictionServices {
  /** Both are undefined unless the cluster has a ceiling and a policy that evicts. */
  readonly policy: EvictionPolicy | undefined;
  readonly accesses: AccessTable | undefined;
  /** The data is above the ceiling, or has been in the last seconds. */
  readonly isAtCeiling: boolean;
  /** The node calls `report` whenever it reports the size of the shard. */
  setReporter(group: GroupId, report: (() => EvictionReport) | undefined): void;
  /** Updates the sizes in this iteration of the event loop, so that the next batches do not free the same bytes again. */
  onEvicted(): void;
  /** Returns undefined if no shard should evict now. */
  planFor(group: GroupId): EvictionPlan | undefined;
  /** Tells whether this node knows all changes of the settings that were acknowledged before the call. */
  confirmSettings(done: (areCurrent: boolean) => void): void;
  /** Returns a number in [0, 1). */
  random(): number;
}
