/** Fake replies of nodes to a status request. */
import { index, LEVEL_NEWEST, type NodeId, term } from "../../core/base/index.ts";
import type { GroupStatus, NodeStatus } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { type ClusterMap, placementsOf } from "../../core/replication/cluster/index.ts";
import { type ClusterFile, checkClusterFile } from "../../planning/cluster-file.ts";

export function fileWith(httpPorts: readonly number[], replicas = 3): ClusterFile {
  const nodes = httpPorts.map((httpPort, at) => ({
    name: `node-${at + 1}`,
    host: "127.0.0.1",
    respPort: 1_000 + at,
    clusterPort: 2_000 + at,
    grpcPort: 3_000 + at,
    peerPort: 4_000 + at,
    httpPort,
  }));
  return checkClusterFile({ cluster: "f".repeat(40), shards: 2, replicas, nodes }, "test");
}

/** Returns a status in which the first replica of each group leads it in term 3, with 10 entries committed. */
export function statusOf(
  map: ClusterMap,
  node: NodeId,
  change: (group: GroupStatus) => GroupStatus = (group) => group,
): NodeStatus {
  const groups = placementsOf(map).flatMap(({ group, replicas }) =>
    replicas
      .filter((replica) => replica.node === node)
      .map(({ replica }) =>
        change({
          group,
          replica,
          role: replicas[0]?.node === node ? Role.leader : Role.follower,
          term: term(3),
          level: LEVEL_NEWEST,
          leader: replicas[0]?.node,
          applied: index(10),
          commit: index(10),
          lastIndex: index(10),
          keys: 0,
          stopped: undefined,
        } as GroupStatus),
      ),
  );
  const name = map.nodes.get(node)?.name ?? "";
  const levels = {
    newest: LEVEL_NEWEST,
    marked: LEVEL_NEWEST,
    least: LEVEL_NEWEST,
    without: [],
    inForce: LEVEL_NEWEST,
  };
  return { id: node, name, ready: true, mapVersion: 0, levels, groups, peers: [], numbers: {}, problems: [] };
}

/** Returns the links of `node` if the two `ends` reach each other through `relay`, and all other links are direct. */
export function peersWithRelay(
  map: ClusterMap,
  node: NodeId,
  ends: readonly NodeId[],
  relay: NodeId,
): NodeStatus["peers"] {
  const direct = { state: "direct", relay: undefined, roundTripMs: 1, breaks: 0, isUnstable: false } as const;
  return [...map.nodes.keys()]
    .filter((other) => other !== node)
    .map((other) => ({
      node: other,
      up: true,
      link: ends.includes(node) && ends.includes(other) ? { ...direct, state: "relayed", relay } : direct,
    }));
}
