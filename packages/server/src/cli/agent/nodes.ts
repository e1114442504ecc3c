import { setTimeout as sleep } from "node:timers/promises";
import { SherdError } from "../../core/base/index.ts";
import {
  type AgentAddress,
  formatAgentAddress,
  type HostReport,
  type NodeReport,
  STATE_PHRASES,
} from "../../daemon/agent/index.ts";
import type { ClusterFile } from "../../daemon/cluster-file.ts";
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

/** The interval between status requests. */
const POLL_MS = 250;
/** Allows for replaying a long write-ahead log. */
const READY_MS_MAX = 120_000;
/** The wait is abandoned after a node has exited this many times in a row without becoming ready. */
const FAILURES_MAX = 3;

/**
 * Waits until all nodes are ready, a node cannot become ready, the time is up, or `isCancelled` returns true. Returns a
 * message for each node that is not ready.
 */
export async function waitUntilReady(
  request: AgentClient,
  nodes: readonly FoundNode[],
  isCancelled: () => boolean = () => false,
): Promise<string[]> {
  const machines = [...new Set(nodes.map(({ machine }) => machine))];
  const labels = new Set(nodes.map(labelOf));
  const untilMs = performance.now() + READY_MS_MAX;
  for (;;) {
    const waited = (await allNodes(request, machines)).filter((found) => labels.has(labelOf(found)));
    const missing = waited.filter(({ report }) => report.state !== "ready");
    const hopeless = missing.some(
      ({ report: { state, failures } }) => state === "refused" || state === "waiting" || failures >= FAILURES_MAX,
    );
    if (missing.length === 0 || hopeless || isCancelled() || performance.now() >= untilMs) return missing.map(describe);
    await sleep(POLL_MS);
  }
}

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
