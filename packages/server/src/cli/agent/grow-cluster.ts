import { SherdError } from "../../core/base/index.ts";
import {
  type AgentAddress,
  formatAgentAddress,
  type HostReport,
  type Joining,
  placeNodes,
} from "../../daemon/agent/index.ts";
import { type ClusterFileNode, nameSchema } from "../../daemon/cluster-file.ts";
import type { NodeSummary } from "../../daemon/status-summary.ts";
import { checkHosts, takenPorts } from "./host-checks.ts";
import { type FoundNode, nodeRefOf, nodesOf, waitUntilReady } from "./nodes.ts";
import type { AgentClient } from "./options.ts";

export type Member = Pick<NodeSummary, "name" | "addresses" | "state" | "leaving">;

/** What one of its nodes reports about a running cluster. */
export interface RunningCluster {
  /** All nodes, including those on hosts that were not listed. */
  readonly members: readonly Member[];
  readonly joining: Joining;
}

export interface GrowRequest {
  readonly machines: readonly AgentAddress[];
  readonly location: string;
  /** Requests the cluster's details from the given node. */
  readonly cluster: (node: FoundNode) => Promise<RunningCluster>;
  readonly warn: (text: string) => void;
}

/**
 * Adds a node on each host that has no node of the cluster, waits until the new nodes are ready, and returns them. A
 * host at the address of nodes that are being replaced gets those nodes instead. Also completes an interrupted earlier
 * attempt. Throws SHERD_MACHINE_REFUSED if a new node does not become ready.
 */
export async function grow(
  request: AgentClient,
  { machines, location, cluster, warn }: GrowRequest,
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
    const { members, joining } = await cluster(known);
    const added = new Set(lacking);
    for (const { name, addresses, leaving } of lostMembers(members, there)) {
      const machine = lacking.find(({ host }) => host === addresses.host);
      if (machine === undefined) continue;
      if (leaving === "replacing") {
        await request(machine, "join", { location, node: { name, ...addresses }, joining });
        added.delete(machine);
      } else if (leaving !== "removing") {
        warn(
          `${name} on ${machine.host} is unreachable, but stays a member. If it is lost, run \`sherd cluster remove ${name}\`.`,
        );
      }
    }
    const hosts = [...added];
    const candidates = hosts.map((machine) => ({
      host: machine.host,
      taken: takenPorts(reports[machines.indexOf(machine)] as HostReport),
    }));
    const nodes = hosts.length === 0 ? [] : placeNodes(candidates, 1, known.report.addresses).map(({ node }) => node);
    for (const [at, node] of named(nodes, members).entries()) {
      await request(hosts[at] as AgentAddress, "join", { location, node, joining });
    }
  }
  return startNew(request, machines, location);
}

/** Returns the unreachable members that no listed host has. One that has a successor no longer has a valid name. */
const lostMembers = (members: readonly Member[], hosted: readonly FoundNode[]): Member[] =>
  members.filter(
    ({ name, state }) =>
      state === "unreachable" &&
      nameSchema.safeParse(name).success &&
      hosted.every(({ report }) => report.name !== name),
  );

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
function named(nodes: readonly ClusterFileNode[], members: readonly Member[]): ClusterFileNode[] {
  const numbers = members.map(({ name }) => Number(/^node-(\d{1,9})$/.exec(name)?.[1] ?? 0));
  const last = Math.max(0, ...numbers);
  return nodes.map((node, at) => ({ ...node, name: `node-${last + at + 1}` }));
}
