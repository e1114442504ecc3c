import type { Slot } from "sherd/core/base";
import type { Cluster } from "./cluster.ts";
import type { SimHost } from "./node/index.ts";
import type { Profile } from "./profile.ts";
import type { Recovery } from "./recovery.ts";
import type { Referee } from "./referee/index.ts";
import type { World } from "./world/index.ts";

/** What a general run offers to its workloads. */
export interface Stage {
  readonly world: World;
  readonly cluster: Cluster;
  readonly profile: Profile;
  readonly recovery: Recovery;
  readonly referee: Referee;
  /** See `RunOptions`. */
  readonly steps: number;
  /** All hosts, also those that are no members at present. */
  readonly hosts: readonly SimHost[];
  /** The members whose disks are intact. The other nodes need not be available, but must not serve wrong data. */
  readonly intactHosts: () => readonly SimHost[];
  /** Asks for another shard, if the run moves slots. */
  readonly addShard: () => void;
}

/** Clients with their checks. A run creates them before its nodes start, and calls the methods in this order. */
export interface Workload {
  /** Most moves should include this slot. */
  readonly favouriteSlot: Slot | undefined;
  /** The faults end when this is true for all workloads. */
  readonly hasDoneEnough: boolean;
  start(): void;
  /** The faults have ended. Work in flight may go on. */
  stop(): void;
  /** Reads the final state. The cluster has recovered, and its replicas are compared afterwards. */
  finish(): void;
  check(): void;
  /** Undoes any patch of a production class. It is also called after a violation. */
  close?(): void;
}
