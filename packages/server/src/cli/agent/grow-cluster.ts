import { SherdError } from "../../core/base/index.ts";
import {
  type AgentAddress,
  formatAgentAddress,
  type HostReport,
  type Joining,
  placeNodes,
} from "../../daemon/agent/index.ts";
import type { ClusterFileNode } from "../../daemon/cluster-file.ts";
import { checkHosts, takenPorts } from "./host-checks.ts";
import { type FoundNode, nodeRefOf, nodesOf, waitUntilReady } from "./nodes.ts";
import type { AgentClient } from "./options.ts";

/** What one of its nodes reports about a running cluster. */
export interface RunningCluster {
  /** The names of all nodes, including those on hosts that were not listed. */
  readonly names: readonly string[];
  readonly joining: Joining;
}

export interface GrowRequest {
  readonly machines: readonly AgentAddress[];
  readonly location: string;
  /** Requests the cluster's details from the given node. */
  readonly cluster: (node: FoundNode) => Promise<RunningCluster>;
}

/**
 * Adds a node on each host that has no node of the cluster, waits until the new nodes are ready, and returns them. Also
 * completes an interrupted earlier attempt. Throws SHERD_MACHINE_REFUSED if a new node does not become ready.
 */
export async function grow(
  request: AgentClient,
  { machines, location, cluster }: GrowRequest,
): Promise<readonly FoundNode[]> {
  const reports = await Promise.all(machines.map((machine) => request(machine, "list", {})));
  await checkHosts(machines, reports);
  const all = machines.flatMap((machine, at) => nodesOf(machine, reports[at] as HostReport));
  const there = all.filter((found) => found.location === location);
  const lacking = machines.filter((machine) => there.every((found) => found.machine !== machine));
  if (lacking.length > 0) {
    const known = there.find(({ report }) => report.state === "ready");
    if (known === undefined) {
      const detail = `${machines.map(formatAgentAddress).join(", ")}: no node of ${location} is ready there. Also list a host that has a ready node.`;
      throw new SherdError("SHERD_MACHINE_NO_NODE", detail);
    }
    const { names, joining } = await cluster(known);
    const candidates = lacking.map((machine) => ({
      host: machine.host,
      taken: takenPorts(reports[machines.indexOf(machine)] as HostReport),
    }));
    const nodes = placeNodes(candidates, 1, known.report.addresses).map(({ node }) => node);
    for (const [at, node] of named(nodes, names).entries()) {
      await request(lacking[at] as AgentAddress, "join", { location, node, joining });
    }
  }
  return startNew(request, machines, location);
}

/** Starts the nodes that have never bootstrapped, including those that an earlier attempt created. */
async function startNew(
  request: AgentClient,
  machines: readonly AgentAddress[],
  location: string,
): Promise<readonly FoundNode[]> {
  const reports = await Promise.all(machines.map((machine) => request(machine, "list", {})));
  const all = machines.flatMap((machine, at) => nodesOf(machine, reports[at] as HostReport));
  const fresh = all.filter((found) => found.location === location && !found.report.begun);
  await Promise.all(fresh.map((found) => request(found.machine, "start", nodeRefOf(found))));
  const missing = await waitUntilReady(request, fresh);
  if (missing.length > 0) throw new SherdError("SHERD_MACHINE_REFUSED", missing.join("; "));
  return fresh;
}

/** Names the nodes `node-N`, continuing after the highest number in use. */
function named(nodes: readonly ClusterFileNode[], taken: readonly string[]): ClusterFileNode[] {
  const numbers = taken.map((name) => Number(/^node-(\d{1,9})$/.exec(name)?.[1] ?? 0));
  const last = Math.max(0, ...numbers);
  return nodes.map((node, at) => ({ ...node, name: `node-${last + at + 1}` }));
}
