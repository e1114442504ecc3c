/** What the cluster survives now, according to the nodes' reports. */
import type { GroupId, NodeId } from "../core/base/index.ts";
import {
  type DomainKind,
  describeGroups,
  FailureDomains,
  type GroupStatus,
  type GroupVoters,
  hasConnectedQuorum,
  LinkGraph,
  listed,
  type NodeStatus,
  type QuorumRisk,
} from "../core/node/index.ts";
import { type ClusterMap, machineOf, placementsOf } from "../core/replication/cluster/index.ts";

/** Whether every group keeps its quorum if any one node, machine or zone is lost now. */
export interface LossSummary {
  readonly domain: DomainKind;
  readonly survives: boolean;
  /** The groups that would not. */
  readonly groups: readonly GroupRisk[];
  /** The same for people. Its wording may change between releases. */
  readonly text: string;
  /** Set if the placement of replicas is a cause. */
  readonly warning?: { readonly text: string; readonly advice: string } | undefined;
}

interface GroupRisk extends QuorumRisk {
  readonly group: GroupId;
}

type ReplicaReport = Omit<GroupStatus, "level">;

interface Report extends Pick<NodeStatus, "peers"> {
  readonly groups: readonly ReplicaReport[];
  readonly problems?: readonly { readonly kind: string }[] | undefined;
}

/** No replica of a node with such a problem can be counted on. */
const DISABLING_PROBLEMS = ["stopping", "recovering", "disk-stuck"];

/** A corrupt or stopped replica may still vote, but it cannot take over from a lost leader. */
function isWorking(replica: ReplicaReport | undefined, { problems = [] }: Report): boolean {
  const has = (wanted: string): boolean => problems.some(({ kind }) => kind === wanted);
  if (replica === undefined || (replica.stopped ?? replica.damaged ?? replica.failedCommand) !== undefined)
    return false;
  // A replica without a leader may be cut off, and nothing shows that its group can elect one.
  if (replica.leader === undefined || replica.refusesAppends === true) return false;
  if (DISABLING_PROBLEMS.some(has)) return false;
  // A replica counts for the quorum once it has stored what its leader last reported, even if it has not applied that.
  const lacksEntries = replica.behind > 0 && replica.lastIndex < replica.applied + replica.behind;
  return !(lacksEntries && has("catching-up"));
}

export function votersByGroup(
  map: ClusterMap,
  reports: ReadonlyMap<NodeId, Report>,
): (GroupVoters & { readonly group: GroupId })[] {
  const byNode = new Map(
    [...reports].map(([node, { groups }]) => [node, new Map(groups.map((one) => [one.group, one]))]),
  );
  const peersByNode = [...reports].map(([node, { peers }]) => [node, peers] as const);
  // A release that reports no links cannot relay either.
  const relays = peersByNode.filter(([, peers]) => peers.some(({ link }) => link !== undefined)).map(([node]) => node);
  const links = new LinkGraph(peersByNode, relays);
  return placementsOf(map).map(({ group, replicas }) => {
    const [newest] = replicas
      .flatMap(({ node }) => byNode.get(node)?.get(group) ?? [])
      .filter(({ voterSets = [] }) => voterSets.flat().some((id) => replicas.some(({ replica }) => replica === id)))
      .sort((left, right) => right.applied - left.applied);
    return {
      group,
      replicas,
      links,
      // The map does not tell voters from learners, so it serves only if no replica reports its configuration.
      voterSets: newest?.voterSets ?? [replicas.map(({ replica }) => replica)],
      isWorking: (node) => {
        const report = reports.get(node);
        return report !== undefined && isWorking(byNode.get(node)?.get(group), report);
      },
      lags: (node) => byNode.get(node)?.get(group)?.applyLagMs !== undefined,
    };
  });
}

/** Returns the groups that have enough replicas on the reporting nodes, but need other nodes to connect them. */
export function splitGroupsAmong(map: ClusterMap, reports: ReadonlyMap<NodeId, Report>): GroupId[] {
  const isLost = (node: NodeId): boolean => !reports.has(node);
  const directLinks = new LinkGraph([], []);
  const isSplit = (voters: GroupVoters): boolean =>
    hasConnectedQuorum({ ...voters, links: directLinks }, isLost) && !hasConnectedQuorum(voters, isLost);
  // During an election no replica counts as working, but the group needs its links all the same.
  return votersByGroup(map, reports)
    .filter((voters) => isSplit(voters) || isSplit({ ...voters, isWorking: () => true }))
    .map(({ group }) => group);
}

export function summarizeSurvival(map: ClusterMap, reports: ReadonlyMap<NodeId, Report>): LossSummary[] {
  const voters = votersByGroup(map, reports);
  const down = voters.filter((one) => !hasConnectedQuorum(one)).map(({ group }) => group);
  return FailureDomains.allOf(map).map((domains) => {
    const groups = voters.flatMap((one) => {
      const risk = domains.riskOf(one);
      return risk === undefined ? [] : [{ group: one.group, ...risk }];
    });
    const answer =
      down.length > 0
        ? `no, there is already no working quorum for ${describeGroups(map, down)}`
        : answerOf(map, domains, groups);
    const text = `Survives the loss of a ${domains.kind}: ${answer}.`;
    return {
      domain: domains.kind,
      survives: groups.length === 0,
      groups,
      text,
      warning: warningOf(map, domains, groups),
    };
  });
}

const isGuessed = (map: ClusterMap, kind: DomainKind): boolean =>
  kind === "machine" && [...map.nodes.keys()].some((node) => machineOf(map, node).isAssumed);

const namesOf = (map: ClusterMap, risks: readonly GroupRisk[]): string =>
  describeGroups(
    map,
    risks.map(({ group }) => group),
  );

function answerOf(map: ClusterMap, { kind, count }: FailureDomains, risks: readonly GroupRisk[]): string {
  if (risks.length === 0) return isGuessed(map, kind) ? "yes, if the assumed machines are right" : "yes";
  if (count === 1) return `no, the cluster has only one ${kind}`;
  const needed = [...new Set(risks.flatMap(({ dependsOn }) => dependsOn))].sort();
  if (risks.every(({ cause }) => cause === "lag"))
    return `no, the other replicas of ${namesOf(map, risks)} lag in applying, and could not take over from ${listed(needed)} at once`;
  const reason = risks.every(({ cause }) => cause === "network") ? ", because links are broken or relayed" : "";
  return `no, the quorum of ${namesOf(map, risks)} depends on ${listed(needed)}${reason}`;
}

function warningOf(
  map: ClusterMap,
  { kind, count }: FailureDomains,
  risks: readonly GroupRisk[],
): LossSummary["warning"] {
  const misplaced = risks.filter(({ cause }) => cause === "placement");
  if (misplaced.length === 0) return undefined;
  const remedy =
    count < 3
      ? `Add a node on a third ${kind}.`
      : `The cluster spreads the replicas once all nodes are running. If this warning remains, add machines${kind === "zone" ? " to the other zones" : ""}.`;
  const doubt = " Machines are assumed from the nodes' hosts. If that is wrong, start each node with `--machine NAME`.";
  return {
    text: `A single ${kind} holds the quorum of ${namesOf(map, misplaced)}, so its loss can lose acknowledged writes.`,
    advice: isGuessed(map, kind) ? remedy + doubt : remedy,
  };
}
