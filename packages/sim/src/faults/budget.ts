import type { GroupId, NodeId } from "sherd/core/base";
import type { ClusterMap } from "sherd/core/replication/cluster";

/** What the checkers need to know about the disk corruption in a run. */
interface DataLosses {
  /**
   * The nodes whose disk may have lost or corrupted acknowledged data. Such a node may refuse to start, exit with a
   * corruption error, or stop a replica, at any time and permanently. It must never serve or replicate a wrong value.
   */
  readonly nodesWithDataLoss: ReadonlySet<NodeId>;
  /** The groups that have a replica on such a node. */
  readonly groupsWithDataLoss: ReadonlySet<GroupId>;
  /**
   * Whether some group has no majority of intact disks. Its data may then be unavailable forever. It must still never
   * serve wrong data or silently omit acknowledged writes.
   */
  readonly budgetExceeded: boolean;
}

/**
 * Limits which disks a run may corrupt. Within the budget, they are a minority of every group. A disk that was
 * corrupted once counts as unreliable for the rest of the run.
 */
export class Budget implements DataLosses {
  readonly nodesWithDataLoss: Set<NodeId> = new Set();
  readonly groupsWithDataLoss: Set<GroupId> = new Set();
  readonly #groups: ReadonlyMap<GroupId, readonly NodeId[]>;
  readonly #unlimited: boolean;

  /** `unlimited` allows a run to exceed the budget. */
  constructor(plan: ClusterMap, unlimited: boolean) {
    this.#groups = membersByGroup(plan);
    this.#unlimited = unlimited;
  }

  get budgetExceeded(): boolean {
    return [...this.#groups.values()].some((members) => this.#dataLossesAmong(members) * 2 >= members.length);
  }

  /**
   * Marks the node's disk as unreliable if the budget allows it, and returns whether it does. With "minority", the
   * limit applies even to an unlimited run.
   */
  spend(node: NodeId, limit?: "minority"): boolean {
    if (this.nodesWithDataLoss.has(node)) return true;
    for (const members of this.#groups.values()) {
      if (this.#unlimited && limit === undefined) break;
      if (members.includes(node) && (this.#dataLossesAmong(members) + 1) * 2 >= members.length) return false;
    }
    this.nodesWithDataLoss.add(node);
    for (const [group, members] of this.#groups) if (members.includes(node)) this.groupsWithDataLoss.add(group);
    return true;
  }

  #dataLossesAmong(members: readonly NodeId[]): number {
    return members.filter((member) => this.nodesWithDataLoss.has(member)).length;
  }
}

function membersByGroup(plan: ClusterMap): Map<GroupId, readonly NodeId[]> {
  const groups = new Map<GroupId, readonly NodeId[]>([[0 as GroupId, plan.metaReplicas.map(({ node }) => node)]]);
  for (const { group, replicas } of plan.shards)
    groups.set(
      group,
      replicas.map(({ node }) => node),
    );
  // The coordinator's shard is added later. It gets the next group id, and a replica on every node of the plan.
  groups.set((plan.shards.length + 1) as GroupId, [...plan.nodes.keys()]);
  return groups;
}
