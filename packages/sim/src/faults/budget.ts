import type { NodeId } from "sherd/core/base";
import { type ClusterMap, placementsOf } from "sherd/core/replication/cluster";

/**
 * Limits which disks a run may corrupt. Within the budget, they are a minority of the smallest group, because a new group
 * may be placed on any nodes. A disk that was corrupted once counts as unreliable for the rest of the run.
 */
export class Budget {
  /**
   * The nodes whose disk may have lost or corrupted acknowledged data. Such a node may refuse to start, exit with a
   * corruption error, or stop a replica, at any time and permanently. It must never serve or replicate a wrong value.
   */
  readonly nodesWithDataLoss: Set<NodeId> = new Set();
  readonly #minority: number;
  readonly #unlimited: boolean;

  /** `unlimited` allows a run to exceed the budget. */
  constructor(plan: ClusterMap, unlimited: boolean) {
    this.#minority = Math.min(...placementsOf(plan).map(({ replicas }) => Math.floor((replicas.length - 1) / 2)));
    this.#unlimited = unlimited;
  }

  /**
   * Whether some group may lack a majority of intact disks. Its data may then be unavailable forever. It must still never
   * serve wrong data or silently omit acknowledged writes.
   */
  get budgetExceeded(): boolean {
    return this.nodesWithDataLoss.size > this.#minority;
  }

  /**
   * Marks the node's disk as unreliable if the budget allows it, and returns whether it does. With "minority", the
   * limit applies even to an unlimited run.
   */
  spend(node: NodeId, limit?: "minority"): boolean {
    const { nodesWithDataLoss: spent } = this;
    if (spent.size < this.#minority || (this.#unlimited && limit === undefined)) spent.add(node);
    return spent.has(node);
  }
}
