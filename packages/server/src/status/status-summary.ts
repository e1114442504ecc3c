import { adviceFor, type RecommendedShards, recommendationFor } from "../advice/advice.ts";
import { orderAdviceFor } from "../advice/order-advice.ts";
import { pipelineAdviceFor } from "../advice/pipeline-advice.ts";
import { secondShardWarning } from "../advice/second-shard.ts";
import type { Advice } from "../advice/types.ts";
import { type GroupId, isOlderLevel, type Level, META_GROUP, type NodeId } from "../core/base/index.ts";
import type { CheckStatus, GroupStatus, LevelsStatus, NodeStatus, Problem, ShardUsage } from "../core/node/index.ts";
import { Role } from "../core/raft/index.ts";
import {
  allShardsOf,
  type ClusterMap,
  coordinatorOf,
  type MismatchStatus,
  machineOf,
  type NodeAddresses,
  pipelineOrderOf,
  type ReplicaInfo,
  type SlotRange,
  stayingNodesOf,
} from "../core/replication/cluster/index.ts";
import type { ProxyList } from "../core/service/connection/index.ts";
import type { MinuteCounts } from "../core/service/console/index.ts";
import { type CopySummary, summarizeCopies } from "./copy-summary.ts";
import { summarizeIndexes } from "./index-summary.ts";
import { type NetworkSummary, runningNodesOf, summarizeNetwork } from "./network-summary.ts";
import { hasPendingMoves } from "./pending-moves.ts";
import { type ProductionSummary, summarizeProduction } from "./production.ts";
import { type ProxySummary, summarizeProxies } from "./proxy-summary.ts";
import { type ReplicationSummary, summarizeReplication } from "./replication-summary.ts";
import { type ReshardSummary, summarizeReshard } from "./reshard-summary.ts";
import { type LossSummary, summarizeSurvival, votersByGroup } from "./survival.ts";

/** The state of a cluster, as `sherd status` shows it. */
export interface ClusterStatus extends ProductionSummary {
  /** True if a node replied as the leader for every group. */
  readonly ok: boolean;
  readonly clusterId: string;
  /** The id at the bootstrap. The first change of the members assigns a new `clusterId`. Only `askCluster` sets it. */
  readonly firstClusterId?: string | undefined;
  readonly mapVersion: number;
  /** True while replicas are being added, moved or removed after a membership change. */
  readonly rebalancing: boolean;
  readonly copies: readonly CopySummary[];
  readonly replication: ReplicationSummary;
  readonly nodes: readonly NodeSummary[];
  /** The meta group and the shards. */
  readonly groups: readonly GroupSummary[];
  /** The coordinator's shard, which has no slots. Undefined until the cluster has created it. */
  readonly coordinator?: GroupSummary | undefined;
  /** Undefined if no reachable node has seen a cross-shard request. */
  readonly crossShard?: CrossShardSummary | undefined;
  /** Undefined unless slots are being moved between shards. */
  readonly reshard?: ReshardSummary | undefined;
  /** Undefined unless a node that has replied has search indexes. */
  readonly indexes?: NodeStatus["indexes"] | undefined;
  /** Undefined until a replica of a shard has reported on its checks. */
  readonly comparison?: ComparisonSummary | undefined;
  /** The newest restorable time of the continuous backup. It is 0 if there is none yet, and undefined without an archive. */
  readonly restorableToMs?: number | undefined;
  /** The archivers that the nodes have heard from lately. */
  readonly archivers?: NodeReport["archivers"];
  /** Set if the setting `ordered-pipelines` is `yes`. */
  readonly orderedPipelines?: true | undefined;
  /** What a second shard would mean, in lines for people. Undefined if the cluster has several. */
  readonly splitWarning?: readonly string[] | undefined;
  /** Set if the setting `read-only` is on. */
  readonly readOnly?: true | undefined;
  /** Set from SHERD.STANDBY DEMOTE until the cluster is opened for writes. */
  readonly demoted?: true | undefined;
  /** Undefined unless the cluster is a standby. */
  readonly standby?: NodeStatus["standby"] | undefined;
  /** Undefined until a node knows the size or a ceiling is set. */
  readonly dataSize?: NodeStatus["dataSize"] | undefined;
  /** The loss of a node, of a machine and, if there are zones, of a zone. */
  readonly survival: readonly LossSummary[];
  readonly network: NetworkSummary;
  /** Undefined unless a node that has replied has heard from a proxy. */
  readonly proxies?: ProxySummary | undefined;
  readonly advice: readonly Advice[];
  /** Undefined while a node does not reply, or the size of the data is not known. */
  readonly recommendedShards?: RecommendedShards | undefined;
}

/** The results of the comparison of replicas. */
export interface ComparisonSummary {
  /** The oldest among the shards' last complete checks, as a Unix time. Undefined until every shard has had one. */
  readonly lastCompleteAtMs: number | undefined;
  /** The mismatches that no operator has acknowledged, oldest first. */
  readonly mismatches: readonly MismatchStatus[];
}

/** Counts since each node started, summed over the nodes that replied. */
export interface CrossShardSummary {
  /** All commands of Redis clients. */
  readonly commands: number;
  /** The requests that the coordinator has run. A transaction is one request. */
  readonly coordinated: number;
  /** The reads of several shards that began without the coordinator. */
  readonly atomicReads: number;
  readonly batches: number;
  readonly batchRequestsMax: number;
  /** The batches that had to run again. */
  readonly retries: number;
}

export interface NodeSummary {
  readonly id: NodeId;
  readonly name: string;
  readonly addresses: NodeAddresses;
  readonly zone?: string | undefined;
  readonly machine: string;
  /** The node has declared no machine, so `machine` is a guess from its advertised host. */
  readonly isMachineAssumed: boolean;
  readonly state: "ready" | "not ready" | "unreachable";
  /** The name of the node that has fetched this one's report, because its own HTTP port did not answer. */
  readonly askedThrough?: string | undefined;
  /** True if the node has replied, or a node that has replied is connected to it. */
  readonly isRunning: boolean;
  /** Set if the node is to host no replicas. `draining` becomes `drained` when it has none left. */
  readonly leaving: "draining" | "drained" | "removing" | "replacing" | undefined;
  /** The problems that the node reports, or the reason why it did not reply. */
  readonly problems: readonly NodeProblem[];
  readonly replicas: number;
  readonly leads: number;
  /** Undefined if the node did not reply. */
  readonly levels: LevelsStatus | undefined;
  readonly certificates?: NodeStatus["certificates"] | undefined;
}

export interface GroupSummary {
  readonly group: GroupId;
  readonly slots: readonly SlotRange[];
  /** The name of the leader's node. */
  readonly leader: string | undefined;
  readonly term: number | undefined;
  /**
   * The format level in force: the leader's, or else the highest among the replicas. Undefined if no replica replied.
   */
  readonly level: Level | undefined;
  readonly replicas: readonly ReplicaSummary[];
  /** The comparison of the replicas, according to the one that has applied the most. */
  readonly check?: CheckStatus | undefined;
  /** These two are set if they were asked for and the leader has reported them (see `ShardUsage`). */
  readonly bytes?: number | undefined;
  readonly commandsPerSecond?: number | undefined;
}

export interface ReplicaSummary {
  readonly node: string;
  /**
   * The number of entries that the leader has committed and this replica has not applied. Undefined unless both
   * replied.
   */
  readonly lag: number | undefined;
  /** The error that has stopped the replica, if any. */
  readonly stopped: string | undefined;
  /** The corruption that was found in the replica's rows, if any. Such a replica votes but serves no requests. */
  readonly damaged: string | undefined;
  /** The applied index and the last index of the log. Undefined if the node did not reply. */
  readonly applied?: number | undefined;
  readonly lastIndex?: number | undefined;
  /** The command before which the replica has stopped, if any. */
  readonly failedCommand?: GroupStatus["failedCommand"];
  /** Undefined unless the replica has search indexes. */
  readonly indexes?: GroupStatus["indexes"];
}

/** A node of another release may report kinds of problems that this release does not know. */
interface NodeProblem extends Omit<Problem, "kind"> {
  readonly kind: string;
}

export type NodeReport = Omit<NodeStatus, "problems"> & {
  readonly problems: readonly NodeProblem[];
  readonly askedThrough?: string | undefined;
  readonly commands?: number | undefined;
  readonly minutes?: readonly MinuteCounts[] | undefined;
  readonly usage?: readonly ShardUsage[] | undefined;
  readonly proxies?: ProxyList | undefined;
};

/** Summarizes every group, and counts the groups that each node leads. */
function summarizeGroups(
  map: ClusterMap,
  replies: ReadonlyMap<NodeId, NodeReport>,
): { readonly groups: GroupSummary[]; readonly leads: Map<NodeId, number> } {
  const nameOf = (node: NodeId): string => map.nodes.get(node)?.name ?? node;
  const replicaAt = (node: NodeId, group: GroupId): GroupStatus | undefined =>
    replies.get(node)?.groups.find((status) => status.group === group);

  const leads = new Map<NodeId, number>();
  const summary = (group: GroupId, slots: readonly SlotRange[], replicas: readonly ReplicaInfo[]): GroupSummary => {
    // A deposed leader may still claim to lead, so the claim with the highest term wins.
    const leader = replicas
      .map(({ node }) => ({ node, status: replicaAt(node, group) }))
      .filter(
        (at): at is { node: NodeId; status: GroupStatus } =>
          at.status?.role === Role.leader && at.status.failedCommand === undefined,
      )
      .sort((a, b) => b.status.term - a.status.term)[0];
    if (leader !== undefined) leads.set(leader.node, (leads.get(leader.node) ?? 0) + 1);
    return {
      ...(leader && replies.get(leader.node)?.usage?.find((usage) => usage.group === group)),
      group,
      slots,
      leader: leader === undefined ? undefined : nameOf(leader.node),
      term: leader?.status.term,
      check: latestCheck(replicas.map(({ node }) => replicaAt(node, group))),
      level: highestLevel(leader === undefined ? replicas.map(({ node }) => replicaAt(node, group)) : [leader.status]),
      replicas: replicas.map(({ node }) => {
        const status = replicaAt(node, group);
        const known = leader !== undefined && status !== undefined;
        const lag = known ? Math.max(0, leader.status.commit - status.applied) : undefined;
        return {
          node: nameOf(node),
          lag,
          stopped: status?.stopped,
          damaged: status?.damaged,
          applied: status?.applied,
          lastIndex: status?.lastIndex,
          failedCommand: status?.failedCommand,
          indexes: status?.indexes,
        };
      }),
    };
  };

  const groups = [
    summary(META_GROUP, [], map.metaReplicas),
    ...allShardsOf(map).map((shard) => summary(shard.group, shard.slots, shard.replicas)),
  ];
  return { groups, leads };
}

/** Combines the nodes' reports. `noReplyReasons` has the reason for each node that did not reply directly. */
export function summarize(
  map: ClusterMap,
  replies: ReadonlyMap<NodeId, NodeReport>,
  noReplyReasons: ReadonlyMap<NodeId, string> = new Map(),
): ClusterStatus {
  const { groups, leads } = summarizeGroups(map, replies);
  const nodes = summarizeNodes(map, groups, leads, replies, noReplyReasons);
  const ok = groups.every((group) => group.leader !== undefined);
  const replication = summarizeReplication(map, votersByGroup(map, replies));
  const rebalancing = hasPendingMoves(map, (node) => replies.has(node));
  return {
    ok,
    clusterId: map.clusterId,
    mapVersion: map.version,
    copies: summarizeCopies(map, groups, replies),
    rebalancing: rebalancing || replication.pending.some(({ learners }) => learners > 0),
    replication,
    nodes,
    groups: groups.filter(({ group }) => group !== coordinatorOf(map)),
    coordinator: groups.find(({ group }) => group === coordinatorOf(map)),
    comparison: summarizeComparison(groups, [...replies.values()]),
    indexes: summarizeIndexes(replies.values()),
    crossShard: crossShardOf([...replies.values()]),
    reshard: summarizeReshard(map, groups, [...replies.values()].find(({ move }) => move?.transfer)?.move?.transfer),
    restorableToMs: newestRestorableTime([...replies.values()]),
    archivers: archiversOf([...replies.values()]),
    ...readOnlyStateOf(map, [...replies.values()]),
    ...(pipelineOrderOf(map) === true && { orderedPipelines: true }),
    ...(map.shards.length === 1 && { splitWarning: secondShardWarning(pipelineOrderOf(map) === true) }),
    network: summarizeNetwork(map, replies),
    proxies: summarizeProxies(Array.from(map.nodes.keys(), (node) => replies.get(node)?.proxies)),
    survival: summarizeSurvival(map, replies),
    ...summarizeSizing(map, replies),
    ...summarizeProduction(map, replies),
  };
}

function summarizeSizing(
  map: ClusterMap,
  replies: ReadonlyMap<NodeId, NodeReport>,
): Pick<ClusterStatus, "dataSize" | "advice" | "recommendedShards"> {
  const dataSize = dataSizeOf([...replies.values()]);
  const isKnown = dataSize?.isComplete === true && stayingNodesOf(map).every((node) => replies.has(node));
  return {
    dataSize,
    advice: [
      ...adviceFor(map, replies, dataSize?.bytes ?? 0),
      ...pipelineAdviceFor(map, replies.values()),
      ...orderAdviceFor(map, replies.values()),
    ],
    recommendedShards: isKnown ? recommendationFor(map, replies, dataSize.bytes) : undefined,
  };
}

function dataSizeOf(reports: readonly NodeReport[]): NodeStatus["dataSize"] {
  const sizes = reports
    .toSorted((left, right) => Number(right.ready) - Number(left.ready))
    .flatMap(({ dataSize }) => dataSize ?? []);
  return sizes.find(({ isComplete }) => isComplete) ?? sizes.find(({ maxBytes }) => maxBytes > 0);
}

/** The follower reports to one node, which therefore has the lowest lag and the true one. */
function readOnlyStateOf(
  map: ClusterMap,
  reports: readonly NodeReport[],
): Pick<ClusterStatus, "readOnly" | "demoted" | "standby"> {
  if (map.settings?.readOnly !== true) return {};
  const [standby] = reports.flatMap((report) => report.standby ?? []).sort((left, right) => left.lagMs - right.lagMs);
  return { readOnly: true, ...(map.demotedAt !== undefined && { demoted: true }), standby };
}

function newestRestorableTime(reports: readonly NodeReport[]): number | undefined {
  const times = reports.flatMap(({ restorableToMs }) => restorableToMs ?? []);
  return times.length === 0 ? undefined : Math.max(...times);
}

/** An archiver may not reach every node. */
function archiversOf(reports: readonly NodeReport[]): ClusterStatus["archivers"] {
  const counts = reports.flatMap(({ archivers }) => archivers ?? []);
  const most = (role: "active" | "waiting"): number => Math.max(...counts.map((one) => one[role]));
  return counts.length === 0 ? undefined : { active: most("active"), waiting: most("waiting") };
}

function summarizeNodes(
  map: ClusterMap,
  groups: readonly GroupSummary[],
  leads: ReadonlyMap<NodeId, number>,
  replies: ReadonlyMap<NodeId, NodeReport>,
  noReplyReasons: ReadonlyMap<NodeId, string>,
): NodeSummary[] {
  const running = runningNodesOf(replies);
  return [...map.nodes.values()].map((info): NodeSummary => {
    const reply = replies.get(info.id);
    const why = noReplyReasons.get(info.id);
    const machine = machineOf(map, info.id);
    const replicas = groups.reduce((sum, group) => sum + group.replicas.filter((r) => r.node === info.name).length, 0);
    return {
      id: info.id,
      name: info.name,
      addresses: info.addresses,
      zone: info.zone,
      machine: machine.name,
      isMachineAssumed: machine.isAssumed,
      state: reply === undefined ? "unreachable" : reply.ready ? "ready" : "not ready",
      askedThrough: reply?.askedThrough,
      isRunning: running.has(info.id),
      leaving: leavingOf(map, info.id, replicas),
      replicas,
      leads: leads.get(info.id) ?? 0,
      levels: reply?.levels,
      certificates: reply?.certificates,
      problems:
        reply === undefined
          ? [unreachable(why)]
          : [...problemsOf(reply, replies), ...askedIndirectly(reply, why), ...differingSettings(reply, replies)],
    };
  });
}

const latestCheck = (replicas: readonly (GroupStatus | undefined)[]): CheckStatus | undefined =>
  replicas.flatMap((one) => (one?.check === undefined ? [] : [one])).sort((a, b) => b.applied - a.applied)[0]?.check;

function summarizeComparison(
  groups: readonly GroupSummary[],
  replies: readonly NodeReport[],
): ComparisonSummary | undefined {
  const shards = groups.filter(({ group }) => group !== META_GROUP);
  if (shards.every(({ check }) => check === undefined)) return undefined;
  const oldestMs = Math.min(...shards.map(({ check }) => check?.lastCompleteAtMs ?? 0));
  const [newest] = replies.toSorted((a, b) => b.mapVersion - a.mapVersion);
  return { lastCompleteAtMs: oldestMs === 0 ? undefined : oldestMs, mismatches: newest?.mismatches ?? [] };
}

function crossShardOf(replies: readonly NodeReport[]): CrossShardSummary | undefined {
  const valuesOf = (name: string): number[] => replies.map(({ numbers }) => numbers[name] ?? 0);
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  const coordinated = sum(valuesOf("coordinator_requests_total"));
  const atomicReads = sum(valuesOf("atomic_reads_total"));
  if (coordinated + atomicReads === 0) return undefined;
  return {
    commands: sum(replies.map(({ commands = 0 }) => commands)),
    coordinated,
    atomicReads,
    batches: sum(valuesOf("coordinator_batches_total")),
    batchRequestsMax: Math.max(...valuesOf("coordinator_batch_requests_max")),
    retries: sum(valuesOf("coordinator_retries_total")),
  };
}

/**
 * Returns true if a group stays below the newest level until an operator finishes the upgrade. A cluster whose
 * directories are all marked with that level raises it by itself.
 */
export function needsUpgrade({ ok, nodes, groups }: ClusterStatus): boolean {
  if (!groups.some(({ level }) => level !== undefined && isOlderLevel(level))) return false;
  return nodes.some(({ levels }) => (levels === undefined ? ok : isOlderLevel(levels.marked)));
}

export const answersDirectly = ({ state, askedThrough }: NodeSummary): boolean =>
  state !== "unreachable" && askedThrough === undefined;

/** The meta group, the shards and the coordinator. */
export const allGroupsOf = ({ groups, coordinator }: ClusterStatus): readonly GroupSummary[] =>
  coordinator === undefined ? groups : [...groups, coordinator];

function highestLevel(replicas: readonly (GroupStatus | undefined)[]): Level | undefined {
  const levels = replicas.flatMap((replica) => replica?.level ?? []);
  return levels.length === 0 ? undefined : Math.max(...levels);
}

function leavingOf({ membership }: ClusterMap, node: NodeId, replicas: number): NodeSummary["leaving"] {
  const why = membership?.leaving.find((one) => one.node === node)?.why;
  if (why === undefined) return undefined;
  if (why === "drained") return replicas === 0 ? "drained" : "draining";
  return why === "removed" ? "removing" : "replacing";
}

const unreachable = (why: string | undefined): NodeProblem => ({
  kind: "unreachable",
  unready: true,
  text: `does not answer${why === undefined ? "" : `: ${why}`}`,
});

/** The settings in which all nodes should agree. */
const UNIFORM_SETTINGS = [
  {
    name: "respPortMode",
    kind: "resp-port-modes-differ",
    effect: "a program's behavior depends on the node that it reaches",
    advice: "Give all nodes the mode that the data was written with",
  },
  {
    name: "reportedRole",
    kind: "reported-roles-differ",
    effect: "clients may find several masters, or a replica behind a load balancer",
    advice: "Give all nodes the same value",
  },
] as const;

function differingSettings(report: NodeReport, replies: ReadonlyMap<NodeId, NodeReport>): NodeProblem[] {
  return UNIFORM_SETTINGS.flatMap(({ name, kind, effect, advice }) => {
    const own = report[name];
    if (own === undefined || [...replies.values()].every((other) => (other[name] ?? own) === own)) return [];
    return [{ kind, unready: false, text: `${name} is ${own} here but not on all nodes, so ${effect}. ${advice}` }];
  });
}

function askedIndirectly({ askedThrough }: NodeReport, why = "no reply"): NodeProblem[] {
  if (askedThrough === undefined) return [];
  const text = `asked through ${askedThrough}, because its HTTP port cannot be used from here: ${why}`;
  return [{ kind: "asked-indirectly", unready: false, text }];
}

/**
 * An unreachable node is reported once, so other nodes' reports of it are dropped. They are kept if a node cannot reach
 * a peer that did reply.
 */
function problemsOf({ problems, peers }: NodeReport, replies: ReadonlyMap<NodeId, unknown>): readonly NodeProblem[] {
  const cutOff = peers.some(({ node, up }) => !up && replies.has(node));
  // A peer that has replied reports its disk itself.
  const knowsMore = peers.some(({ node, up }) => up && !replies.has(node));
  return problems.filter(({ kind }) => (kind !== "node-unreachable" || cutOff) && (kind !== "peer-disk" || knowsMore));
}
