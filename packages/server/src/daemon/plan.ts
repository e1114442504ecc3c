import {
  assert,
  bootCounter,
  type GroupId,
  groupId,
  META_GROUP,
  type NodeId,
  replicaId,
  SLOT_COUNT,
} from "../core/base/index.ts";
import {
  type ClusterMap,
  metaReplicaCount,
  type NodeInfo,
  type ReplicaInfo,
  type ShardInfo,
  type SlotRange,
} from "../core/replication/cluster/index.ts";
import { addressesOf, type ClusterFile, clusterIdOf, nodeIdOf, originalNodesOf } from "./cluster-file.ts";

interface Load {
  readonly node: NodeId;
  replicas: number;
  leads: number;
}

/**
 * Returns version 0 of the cluster map, which a new cluster starts from. It depends only on the file, and not on the
 * order of its nodes, so hosts with the same file compute the same plan without communicating. The first replica of
 * each group is its preferred leader.
 */
export function bootstrapPlan(file: ClusterFile): ClusterMap {
  const sorted = [...originalNodesOf(file)].sort((a, b) => (a.name < b.name ? -1 : 1));
  const nodes = new Map<NodeId, NodeInfo>();
  const loads: Load[] = [];
  for (const node of sorted) {
    const id = nodeIdOf(file, node.name);
    assert(!nodes.has(id), "distinct names have distinct node ids");
    nodes.set(id, {
      id,
      name: node.name,
      addresses: addressesOf(node),
      bootCounter: bootCounter(0),
      directory: undefined,
    });
    loads.push({ node: id, replicas: 0, leads: 0 });
  }

  let lastReplica = 0;
  const members = (count: number): ReplicaInfo[] =>
    place(loads, count).map((node) => {
      lastReplica += 1;
      return { replica: replicaId(lastReplica), node };
    });

  const ranges = slotRanges(file.shards);
  const shards: ShardInfo[] = ranges.map((range, at) => ({
    group: shardGroup(at),
    slots: [range],
    replicas: members(file.replicas),
    epoch: 1,
  }));
  // The meta group is placed last, so that its leader is on the node that leads the fewest shards.
  const metaReplicas = members(metaReplicaCount(sorted.length));
  return { clusterId: clusterIdOf(file), version: 0, nodes, metaReplicas, shards };
}

const shardGroup = (at: number): GroupId => groupId(META_GROUP + 1 + at);

/** Divides the slots into contiguous, even ranges, with the boundaries that Redis uses for as many masters. */
export function slotRanges(shards: number): SlotRange[] {
  const ranges: SlotRange[] = [];
  let from = 0;
  for (let i = 1; i <= shards; i += 1) {
    const to = i === shards ? SLOT_COUNT - 1 : Math.round((i * SLOT_COUNT) / shards - 1);
    ranges.push({ from, to });
    from = to + 1;
  }
  return ranges;
}

/**
 * Chooses the nodes for one group. The leader goes to the node that leads the fewest groups. Followers go to the nodes
 * with the fewest replicas, preferring those that lead the most, so that the others stay available as leaders.
 * Remaining ties are broken by name. Both counts then differ between nodes by at most one.
 */
function place(loads: readonly Load[], count: number): NodeId[] {
  const leader = [...loads].sort((a, b) => a.leads - b.leads || a.replicas - b.replicas)[0];
  assert(leader !== undefined, "a cluster has a node");
  const others = loads
    .filter((load) => load !== leader)
    .sort((a, b) => a.replicas - b.replicas || b.leads - a.leads)
    .slice(0, count - 1);
  const chosen = [leader, ...others];
  assert(chosen.length === count, "there are at least as many nodes as replicas");
  leader.leads += 1;
  for (const load of chosen) load.replicas += 1;
  return chosen.map((load) => load.node);
}
