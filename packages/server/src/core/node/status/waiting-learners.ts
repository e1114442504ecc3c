import type { GroupId } from "../../base/index.ts";
import { membershipOf, membersOf } from "../../replication/cluster/index.ts";
import type { NodeObservations, Problem, ReplicaState } from "./model.ts";
import { describeGroups, listed } from "./names.ts";

/**
 * True if the replica is a learner that has caught up, in a group that only grows by two (`growsByTwo` in the
 * controller). The group's voters are complete without it, so its node may be ready. Any other learner may replace a
 * voter that the map has given up, and another node must not be stopped before it votes.
 */
export function waitsForSecondLearner({ map }: NodeObservations, replica: ReplicaState): boolean {
  const [voters = [], outgoing] = replica.voterSets ?? [];
  const { copies, areCopiesChosen } = membershipOf(map);
  if (replica.isLearner !== true || replica.isCatchingUp || outgoing !== undefined) return false;
  if (areCopiesChosen === undefined || voters.length < 3 || voters.length % 2 === 0 || voters.length + 2 > copies)
    return false;
  const intact = membersOf(map, replica.group).filter(({ leaves, damaged }) => !leaves && !damaged);
  return voters.every((voter) => intact.some((member) => member.replica === voter));
}

/** Returns the nodes of the group's other new replicas, or else the unreachable nodes that could get one. */
function awaitedNodes({ id, map, peers }: NodeObservations, { group, voterSets }: ReplicaState): string[] {
  const members = membersOf(map, group);
  const others = members.filter(({ node, replica }) => node !== id && !voterSets?.[0]?.includes(replica));
  const isAwaited = ({ node, up }: NodeObservations["peers"][number]): boolean =>
    others.length > 0 ? others.some((one) => one.node === node) : !up && members.every((one) => one.node !== node);
  return peers.filter(isAwaited).map(({ name }) => name);
}

/** Returns one problem for each set of awaited nodes. */
export function waitingLearnerProblems(node: NodeObservations, waiting: readonly ReplicaState[]): Problem[] {
  const groupsByAwaited = new Map<string, GroupId[]>();
  for (const replica of waiting) {
    const names = awaitedNodes(node, replica);
    const awaited = names.length === 0 ? "another node" : listed(names);
    groupsByAwaited.set(awaited, [...(groupsByAwaited.get(awaited) ?? []), replica.group]);
  }
  return Array.from(groupsByAwaited, ([awaited, groups]) => ({
    kind: "learner-waiting",
    unready: false,
    text: `caught up in ${describeGroups(node.map, groups)}, and waiting for ${awaited}, because new replicas start to vote in pairs`,
  }));
}
