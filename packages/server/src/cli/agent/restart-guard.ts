/** Decides whether a node may restart. The agents know only their own processes, so the cluster is asked too. */

import { SherdError } from "../../core/base/index.ts";
import { sendHttpRequest } from "../../daemon/http-request.ts";
import { STATUS_BYTES_MAX, STATUS_TIMEOUT_MS } from "../../daemon/limits.ts";
import type { ClusterFileNode } from "../../planning/cluster-file.ts";
import { soleSearchersOf } from "../../status/index-summary.ts";
import { allGroupsOf, type ClusterStatus, type NodeSummary } from "../../status/status-summary.ts";
import { namesCluster } from "../admin/address.ts";
import { Poll } from "../admin/poll.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { credentialsOf } from "../options/credentials.ts";
import { clientTls } from "../options/tls-options.ts";
import { clusterOf } from "./cluster-access.ts";
import { agentOf, describe, type FoundNode, labelOf } from "./nodes.ts";

/** Running nodes get this long to become ready, because the previous restart causes elections and some catching up. */
const SETTLE_MS_MAX = 30_000;

const OVERRIDE = "To restart the node regardless, use `sherd machine stop` and `sherd machine start`.";
const REPAIR_LINKS = "Repair the links that `sherd status` shows as broken or relayed.";
const AWAIT_INDEXES = "`sherd status` shows their state. Restart the nodes with failed indexes first.";
const ACCESS = "Give this command the same password and certificates as `sherd status`.";

/**
 * Throws SHERD_MACHINE_REFUSED if restarting `node` could cost a Raft group its quorum, or a shard its searches.
 * `hosted` has the nodes of its cluster that are on the hosts of the command line, even those that have been removed.
 */
export async function checkRestart(
  node: FoundNode,
  hosted: readonly FoundNode[],
  access: ConnectionOptions,
): Promise<void> {
  const { name } = node.report;
  const listed = hosted.filter(({ report }) => report.removed !== true);
  const state = listed.find(({ report }) => report.name === name)?.report.state;
  // In any other state the node does not vote, so no quorum depends on it.
  const votes = state === "ready" || state === "starting";
  // The nodes of a host often fail together, and must not prevent each other's restart then.
  const others = listed.filter((other) => (votes ? other.report.name !== name : agentOf(other) !== agentOf(node)));
  const away = others.find(({ report }) => report.state !== "ready");
  if (away !== undefined) throw refusal(node, `another node is not ready: ${describe(away)}`);
  if (!votes) return;
  let cluster: Awaited<ReturnType<typeof clusterOf>>;
  try {
    cluster = await connect(node, access);
  } catch (error) {
    if (!(error instanceof SherdError) || error.code === "SHERD_CONFIG_INVALID" || namesCluster(access)) throw error;
    return checkWithoutStatus(node, hosted, access, error.detail);
  }
  const poll = new Poll({ timeoutMs: SETTLE_MS_MAX });
  for (let { status } = cluster; ; status = await cluster.client.status()) {
    const needed = neededNodes(status, name);
    const lacking = soleSearchersOf(status.groups).find((sole) => sole.node === name)?.lacking;
    if (needed.length === 0 && !connectsQuorum(status, name) && lacking === undefined) return;
    if (needed.some((one) => one.state === "unreachable") || !(await poll.next())) {
      if (needed.length === 0 && lacking !== undefined)
        throw refusal(node, `searches would fail: the indexes of ${lacking.join(", ")} are not ready.`, AWAIT_INDEXES);
      if (needed.length === 0) throw refusal(node, "a quorum is connected only through this node.", REPAIR_LINKS);
      throw refusal(node, `the cluster could lose a quorum: ${needed.map(describeNeeded).join("; ")}.`);
    }
  }
}

/** The agents may use TLS although the HTTP ports do not. A password that was given with TLS is never sent without it. */
async function connect(node: FoundNode, access: ConnectionOptions): ReturnType<typeof clusterOf> {
  try {
    return await clusterOf(node, access);
  } catch (error) {
    const isPlain =
      error instanceof SherdError && error.code === "SHERD_TLS_MISMATCH" && clientTls(access) !== undefined;
    if (!isPlain || namesCluster(access) || credentialsOf(access) !== undefined) throw error;
    return clusterOf(node, { tls: false });
  }
}

function refusal(node: FoundNode, why: string, advice = "Try again when the other nodes are ready."): SherdError {
  const detail = `${labelOf(node)} was not restarted, because ${why}`;
  return new SherdError("SHERD_MACHINE_REFUSED", detail, { advice: `${advice} ${OVERRIDE}` });
}

/** Returns the nodes that must recover before the groups of the node `name` can do without it. */
function neededNodes(status: ClusterStatus, name: string): NodeSummary[] {
  const ready = new Set(status.nodes.filter(({ state }) => state === "ready").map((node) => node.name));
  const needed = allGroupsOf(status).flatMap(({ replicas }) => {
    if (!replicas.some(({ node }) => node === name)) return [];
    const missing = replicas.filter(
      ({ node, damaged }) => node !== name && (!ready.has(node) || damaged !== undefined),
    );
    // While replicas move, the status lists old and new ones, and does not tell which of them vote.
    const failuresMax = status.rebalancing ? 1 : Math.floor((replicas.length - 1) / 2);
    return missing.length < failuresMax ? [] : missing.map(({ node }) => node);
  });
  return status.nodes.filter((node) => needed.includes(node.name));
}

/** True if the replicas of some group need the node `name` to reach each other. It may have no replica of that group. */
function connectsQuorum(status: ClusterStatus, name: string): boolean {
  const own = allGroupsOf(status).filter(({ replicas }) => replicas.some(({ node }) => node === name));
  const risks = status.survival.find(({ domain }) => domain === "node")?.groups ?? [];
  return risks.some(
    ({ group, cause, dependsOn }) =>
      dependsOn.includes(name) && (cause === "network" || !own.some((one) => one.group === group)),
  );
}

const describeNeeded = ({ name, addresses, state }: NodeSummary): string =>
  `${name} on ${addresses.host} ${state === "ready" ? "has a corrupt replica" : `is ${state}`}`;

/**
 * Uses the cluster file and `/readyz`, which need no password. The file has only the initial nodes, so a listed host that
 * joined later may stand in for one of their hosts. Further nodes on an initial host stand in for nothing.
 */
async function checkWithoutStatus(
  node: FoundNode,
  hosted: readonly FoundNode[],
  access: ConnectionOptions,
  cause: string,
): Promise<void> {
  const listed = hosted.filter(({ report }) => report.removed !== true);
  const initial = hosted.find(({ file }) => file !== undefined)?.file?.nodes ?? [];
  const unlisted = initial.filter(({ name }) => !hosted.some(({ report }) => report.name === name));
  const answers = await Promise.all(unlisted.map((one) => reportsReady(one, access)));
  const silent = unlisted.filter((_, at) => answers[at] !== true);
  const isInitial = ({ report }: FoundNode): boolean => initial.some(({ name }) => name === report.name);
  const hostsGained = new Set(listed.map(agentOf)).size - new Set(hosted.filter(isInitial).map(agentOf)).size;
  const unknown = `The cluster's status could not be read: ${cause}`;
  if (silent.length > 0 && new Set(silent.map(({ host }) => host)).size > hostsGained) {
    const names = silent.map(({ name, host }) => `${name} on ${host}`);
    throw refusal(node, `${names.join(", ")} did not report being ready. ${unknown}`, ACCESS);
  }
  process.stderr.write(
    `WARNING: ${labelOf(node)} is restarted, although a node outside --machines may be down. ${unknown} ${ACCESS}\n`,
  );
}

/** The agents may use TLS although the HTTP ports do not, so both ways are tried. The request carries no secret. */
async function reportsReady({ host, httpPort: port }: ClusterFileNode, access: ConnectionOptions): Promise<boolean> {
  const request = { host, port, path: "/readyz", timeoutMs: STATUS_TIMEOUT_MS, replyBytesMax: STATUS_BYTES_MAX };
  for (const tls of new Set([clientTls(access), undefined])) {
    const [reply] = await Promise.allSettled([sendHttpRequest({ ...request, tls })]);
    if (reply.status === "fulfilled") return reply.value.status === 200;
  }
  return false;
}
