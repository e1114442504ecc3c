import { type GroupId, type NodeId, type ReplicaId, term } from "../core/base/index.ts";
import { type ClusterMap, type GroupReport, nextSteps, placementsOf } from "../core/replication/cluster/index.ts";

/**
 * Returns whether the cluster still has to add, move or remove a replica, or to forget a removed node.
 *
 * The controller starts only some moves at a time, and every node may be ready in between. Readiness therefore does not show
 * that rebalancing is complete. Instead, this function asks the controller what it would do next if every replica in
 * the map were a voter that has caught up.
 */
export function hasPendingMoves(map: ClusterMap, isUp: (node: NodeId) => boolean): boolean {
  const reports = new Map<GroupId, GroupReport>();
  for (const { group, replicas } of placementsOf(map)) {
    const voters = replicas.map(({ replica }) => replica);
    const members = { leader: voters[0] as ReplicaId, voters, learners: [], active: voters, caughtUp: voters };
    reports.set(group, { group, term: term(1), changes: 0, joint: false, ...members });
  }
  // A repair that only waits for the machines to be stable is pending too.
  const steps = nextSteps(map, { reports, corrupt: new Set(), areMachinesStable: true, isUp, unreachableMs: () => 0 });
  return steps.map !== undefined || steps.groups.length > 0;
}
