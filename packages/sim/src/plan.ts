import {
  assert,
  bootCounter,
  clusterId,
  type GroupId,
  groupId,
  hashSlotOf,
  type NodeId,
  nodeId,
  replicaId,
  SLOT_COUNT,
  type Slot,
} from "sherd/core/base";
import type { ClusterMap, NodeInfo, ShardInfo } from "sherd/core/replication/cluster";

const hexId = (number: number): string => number.toString(16).padStart(40, "0");

/** Returns the bootstrap plan, in which every node has a replica of the meta group, and by default of every shard. */
export function makePlan(nodes: number, shards: number, copies: number = nodes): ClusterMap {
  const infos = Array.from({ length: nodes }, (_, at) => nodeInfo(at + 1));
  let replicas = 0;
  const members = (first: number): { replica: ReturnType<typeof replicaId>; node: NodeId }[] =>
    infos.map((_, at) => {
      replicas += 1;
      return { replica: replicaId(replicas), node: (infos[(first + at) % nodes] as NodeInfo).id };
    });
  const metaReplicas = members(0);
  const shardInfos: ShardInfo[] = Array.from({ length: shards }, (_, at) => ({
    group: groupId(at + 1),
    slots: [{ from: Math.floor((at * SLOT_COUNT) / shards), to: Math.floor(((at + 1) * SLOT_COUNT) / shards) - 1 }],
    replicas: members(at).slice(0, copies),
    epoch: 1,
  }));
  return {
    clusterId: clusterId(hexId(0xc1)),
    version: 0,
    nodes: new Map(infos.map((info) => [info.id, info])),
    metaReplicas,
    shards: shardInfos,
  };
}

/** Describes the node with the given number, which need not be part of the plan. */
export function nodeInfo(number: number): NodeInfo {
  const host = `n${number}`;
  const addresses = { host, peerPort: 7100, respPort: 6379, clusterPort: 7379, grpcPort: 7000, httpPort: 7080 };
  return { id: nodeId(hexId(number)), name: host, addresses, bootCounter: bootCounter(0), directory: undefined };
}

export function shardOf(plan: ClusterMap, slot: Slot): GroupId {
  const hash = hashSlotOf(slot);
  const shard = plan.shards.find(({ slots }) => slots.some(({ from, to }) => from <= hash && hash <= to));
  assert(shard !== undefined, "every slot has a shard");
  return shard.group;
}
