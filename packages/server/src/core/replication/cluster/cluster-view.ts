import { type GroupId, META_GROUP, type NodeId, type ReplicaId, type Term } from "../../base/index.ts";
import { Balancer } from "./balancer.ts";
import { kindOf, plannedNodesOf, type Rank, sortedByRank } from "./loads.ts";
import {
  countDeclaredMachines,
  MAJORITY_MACHINES_MIN,
  metaGroupSize,
  metaReplicaCount,
  stayingNodesOf,
} from "./machines.ts";
import type { MembershipDraft } from "./membership-draft.ts";
import { type SpreadOf, spreadsOf } from "./spread.ts";
import type { ReplicaInfo } from "./types.ts";

/** A node that has been unreachable for longer than this is not merely restarting. */
const RESTART_MS_MAX = 10 * 60 * 1_000;

/**
 * Identifies a Raft configuration of a group by the leader's term and the number of changes that this leader has seen.
 */
export interface ConfigurationVersion {
  readonly term: Term;
  readonly changes: number;
}

/** A leader's report on the members of its group. */
export interface GroupReport extends ConfigurationVersion {
  readonly group: GroupId;
  readonly leader: ReplicaId;
  readonly voters: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  /** True during joint consensus, and while a restart could bring back a configuration with a removed voter. */
  readonly joint: boolean;
  /** Members that replied recently, including the leader. */
  readonly active: readonly ReplicaId[];
  /** Members whose log has reached a recent index of the leader's log. */
  readonly caughtUp: readonly ReplicaId[];
  /** The active members that can answer searches, and those that are building indexes. It is absent without indexes. */
  readonly searchable?: readonly ReplicaId[];
  readonly indexing?: readonly ReplicaId[];
}

export const isCurrent = ({ leader, active, caughtUp }: GroupReport, replica: ReplicaId): boolean =>
  replica === leader || (active.includes(replica) && caughtUp.includes(replica));

export interface Observations {
  readonly reports: ReadonlyMap<GroupId, GroupReport>;
  /** Replicas that their nodes report as corrupt: they have discarded their rows and only vote. */
  readonly corrupt: ReadonlySet<ReplicaId>;
  /** True once no node has changed its machine for a while. Repairs wait for that. */
  readonly areMachinesStable?: boolean;
  /** The nodes that have joined so recently that others of their machine may be about to follow. */
  readonly newNodes?: Pick<ReadonlySet<NodeId>, "has">;
  isUp(node: NodeId): boolean;
  /** How long the node has been unreachable, or 0 if it is reachable. */
  unreachableMs(node: NodeId): number;
}

/** The controller's view of the cluster: which nodes stay, which are up, and how many replicas each hosts. */
export class ClusterView {
  readonly draft: MembershipDraft;
  readonly observed: Observations;
  readonly staying: readonly NodeId[];
  /** The replaced nodes whose successors have not joined yet. They count toward a group's wanted size. */
  readonly vacancies: readonly NodeId[];
  readonly spreadOf: SpreadOf;
  readonly #staying: ReadonlySet<NodeId>;

  constructor(draft: MembershipDraft, observed: Observations) {
    this.draft = draft;
    this.observed = observed;
    const { leaving, copies } = draft.membership;
    this.staying = stayingNodesOf(draft.map);
    this.#staying = new Set(this.staying);
    this.spreadOf = spreadsOf(draft.map, copies);
    this.vacancies = leaving
      .filter(
        ({ why, successor, elsewhere }) => why === "replaced" && successor === undefined && elsewhere === undefined,
      )
      .map(({ node }) => node);
  }

  stays({ node, leaves }: ReplicaInfo): boolean {
    return leaves === undefined && this.#staying.has(node);
  }

  /** True if automatic replacement is on, and the node has been unreachable for as long as that allows. */
  isOverdue(node: NodeId): boolean {
    const { replaceAfterMs } = this.draft.membership;
    return replaceAfterMs !== undefined && this.observed.unreachableMs(node) >= replaceAfterMs;
  }

  wantedReplicaCount(group: GroupId): number {
    const { map, membership } = this.draft;
    const nodes = Math.max(1, this.staying.length + this.vacancies.length);
    if (group !== META_GROUP) return Math.min(membership.copies, nodes);
    if (this.observed.areMachinesStable === true || countDeclaredMachines(map) === 0) {
      return metaGroupSize(map, [...this.staying, ...this.vacancies]);
    }
    // The number of machines may be about to change again, so the group keeps its size for now.
    const size = plannedNodesOf({ replicas: map.metaReplicas }).length;
    return metaReplicaCount(Math.min(nodes, Math.max(MAJORITY_MACHINES_MIN, size)), membership);
  }

  balancer(moving: ReadonlySet<GroupId>): Balancer {
    return new Balancer(this.draft, this.spreadOf, this.observed.areMachinesStable === true, moving);
  }

  /** Ranks nodes as hosts of the group: by zones and machines, then by their own replicas, then by copysets. */
  fitness(group: GroupId): (node: NodeId) => Rank {
    const { draft } = this;
    const hosts = plannedNodesOf({ replicas: draft.replicasOf(group) }).filter((node) => this.staying.includes(node));
    return (node) => [
      this.spreadOf(group).crowding(node, hosts),
      ...draft.loads.rank(kindOf(draft.map, group), node, hosts),
      draft.loads.all.on(node),
    ];
  }

  /** False if the node's machine has another replica of the group that will remain, and may have only one. */
  mayHost(group: GroupId, node: NodeId): boolean {
    const remaining = this.draft
      .replicasOf(group)
      .filter((one) => this.stays(one) && !this.observed.corrupt.has(one.replica));
    return this.spreadOf(group).allows(
      node,
      remaining.map((one) => one.node),
    );
  }

  /** Returns the best reachable node for another replica of the group. */
  nodeFor(group: GroupId): NodeId | undefined {
    const taken = new Set(this.draft.replicasOf(group).map(({ node }) => node));
    const free = this.staying.filter(
      (node) => !taken.has(node) && this.observed.isUp(node) && this.mayHost(group, node),
    );
    const nodes = sortedByRank(free, this.fitness(group));
    const lost = this.draft.membership.leaving.filter(({ node, why }) => why === "replaced" && taken.has(node));
    if (lost.length === 0 || !this.spreadOf(group).isStrict) return nodes[0];
    // Each successor gets its predecessor's replicas. Otherwise the first to start would get those of the whole machine.
    const own = nodes.find((node) => lost.some(({ successor }) => successor === node));
    return own ?? nodes.find((node) => this.observed.newNodes?.has(node) !== true);
  }

  /** True if a node that could host another replica of the group is down, but may be back soon. */
  expectsNodeFor(group: GroupId): boolean {
    const { draft, observed } = this;
    return this.staying
      .filter((node) => !observed.isUp(node) && !this.isOverdue(node) && observed.unreachableMs(node) < RESTART_MS_MAX)
      .some((node) => draft.replicasOf(group).every((one) => one.node !== node) && this.mayHost(group, node));
  }

  /** Returns those of `voters` that are on the replica's machine, if that machine may have only one voter. */
  conflictsOf(group: GroupId, replica: ReplicaId, voters: readonly ReplicaId[]): ReplicaId[] {
    const members = this.draft.replicasOf(group);
    const node = members.find((one) => one.replica === replica)?.node;
    if (node === undefined) return [];
    return members
      .filter((one) => voters.includes(one.replica) && this.spreadOf(group).conflicts(node, one.node))
      .map((one) => one.replica);
  }

  /**
   * True if the corrupt replica may be removed without a replacement: no other node can host one, and a majority of the
   * remaining voters is active and caught up.
   */
  mayRemoveWithoutReplacement(report: GroupReport, corrupt: ReplicaId): boolean {
    const { group, leader, voters } = report;
    if (corrupt === leader || this.nodeFor(group) !== undefined) return false;
    const others = voters.filter((voter) => voter !== corrupt);
    const ready = others.filter((voter) => isCurrent(report, voter));
    return ready.length * 2 > others.length;
  }
}
