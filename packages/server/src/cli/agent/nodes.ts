import { SherdError } from "../../core/base/index.ts";
import {
  type AgentAddress,
  formatAgentAddress,
  type HostReport,
  type NodeReport,
  STATE_PHRASES,
} from "../../daemon/agent/index.ts";
import type { ClusterFile } from "../../planning/cluster-file.ts";
import { describeSize, formatNumber } from "../../terminal/output.ts";
import { type Poll, pollUntil } from "../admin/poll.ts";
import type { AgentClient } from "./options.ts";

/** A node, with the host and the cluster that it belongs to. */
export interface FoundNode {
  readonly machine: AgentAddress;
  readonly location: string;
  /** The cluster file, if the node's host has it. */
  readonly file: ClusterFile | undefined;
  readonly report: NodeReport;
}

export const labelOf = ({ location, report }: FoundNode): string => `${location}/${report.name}`;
export const agentOf = ({ machine }: FoundNode): string => formatAgentAddress(machine);
export const nodeRefOf = ({ location, report }: FoundNode): { location: string; name: string } => ({
  location,
  name: report.name,
});

/** A node as `--json` reports it. */
export function nodeFields(found: FoundNode, state: string): object {
  return { ...nodeRefOf(found), machine: agentOf(found), state, addresses: found.report.addresses };
}

export const nodesOf = (machine: AgentAddress, { clusters }: HostReport): FoundNode[] =>
  clusters.flatMap(({ location, file, nodes }) => nodes.map((report) => ({ machine, location, file, report })));

async function allNodes(request: AgentClient, machines: readonly AgentAddress[]): Promise<FoundNode[]> {
  const found = await Promise.all(
    machines.map(async (machine) => nodesOf(machine, await request(machine, "list", {}))),
  );
  return found.flat();
}

/**
 * Resolves names to nodes: `demo` means all nodes of a cluster, and `demo/node-1` means one node. Throws
 * SHERD_MACHINE_NO_NODE for an unknown name. An unreachable host is an error, unless only individual nodes were named
 * and all of them were found on other hosts.
 */
export async function findNodes(
  request: AgentClient,
  machines: readonly AgentAddress[],
  wanted: readonly string[],
): Promise<FoundNode[]> {
  const results = await Promise.allSettled(machines.map((machine) => allNodes(request, [machine])));
  const all = results.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  const isNode = (what: string): boolean => all.some((found) => labelOf(found) === what);
  const isCluster = (what: string): boolean => all.some(({ location }) => location === what);
  const unreachable = results.find((answer) => answer.status === "rejected");
  if (unreachable !== undefined && !wanted.every(isNode)) throw unreachable.reason;
  const missing = wanted.find((what) => !isNode(what) && !isCluster(what));
  if (missing !== undefined) {
    throw new SherdError(
      "SHERD_MACHINE_NO_NODE",
      `${machines.map(formatAgentAddress).join(", ")}: there is no ${missing}.`,
    );
  }
  return all.filter((found) => wanted.includes(found.location) || wanted.includes(labelOf(found)));
}

/** Allows for replaying a long write-ahead log. It counts from the latest progress of a node that fetches its data. */
const READY_MS_MAX = 120_000;
/** The wait is abandoned after a node has exited this many times in a row without becoming ready. */
const FAILURES_MAX = 3;

/**
 * Waits until all nodes are ready, a node cannot become ready, the time is up, or `isCancelled` returns true. Returns
 * the nodes that are not ready.
 */
export async function waitUntilReady(
  request: AgentClient,
  nodes: readonly FoundNode[],
  isCancelled: () => boolean = () => false,
): Promise<FoundNode[]> {
  const machines = [...new Set(nodes.map(({ machine }) => machine))];
  const labels = new Set(nodes.map(labelOf));
  const isMissing = (found: FoundNode): boolean => labels.has(labelOf(found)) && found.report.state !== "ready";
  const best = new Map<string, Progress>();
  return pollUntil(
    { timeoutMs: READY_MS_MAX, noticeIntervalMs: 5_000 },
    async (poll) => {
      const missing = (await allNodes(request, machines)).filter(isMissing);
      followProgress(missing, best, poll);
      return missing;
    },
    (missing) => missing.length === 0 || missing.some(isHopeless) || isCancelled(),
  );
}

type Progress = NonNullable<NodeReport["progress"]>;

/** Prints the nodes' progress, and extends the wait if one has come further than `best` says. */
function followProgress(nodes: readonly FoundNode[], best: Map<string, Progress>, poll: Poll): void {
  const lines: string[] = [];
  for (const found of nodes) {
    const { progress } = found.report;
    if (progress === undefined) continue;
    const { receivedBytes, entriesBehind, entriesApplied = 0, scanSteps } = progress;
    const before = best.get(labelOf(found));
    const advances = entriesApplied > (before?.entriesApplied ?? 0) || scanSteps !== before?.scanSteps;
    if (before?.receivedBytes !== receivedBytes || entriesBehind < before.entriesBehind || advances) {
      best.set(labelOf(found), progress);
      poll.progressed();
    }
    lines.push(
      scanSteps !== undefined && entriesBehind === 0
        ? `${labelOf(found)} is building its indexes.`
        : `${labelOf(found)} has received ${describeSize(receivedBytes)}, and is ${formatNumber(entriesBehind)} entries behind.`,
    );
  }
  if (lines.length > 0) poll.notice(`${lines.join("\n")} \`sherd status\` shows the remaining time.`);
}

const isHopeless = ({ report: { state, failures } }: FoundNode): boolean =>
  state === "refused" || state === "waiting" || failures >= FAILURES_MAX;

/** Matches a problem that describes an exit. An agent goes on reporting it while the node's next process runs. */
const PAST_EXIT = /^(?:was killed|exited)\b/;

export function describe(found: FoundNode): string {
  const { state, failures, problem } = found.report;
  const often = failures > 1 ? ` after ${failures} failures in a row` : "";
  const what = `${labelOf(found)} on ${formatAgentAddress(found.machine)} ${STATE_PHRASES[state]}${often}`;
  if (problem === undefined) return `${what}.`;
  // The node's own message may already end with a period.
  return `${what}${PAST_EXIT.test(problem) ? ". Its previous process" : ":"} ${problem.replace(/\.$/, "")}.`;
}
