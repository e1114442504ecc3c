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
  PRESET_SETTINGS,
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
  const { assignment } = file;
  // A file without an assignment may belong to a cluster whose older nodes have a plan without labels.
  const nodes = initialNodesOf(file, assignment !== undefined);
  const loads = [...nodes.keys()].map((node): Load => ({ node, replicas: 0, leads: 0 }));

  let lastReplica = 0;
  const members = (assigned: readonly string[] | undefined, count: number): ReplicaInfo[] =>
    (assigned?.map((name) => nodeIdOf(file, name)) ?? place(loads, count)).map((node) => {
      lastReplica += 1;
      return { replica: replicaId(lastReplica), node };
    });

  const ranges = slotRanges(file.shards);
  const shards: ShardInfo[] = ranges.map((range, at) => ({
    group: shardGroup(at),
    slots: [range],
    replicas: members(assignment?.shards[at % assignment.shards.length], file.replicas),
    epoch: 1,
  }));
  // The meta group is placed last, so that its leader is on the node that leads the fewest shards.
  const metaReplicas = members(assignment?.meta, metaReplicaCount(nodes.size));
  const plan = { clusterId: clusterIdOf(file), version: 0, nodes, metaReplicas, shards };
  return file.preset === undefined ? plan : { ...plan, settings: PRESET_SETTINGS[file.preset] };
}

/** Returns the nodes that bootstrap the cluster, sorted by name. */
export function initialNodesOf(file: ClusterFile, hasLabels: boolean): Map<NodeId, NodeInfo> {
  const nodes = new Map<NodeId, NodeInfo>();
  for (const node of [...originalNodesOf(file)].sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const id = nodeIdOf(file, node.name);
    assert(!nodes.has(id), "distinct names have distinct node ids");
    nodes.set(id, {
      id,
      name: node.name,
      addresses: addressesOf(node),
      bootCounter: bootCounter(0),
      directory: undefined,
      ...(hasLabels && { zone: node.zone, machine: node.machine }),
    });
  }
  return nodes;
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
 *
 * This rule is part of the meaning of every cluster file without an assignment, so it must never change.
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
