/**
 * Delays a node's stop while that would cost a Raft group its quorum, or a shard the last replica that can answer
 * searches.
 *
 * Several nodes may be told to stop at once. As in Dekker's algorithm, a node first announces its stop in its status, and
 * only then reads the status of the others. Of two such nodes at least one sees the other's announcement, and the one with
 * the higher id withdraws. The queries use the links between nodes, so they need no password, DNS or quorum.
 *
 * The nodes of a machine that reboots return only after all of them have stopped. Declared machines therefore take turns
 * as a whole, in the order of their names. Otherwise two could each stop half of their nodes, and wait for each other.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type GroupId, META_GROUP, type NodeId } from "../core/base/index.ts";
import { describeGroups, type Node, type NodeStatus, type Problem } from "../core/node/index.ts";
import {
  type ClusterMap,
  failureDomainOf,
  membershipOf,
  metaGroupSize,
  placementsOf,
  stayingNodesOf,
} from "../core/replication/cluster/index.ts";
import { soleSearchersOf } from "../status/index-summary.ts";
import { splitGroupsAmong } from "../status/survival.ts";
import { askPeer, type NoReplyReason } from "./ask-peer.ts";
import { STOP_POLL_MS } from "./limits.ts";

/** The replies of all other nodes. */
export type PeerStatuses = ReadonlyMap<NodeId, NodeStatus | NoReplyReason>;

export const ANNOUNCED: Problem = {
  kind: "stop-announced",
  unready: false,
  text: "the node was told to stop, and is checking that the shards keep their quorums",
};

const reports = (status: NodeStatus | NoReplyReason, ...kinds: readonly Problem["kind"][]): boolean =>
  typeof status !== "string" && status.problems.some(({ kind }) => kinds.includes(kind));

/** Returns the nodes that the quorums of `self` lack. An announced stop counts as done if `goesFirst` holds for its node. */
function awaitedNodes(
  self: NodeId,
  map: ClusterMap,
  peers: PeerStatuses,
  goesFirst: (node: NodeId) => boolean,
): NodeId[] {
  const { copies } = membershipOf(map);
  const staying = stayingNodesOf(map);
  return placementsOf(map).flatMap(({ group, replicas }) => {
    const others = replicas.map(({ node }) => node).filter((node) => node !== self);
    // While replicas move, the map lists old and new ones, and a Raft configuration may have only some of them.
    const voters = replicas.filter(({ leaves }) => leaves !== true).length;
    const wanted = group === META_GROUP ? metaGroupSize(map) : Math.min(copies, staying.length);
    // A corrupt replica may leave before it is replaced. Its group tolerates a failure again after the rebuild.
    const failuresMax = Math.max(Math.floor((voters - 1) / 2), wanted >= 3 ? 1 : 0);
    const running = 1 + others.filter((node) => peers.get(node) !== "down").length;
    // Waiting does not help a group that will never tolerate a failure, or that has lost its quorum already.
    if (others.length === replicas.length || failuresMax < 1 || running <= voters / 2) return [];
    if (replicas.length < 3) return staying.filter((node) => node !== self && !others.includes(node));
    const missing = others.filter((node) => {
      if (replicas.some((one) => one.node === node && one.damaged === true)) return true;
      const status = peers.get(node) ?? "down";
      if (typeof status === "string" || !status.ready) return true;
      return (
        !status.groups.some((one) => one.group === group) || (reports(status, "stop-announced") && goesFirst(node))
      );
    });
    return missing.length < failuresMax ? [] : missing;
  });
}

/** Returns the groups whose quorums are connected only through this node, which need not have a replica of them. */
function relayedGroups(map: ClusterMap, peers: PeerStatuses, goesFirst: (node: NodeId) => boolean): GroupId[] {
  const staying = [...peers].flatMap(([node, status]) =>
    typeof status === "string" || reports(status, "stopping") || (reports(status, "stop-announced") && goesFirst(node))
      ? []
      : [[node, status] as const],
  );
  return splitGroupsAmong(map, new Map(staying));
}

/** Returns the nodes whose indexes are not ready in the shards whose searches only this node can answer. */
function unindexedNodes(self: NodeId, own: NodeStatus["groups"], peers: PeerStatuses): NodeId[] {
  const groups = own
    .filter(({ indexes }) => indexes === "ready")
    .map(({ group, indexes }) => {
      const others = [...peers].flatMap(([node, status]) =>
        typeof status === "string" ? [] : { node, indexes: status.groups.find((one) => one.group === group)?.indexes },
      );
      return { group, replicas: [{ node: self, indexes }, ...others] };
    });
  return [...new Set(soleSearchersOf(groups).flatMap(({ lacking }) => lacking))];
}

/** Returns the nodes of other machines that must stop before those of this machine do. */
function nodesWithTurn(
  self: NodeId,
  map: ClusterMap,
  peers: PeerStatuses,
  goesFirst: (node: NodeId) => boolean,
  isReady: boolean,
): NodeId[] {
  const machines = new Map<string, NodeId[]>();
  for (const node of stayingNodesOf(map)) {
    const machine = failureDomainOf(map, node);
    machines.set(machine, [...(machines.get(machine) ?? []), node]);
  }
  const own = machines.get(failureDomainOf(map, self)) ?? [];
  const shows = (node: NodeId, ...kinds: readonly Problem["kind"][]): boolean =>
    reports(peers.get(node) ?? "down", ...kinds);
  // The machine whose turn it is may be waiting for this node, which may need its restart to become ready.
  if (!isReady && !own.some((node) => shows(node, "stop-announced", "stop-delayed"))) return [];
  const hasBegun = (nodes: readonly NodeId[]): boolean =>
    nodes.some((node) => peers.get(node) === "down" || shows(node, "stopping"));
  return [...machines.values()].flatMap((nodes) => {
    // A machine with one node is never half stopped.
    if (nodes === own || own.length <= 1 || nodes.length <= 1) return [];
    if (hasBegun(nodes) && !hasBegun(own)) return nodes.filter((node) => shows(node, "stop-announced", "stop-delayed"));
    return nodes.filter((node) => shows(node, "stop-announced") && goesFirst(node));
  });
}

/**
 * Decides whether the node stops now, or else what its status shows next. `shown` must have been in its status since
 * before the peers were asked.
 */
export function nextStopStep(
  self: NodeId,
  shown: Problem,
  map: ClusterMap,
  peers: PeerStatuses,
  isReady = true,
  groups: NodeStatus["groups"] = [],
): Problem | "stop" {
  const isClusterStopping = [...peers.values()].every(
    (status) => status === "down" || reports(status, "stop-announced", "stop-delayed", "stopping"),
  );
  if (isClusterStopping) return "stop";
  const namesOf = (nodes: readonly NodeId[]): string =>
    nodes.map((node) => map.nodes.get(node)?.name ?? node).join(", ");
  const unindexed = unindexedNodes(self, groups, peers);
  if (unindexed.length > 0) {
    const text = `the node was told to stop, but waits for the indexes of ${namesOf(unindexed)}, because searches would fail`;
    return { kind: "stop-delayed", unready: false, text };
  }
  const awaitedIf = (goesFirst: (node: NodeId) => boolean): NodeId[] => [
    ...new Set([...awaitedNodes(self, map, peers, goesFirst), ...nodesWithTurn(self, map, peers, goesFirst, isReady)]),
  ];
  const isNeeded = awaitedIf(() => true).length > 0 || relayedGroups(map, peers, () => true).length > 0;
  if (shown === ANNOUNCED && !isNeeded) return "stop";
  const rankOf = (node: NodeId): string => `${failureDomainOf(map, node)} ${node}`;
  const goesFirst = (node: NodeId): boolean => rankOf(node) < rankOf(self);
  const [awaited, relayed] = [awaitedIf(goesFirst), relayedGroups(map, peers, goesFirst)];
  if (awaited.length === 0 && relayed.length === 0) return ANNOUNCED;
  const what =
    awaited.length > 0
      ? `${namesOf(awaited)} to be ready`
      : `the replicas of ${describeGroups(map, relayed)} to reach each other without it`;
  const text = `the node was told to stop, but waits for ${what}, because a quorum would be lost`;
  return { kind: "stop-delayed", unready: false, text };
}

/** Resolves when the node may stop, or after `msMax` and one more round of queries. The node serves meanwhile. */
export async function delayStop(node: Node, msMax: number, warn: (text: string) => void): Promise<void> {
  const { collector, queries } = node.components;
  const untilMs = performance.now() + msMax;
  const ask = async (id: NodeId) =>
    [id, await askPeer<NodeStatus>(queries, id, { topic: "status", afterMs: 0 })] as const;
  let shown = ANNOUNCED;
  collector.stopProblems = [shown];
  while (performance.now() < untilMs) {
    const { id, map } = node;
    const replies = await Promise.all([...map.nodes.keys()].filter((other) => other !== id).map(ask));
    const { ready, replicas } = node.inspect();
    const next = nextStopStep(id, shown, map, new Map(replies), ready, replicas);
    if (next === "stop") return;
    if (next !== ANNOUNCED && next.text !== shown.text) warn(next.text);
    shown = next;
    collector.stopProblems = [shown];
    await sleep(STOP_POLL_MS);
  }
  warn(`the node has waited for ${msMax / 1_000} s (stopWaitSeconds), and stops although a quorum may be lost`);
}
