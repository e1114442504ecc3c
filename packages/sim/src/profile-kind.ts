import type { StoreOptions } from "sherd/core/storage/store";
import type { WorkloadNames } from "./workload/index.ts";

/**
 * The settings that all runs of a profile share. `drawProfile` derives each run's parameters from them and the seed.
 */
export interface ProfileKind {
  /** A short description. */
  readonly what: string;
  /** The possible fault kinds. `share` is the probability that a run enables a given kind, or a list to draw it from. */
  readonly faults: readonly string[];
  readonly share: number | readonly number[];
  /** The share of runs that use LevelDB, which is slower to simulate than the in-memory engine. */
  readonly leveldb: number;
  /** How often a whole run has slow links and lost, delayed or duplicated messages: never, sometimes or mostly. */
  readonly network: "good" | "any" | "bad";
  /** The minimum and maximum time between two faults. Drawn from the seed by default. */
  readonly everyMs?: readonly [number, number];
  /** The faults last at least this long, regardless of the number of commands sent. */
  readonly faultsMsMin?: number;
  /** The optional workloads of every run. They are drawn from the seed by default. */
  readonly workloads?: WorkloadNames;
  /** The number of ordinary clients. Drawn from the seed by default. */
  readonly clients?: number;
  /** The share of runs in which nodes join, leave and fail permanently. These runs use only `WITH_MEMBERS` faults. */
  readonly members?: number;
  /** In runs with membership changes, several operators make changes concurrently. */
  readonly rivals?: true;
  /** In runs with membership changes, a disk loses rows at this point. By default, the seed decides whether and when. */
  readonly corruptsMember?: "before a join" | "after a join";
  /** The share of runs with tiny limits for commands, sessions and time slices. Defaults to 0.4. */
  readonly tinyLimits?: number;
  /** The targeted fault kinds, each with the probability that a run enables it. */
  readonly targeted?: Readonly<Record<string, number>>;
  /** Clients write so much and for so long that a node needs a snapshot after a few seconds of downtime. */
  readonly compacting?: true;
  /** The share of runs in which ordinary writes are large enough to be forwarded and logged in parts. */
  readonly parts?: number;
  /** Every run starts with the last release, and its clients keep working until the upgrade has taken effect. */
  readonly upgrades?: true;
  /** The run draws its numbers of nodes, shards and replicas, and its settings. */
  readonly drawsCluster?: true;
  /** After the other faults, one node fails until the others have shown that they serve without it. */
  readonly hasLastingFault?: true;
  /** The share of runs with a continuous backup. With 1, it is the only workload. */
  readonly archive?: number;
  /** The share of those runs in which a standby follows the archive. The others restore it. */
  readonly standby?: number;
  /** The share of runs with caches above `max-data-size`, instead of the other workloads. */
  readonly eviction?: number;
  /** The share of runs with publishers and subscribers. With 1, they are the only workload, and keyspace events are checked too. */
  readonly pubsub?: number;
  /** The shares of runs in which searches are the only workload, and of the other runs in which they join the others. */
  readonly search?: { readonly alone: number; readonly beside: number };
  /** The share of runs in which all limits of a node are tiny. */
  readonly tight?: number;
  /** The share of runs that do not slow writes down, so that they reach the hard limits of the memtable and LSM level 0. */
  readonly withoutBackpressure?: number;
  /** Options of the store that replace the drawn ones. */
  readonly store?: Partial<StoreOptions>;
  /** The disks of a majority may be corrupted. */
  readonly beyondBudget?: true;
  /** The share of runs with the workloads over several shards. Defaults to a third. */
  readonly transactions?: number;
  /** The share of runs in which an operator moves slots. */
  readonly moves?: number;
  /** The share of runs in which an operator switches read leases on and off. Their clocks drift by at most 5 %. */
  readonly leases?: number;
  /** The share of runs in which clients of the RESP port use proxies. With 1, impatient clients are the only workload. */
  readonly proxies?: number;
  /** The share of runs in which a few requests are enough to attract a leader. */
  readonly eagerLeaders?: number;
  /** Clients that retry a write until they know its outcome: the share of runs that have them, and their number. */
  readonly retryingClients?: { readonly share: number; readonly count: number };
}
