import type { Command } from "commander";
import { isOlderLevel, LEVEL_NEWEST, META_GROUP } from "../core/base/index.ts";
import { slotCountOf } from "../core/replication/cluster/index.ts";
import type { LinkSummary, NetworkSummary } from "../status/network-summary.ts";
import { describeReplication } from "../status/replication-summary.ts";
import {
  allGroupsOf,
  type ClusterStatus,
  type ComparisonSummary,
  type CrossShardSummary,
  type GroupSummary,
  needsUpgrade,
  type ReplicaSummary,
} from "../status/status-summary.ts";
import { EXIT } from "../terminal/exit-codes.ts";
import { describeRange, describeSize } from "../terminal/output.ts";
import { table } from "../terminal/text-table.ts";
import { resolveCluster } from "./admin/address.ts";
import { certificateLines } from "./admin/certificate-lines.ts";
import { connectedNodesAdvice } from "./admin/connected-nodes.ts";
import { copyLines } from "./admin/copy-progress.ts";
import { indexTable } from "./admin/index-lines.ts";
import { oldFormatProblem } from "./admin/old-format.ts";
import { proxyLines } from "./admin/proxy-lines.ts";
import { addJsonOption, printReport, type ReportOptions } from "./admin/report.ts";
import { settledStatus } from "./admin/settled-status.ts";
import { describeProgress } from "./cluster/reshard-text.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";

export function register(program: Command): void {
  addJsonOption(addConnectionOptions(program.command("status"), "http"))
    .description("show nodes, shards, leaders, lag and problems; exits with 1 if a shard has no leader or has diverged")
    .action((options: ConnectionOptions & ReportOptions) =>
      runSubcommand(async () => {
        const cluster = resolveCluster(options, "reads");
        const status = await settledStatus(() => cluster.status(true));
        printReport(options, status, [formatStatus(status).trimEnd()]);
        return status.ok && divergedNodes(status).length === 0 ? EXIT.ok : EXIT.no;
      }),
    );
}

export const divergedNodes = ({ nodes }: ClusterStatus): string[] =>
  nodes.filter(({ problems }) => problems.some(({ kind }) => kind === "replica-diverged")).map(({ name }) => name);

const UPGRADE_WARNING = [
  `WARNING: The upgrade to format level ${LEVEL_NEWEST} is not finished, so some fixes for data loss or outages are not in effect yet.`,
  "Start this version on every node, then run `sherd cluster upgrade --finish`. `sherd cluster upgrade` shows what is missing.",
].join("\n");

const RECOVERY_ADVICE =
  "Start the unreachable nodes. If their data is lost for good, `sherd cluster recover --lost NAME,...` shows what survives.";

function nodeTable(status: ClusterStatus): string[] {
  const hasZones = status.nodes.some(({ zone }) => zone !== undefined);
  const nodes = status.nodes.map((node) => [
    node.name,
    ...(hasZones ? [node.zone ?? "-"] : []),
    node.leaving === undefined ? node.state : `${node.state}, ${node.leaving}`,
    `${node.leads}`,
    `${node.replicas}`,
    node.addresses.host,
    `${node.addresses.respPort}`,
    `${node.addresses.clusterPort}`,
    `${node.addresses.grpcPort}`,
    `${node.addresses.httpPort}`,
    node.isMachineAssumed ? `${node.machine} (assumed)` : node.machine,
  ]);
  return table([
    [
      "NODE",
      ...(hasZones ? ["ZONE"] : []),
      "STATE",
      "LEADS",
      "REPLICAS",
      "HOST",
      "RESP",
      "CLUSTER",
      "GRPC",
      "HTTP",
      "MACHINE",
    ],
    ...nodes,
  ]);
}

export function formatStatus(status: ClusterStatus): string {
  const hasUsage = status.groups.some(({ bytes }) => bytes !== undefined);
  const groups = allGroupsOf(status).map((group) => [
    group === status.coordinator ? "coordinator" : group.group === META_GROUP ? "meta" : `${group.group}`,
    describeSlots(group),
    ...(hasUsage ? describeUsage(group) : []),
    group.leader ?? "NONE",
    group.term === undefined ? "?" : `${group.term}`,
    group.replicas.map(describeReplica).join(", "),
  ]);
  // A problem that several nodes report is printed once.
  const reportersByProblem = new Map<string, string[]>();
  for (const { name, problems } of status.nodes) {
    for (const { text } of problems) reportersByProblem.set(text, [...(reportersByProblem.get(text) ?? []), name]);
  }
  const problems = [...reportersByProblem].map(([text, names]) => `${names.join(", ")}: ${text}`);
  const leaderless = allGroupsOf(status).filter((group) => group.leader === undefined).length;
  const verdict = status.ok
    ? "Every shard has a leader."
    : `${leaderless} of ${groups.length} groups have no leader among the reachable nodes.`;
  return [
    `cluster ${status.clusterId}, map version ${status.mapVersion}${levelOf(status)}`,
    "",
    ...nodeTable(status),
    ...certificateLines(status.nodes),
    ...(problems.length === 0 ? [] : ["", ...problems]),
    "",
    ...table([
      ["SHARD", "SLOTS", ...(hasUsage ? ["SIZE", "OPS/S"] : []), "LEADER", "TERM", "REPLICAS (entries behind)"],
      ...groups,
    ]),
    "",
    ...(status.copies.length === 0 ? [] : [...copyLines(status.copies), ""]),
    ...(status.indexes === undefined ? [] : [...indexTable(status.indexes), ""]),
    ...linkTable(status.network),
    ...proxyLines(status.proxies),
    verdict,
    ...describeStalls(status),
    ...status.survival.map(({ text }) => text),
    ...status.survival.flatMap(({ warning }) =>
      warning === undefined ? [] : [`WARNING: ${warning.text}`, warning.advice],
    ),
    ...status.network.warnings.flatMap(({ text, advice }) => [`WARNING: ${text}`, advice]),
    ...divergedNodes(status).map(
      (name) => `WARNING: ${name} has committed writes that the leader lacks. Export its data before you replace it.`,
    ),
    ...adviceOnUnreachable(status),
    ...(status.comparison === undefined ? [] : describeComparison(status.comparison)),
    ...describeDataSize(status),
    ...describeArchive(status),
    ...describeReadOnly(status),
    ...(status.crossShard === undefined ? [] : [describeCrossShard(status.crossShard)]),
    ...(status.reshard === undefined ? [] : [`Slots are being moved. ${describeProgress(status.reshard)}`]),
    ...(status.replication.pending.length > 0 ? [describeReplication(status.replication)] : []),
    ...(status.rebalancing ? ["Replicas are still being moved. `sherd wait --ready` waits until that is done."] : []),
    ...status.advice.flatMap(({ text, command, manual }) => [
      "",
      `Advice: ${text}`,
      `Read ${manual}, then consider \`${command}\`.`,
    ]),
    ...describeProduction(status),
    ...(needsUpgrade(status) && oldFormatProblem(status.nodes) === undefined ? ["", UPGRADE_WARNING] : []),
    "",
  ].join("\n");
}

function describeProduction({ missingForProduction }: ClusterStatus): string[] {
  const missing = missingForProduction.map(({ text, advice }) => `- ${text} ${advice}`);
  return missing.length === 0 ? [] : ["", "Missing for production:", ...missing];
}

function adviceOnUnreachable({ ok, nodes }: ClusterStatus): string[] {
  if (oldFormatProblem(nodes) !== undefined) return [];
  const advice = connectedNodesAdvice(nodes);
  if (advice !== undefined) return [`${advice}.`];
  return ok || nodes.every(({ isRunning }) => isRunning) ? [] : [RECOVERY_ADVICE];
}

/** Five nodes have this many links. */
const LINKS_SHOWN_MAX = 10;

function linkTable({ links, counts }: NetworkSummary): string[] {
  if (links.length === 0) return [];
  const { all, broken, relayed, unstable } = counts;
  const total = `These are the worst of ${all} links (${broken} broken, ${relayed} relayed, ${unstable} unstable).`;
  return [
    ...table([["LINK", "ROUND TRIP", "BREAKS", "STATE"], ...links.slice(0, LINKS_SHOWN_MAX).map(describeLink)]),
    ...(all > LINKS_SHOWN_MAX ? [total] : []),
    "",
  ];
}

function describeLink({ nodes, state, relays, roundTripMs, breaks, isUnstable }: LinkSummary): string[] {
  const route = relays.length === 0 ? state : `${state} through ${relays.join(" and ")}`;
  const time = roundTripMs === undefined ? "-" : `${roundTripMs.toFixed(1)} ms`;
  return [nodes.join(" to "), time, `${breaks}`, isUnstable ? `${route}, unstable` : route];
}

/** Describes the cluster's format level, but only if it is below the newest level. */
function levelOf({ groups }: ClusterStatus): string {
  const lowest = Math.min(...groups.map(({ level }) => level ?? LEVEL_NEWEST));
  return isOlderLevel(lowest) ? `, format level ${lowest} (see \`sherd cluster upgrade\`)` : "";
}

function describeStalls({ nodes }: ClusterStatus): string[] {
  if (!nodes.some(({ problems }) => problems.some(({ kind }) => kind === "requests-stalled"))) return [];
  return ["WARNING: Requests are stalled. Check the disk, CPU and network of the leaders of the shards named above."];
}

function describeComparison({ lastCompleteAtMs, mismatches }: ComparisonSummary): string[] {
  const last = lastCompleteAtMs === undefined ? "none yet" : new Date(lastCompleteAtMs).toISOString();
  const warning = "WARNING: Replicas have differed. `sherd cluster verify --list` names the keys.";
  return [`Last complete check of the replicas: ${last}.`, ...(mismatches.length === 0 ? [] : [warning])];
}

function describeDataSize({ dataSize }: ClusterStatus): string[] {
  if (dataSize === undefined) return [];
  const { bytes, isComplete, maxBytes, policy } = dataSize;
  const ceiling = maxBytes === 0 ? ", with no ceiling" : ` of ${describeSize(maxBytes)} (${policy})`;
  return [`Logical size of the data: ${isComplete ? "" : "at least "}${describeSize(bytes)}${ceiling}.`];
}

function describeArchive({ restorableToMs, archivers }: ClusterStatus): string[] {
  const counts =
    archivers === undefined ? [] : [`Archivers: ${archivers.active} active, ${archivers.waiting} waiting.`];
  if (restorableToMs === undefined) return counts;
  const newest =
    restorableToMs === 0 ? "none yet; the archiver must complete a base" : new Date(restorableToMs).toISOString();
  return [[`Newest restorable time of the continuous backup: ${newest}.`, ...counts].join(" ")];
}

/** The cluster map does not show whether a promotion has fenced the cluster, so the warning is always given. */
function describeReadOnly({ readOnly, demoted, standby }: ClusterStatus): string[] {
  if (readOnly === undefined) return [];
  const demotion = demoted
    ? ["It is demoted: its nodes report the role of a replica, and send Sentinel clients to the other site."]
    : [];
  if (standby === undefined) {
    const advice =
      "CONFIG SET read-only no allows writes. If its standby has been promoted, two sites would then accept writes.";
    return ["The cluster is read-only.", ...demotion, advice];
  }
  const lag = `${(standby.lagMs / 1_000).toFixed(1)} s`;
  const state = standby.isLoading ? `incomplete, and its load began ${lag} ago` : `${lag} behind its source`;
  return [`The cluster is a read-only standby. It is ${state}.`, ...demotion];
}

function describeCrossShard(summary: CrossShardSummary): string {
  const { commands, coordinated, atomicReads, batches, batchRequestsMax, retries } = summary;
  const requests = coordinated + atomicReads;
  // Requests over gRPC, and commands of nodes that have restarted since, are missing from `commands`.
  const share = ((100 * requests) / Math.max(commands, requests)).toFixed(1);
  const all = `Cross-shard requests: ${requests} (${share}% of all commands).`;
  if (batches === 0) return all;
  const sizes = `${(coordinated / batches).toFixed(1)} on average, ${batchRequestsMax} at most`;
  return `${all} Batches: ${batches}. Requests per batch: ${sizes}. Retries: ${retries}.`;
}

/** `--json` has all ranges. */
const RANGES_SHOWN_MAX = 4;

function describeSlots({ slots }: GroupSummary): string {
  if (slots.length > RANGES_SHOWN_MAX) return `${slotCountOf(slots)} in ${slots.length} ranges`;
  return slots.length === 0 ? "-" : slots.map(describeRange).join(",");
}

function describeUsage({ slots, bytes, commandsPerSecond = 0 }: GroupSummary): string[] {
  if (bytes === undefined) return slots.length === 0 ? ["-", "-"] : ["?", "?"];
  return [describeSize(bytes), commandsPerSecond.toFixed(0)];
}

function describeReplica(replica: ReplicaSummary): string {
  if (replica.stopped !== undefined) return `${replica.node} STOPPED: ${replica.stopped}`;
  if (replica.failedCommand !== undefined) return `${replica.node} STOPPED before ${replica.failedCommand.command}`;
  if (replica.damaged !== undefined) return `${replica.node} DAMAGED: ${replica.damaged}`;
  return `${replica.node} (${replica.lag ?? "?"})`;
}
