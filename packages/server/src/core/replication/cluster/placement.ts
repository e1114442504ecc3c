import type { GroupId, NodeId } from "../../base/index.ts";
import type { Placement } from "./membership.ts";
import type { ClusterMap } from "./types.ts";

/**
 * Counts the other nodes among `nodes` that are in the zone of `node`. Placement keeps this number as low as it can.
 */
export function zonePeersOf(map: ClusterMap, node: NodeId, nodes: readonly NodeId[]): number {
  const zone = map.nodes.get(node)?.zone;
  if (zone === undefined) return 0;
  return nodes.filter((other) => other !== node && map.nodes.get(other)?.zone === zone).length;
}

/** The nodes that host the group once its planned moves are complete. */
export const plannedNodesOf = ({ replicas }: Pick<Placement, "replicas">): NodeId[] =>
  replicas.filter(({ leaves }) => leaves === undefined).map(({ node }) => node);

/** Counts the replicas that each node hosts once the planned moves are complete. */
function replicaCountsOf(placements: readonly Placement[]): (node: NodeId) => number {
  const counts = new Map<NodeId, number>();
  for (const node of placements.flatMap(plannedNodesOf)) counts.set(node, (counts.get(node) ?? 0) + 1);
  return (node) => counts.get(node) ?? 0;
}

export interface ReplicaMove {
  readonly group: GroupId;
  readonly to: NodeId;
  /** By how much the move lowers the number of pairs of the group's replicas that share a zone. */
  readonly zoneGain: number;
  /** How many more replicas the source node has than the destination. */
  readonly loadGap: number;
}

/**
 * Finds the most useful move of one replica to one of `nodes`: a move that spreads its group over more zones, or else
 * one that evens out the nodes without crowding a zone. Each move lowers the number of pairs in one zone, or keeps it
 * and lowers the variance of the nodes' counts, so repeated moves come to an end.
 */
export function bestMove(
  map: ClusterMap,
  placements: readonly Placement[],
  nodes: readonly NodeId[],
): ReplicaMove | undefined {
  const loadOf = replicaCountsOf(placements);
  // In each zone, only as many of the least loaded nodes as a group has replicas, and one more, can be the best choice.
  const perZone = 1 + Math.max(...placements.map(({ replicas }) => replicas.length));
  const destinations = leastLoadedByZone(map, nodes, loadOf, perZone);
  let best: ReplicaMove | undefined;
  for (const placement of placements) {
    const hosts = plannedNodesOf(placement);
    for (const from of hosts) {
      const others = hosts.filter((node) => node !== from);
      const peersBefore = zonePeersOf(map, from, others);
      for (const to of destinations) {
        if (placement.replicas.some(({ node }) => node === to)) continue;
        const zoneGain = peersBefore - zonePeersOf(map, to, others);
        const loadGap = loadOf(from) - loadOf(to);
        if ((zoneGain - (best?.zoneGain ?? 0) || loadGap - (best?.loadGap ?? 1)) > 0) {
          best = { group: placement.group, to, zoneGain, loadGap };
        }
      }
    }
  }
  return best;
}

function leastLoadedByZone(
  map: ClusterMap,
  nodes: readonly NodeId[],
  loadOf: (node: NodeId) => number,
  perZone: number,
): NodeId[] {
  const taken = new Map<string | undefined, number>();
  return [...nodes]
    .sort((left, right) => loadOf(left) - loadOf(right))
    .filter((node) => {
      const zone = map.nodes.get(node)?.zone;
      const count = (taken.get(zone) ?? 0) + 1;
      taken.set(zone, count);
      return count <= perZone;
    });
}
