/** Why a node has sent a request to the coordinator. The metric's help text explains the values. */
export type CoordinationReason = "keys" | "script" | "joined" | "pipeline" | "escalated" | "other";

/** Why a request has waited for earlier ones of its connection. */
export type StallReason = "cross_shard" | "saturated" | "slot" | "ordered" | "script" | "read_write" | "other";

/** What `ordered-pipelines yes` has cost a node's clients. The names of these fields are public. */
export interface OrderCounts {
  /** The commands that went to the coordinator only to stay in order, from proxies and from other clients. */
  proxiedCommands: number;
  directCommands: number;
  /** The requests of cluster clients that have waited for another shard. */
  clusterStalls: number;
}

/** Counts the requests of this node's clients that did not go straight to their shards. */
export interface PathCounts {
  readonly coordinated: Record<CoordinationReason, number>;
  readonly stalls: Record<StallReason, number>;
  /** The requests that have joined others at the coordinator under `ordered-pipelines no`. */
  joinedByDefault: number;
  readonly order: OrderCounts;
  /** The rounds of proxies that used several slots, but that a proxy would split if those were in several shards. */
  splittableRounds: number;
}

export const newPathCounts = (): PathCounts => ({
  coordinated: { keys: 0, script: 0, joined: 0, pipeline: 0, escalated: 0, other: 0 },
  stalls: { cross_shard: 0, saturated: 0, slot: 0, ordered: 0, script: 0, read_write: 0, other: 0 },
  joinedByDefault: 0,
  order: { proxiedCommands: 0, directCommands: 0, clusterStalls: 0 },
  splittableRounds: 0,
});
