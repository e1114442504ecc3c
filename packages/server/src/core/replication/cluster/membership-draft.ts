import type { GroupId, NodeId, ReplicaId } from "../../base/index.ts";
import { kindOf, Loads, plannedNodesOf } from "./loads.ts";
import {
  FORMER_NODES_MAX,
  type MembersChange,
  membershipOf,
  type Placement,
  placementsOf,
  REMOVED_REPLICAS_MAX,
} from "./membership.ts";
import { type ClusterMap, type LeavingNode, type Membership, type NodeInfo, type ReplicaInfo } from "./types.ts";

/**
 * A mutable copy of the map's nodes, replicas and membership. The caller edits the draft, and then proposes `change`.
 */
export class MembershipDraft {
  readonly #map: ClusterMap;
  readonly #before: Membership;
  readonly #nodes: Map<NodeId, NodeInfo>;
  readonly #placements: Map<GroupId, readonly ReplicaInfo[]>;
  #membership: Omit<Membership, "version">;
  #changed = false;
  #loads: Loads | undefined;

  constructor(map: ClusterMap) {
    this.#map = map;
    this.#before = membershipOf(map);
    const { version: _version, ...membership } = this.#before;
    this.#membership = membership;
    this.#nodes = new Map(map.nodes);
    this.#placements = new Map(placementsOf(map).map(({ group, replicas }) => [group, replicas]));
  }

  /** The resulting change, or undefined if nothing was changed. */
  get change(): MembersChange | undefined {
    if (!this.#changed) return undefined;
    return {
      expected: this.#before.version,
      nodes: [...this.#nodes.values()],
      placements: this.placements,
      membership: this.#membership,
    };
  }

  get placements(): Placement[] {
    return [...this.#placements].map(([group, replicas]) => ({ group, replicas }));
  }

  get membership(): Omit<Membership, "version"> {
    return this.#membership;
  }

  replicasOf(group: GroupId): readonly ReplicaInfo[] {
    return this.#placements.get(group) ?? [];
  }

  /** The loads are counted at the first use, and then kept up to date. */
  get loads(): Loads {
    this.#loads ??= new Loads(this.#map, this.placements);
    return this.#loads;
  }

  #place(group: GroupId, replicas: readonly ReplicaInfo[]): void {
    const kind = kindOf(this.#map, group);
    this.#loads?.add(kind, plannedNodesOf({ replicas: this.replicasOf(group) }), -1);
    this.#loads?.add(kind, plannedNodesOf({ replicas }), 1);
    this.#placements.set(group, replicas);
  }

  set(parts: Partial<Omit<Membership, "version">>): void {
    this.#membership = { ...this.#membership, ...parts };
    this.#changed = true;
  }

  putNode(node: NodeInfo): void {
    this.#nodes.set(node.id, node);
    this.#changed = true;
  }

  /** Marks the node as leaving, or clears that mark if `leaving` is undefined. */
  setLeaving(node: NodeId, leaving: Omit<LeavingNode, "node"> | undefined): void {
    const others = this.#membership.leaving.filter((other) => other.node !== node);
    this.set({ leaving: leaving === undefined ? others : [...others, { node, ...leaving }] });
  }

  /** Assigns a new replica of the group to the node, with a replica id that was never used before. */
  assignReplica(group: GroupId, node: NodeId): void {
    const replica = this.#membership.nextReplica as ReplicaId;
    this.set({ nextReplica: replica + 1 });
    this.#place(group, [...this.replicasOf(group), { replica, node }]);
  }

  /** Marks the replica as leaving, because another replica replaces it. */
  markLeaving(group: GroupId, replica: ReplicaId): void {
    this.#replace(group, replica, ({ node }) => ({ replica, node, leaves: true }));
  }

  /** Marks the replica as corrupt, so that it leaves permanently. */
  markCorrupt(group: GroupId, replica: ReplicaId): void {
    this.#replace(group, replica, ({ node }) => ({ replica, node, leaves: true, damaged: true }));
  }

  /** Cancels the departure of a replica. */
  cancelLeaving(group: GroupId, replica: ReplicaId): void {
    this.#replace(group, replica, ({ node }) => ({ replica, node }));
  }

  #replace(group: GroupId, replica: ReplicaId, change: (member: ReplicaInfo) => ReplicaInfo): void {
    const members = this.replicasOf(group).map((member) => (member.replica === replica ? change(member) : member));
    this.#place(group, members);
    this.#changed = true;
  }

  /** Drops the replica from the map. No Raft configuration may include it, now or later. */
  retire(group: GroupId, replica: ReplicaId): void {
    this.#place(
      group,
      this.replicasOf(group).filter((other) => other.replica !== replica),
    );
    this.set({ removed: [...this.#membership.removed, replica].slice(-REMOVED_REPLICAS_MAX) });
  }

  /** Records that the removal of a retired replica was no repair. */
  markRemovedIntact(replica: ReplicaId): void {
    const removed = new Set(this.#membership.removed);
    this.set({ removedIntact: [...(this.#membership.removedIntact ?? []), replica].filter((one) => removed.has(one)) });
  }

  /** Drops all replicas of a group that has lost its quorum, without a record of their removal. */
  clear(group: GroupId): void {
    this.#place(group, []);
    this.#changed = true;
  }

  /** Lists an existing replica again, even if it was due to be deleted. */
  restore(group: GroupId, member: ReplicaInfo): void {
    this.#place(group, [...this.replicasOf(group), member]);
    this.set({ removed: this.#membership.removed.filter((replica) => replica !== member.replica) });
  }

  /** Makes the replica the preferred leader of its group. */
  preferAsLeader(group: GroupId, replica: ReplicaId): void {
    const replicas = this.replicasOf(group);
    const first = replicas.filter((other) => other.replica === replica);
    this.#place(group, [...first, ...replicas.filter((other) => other.replica !== replica)]);
    this.#changed = true;
  }

  /** Removes a node that hosts no replicas from the cluster. */
  removeNode(node: NodeId): void {
    this.#nodes.delete(node);
    this.setLeaving(node, undefined);
    this.refuse(node);
  }

  /** Makes all nodes refuse this one from now on. */
  refuse(node: NodeId): void {
    const others = this.#membership.former.filter((other) => other !== node);
    this.set({ former: [...others, node].slice(-FORMER_NODES_MAX) });
  }

  get map(): ClusterMap {
    return this.#map;
  }
}
