import { SherdError } from "../../core/base/index.ts";
import { type AgentAddress, formatAgentAddress, type HostReport, type Joining } from "../../daemon/agent/index.ts";
import { type ClusterFileNode, nameSchema } from "../../planning/cluster-file.ts";
import { checkNodeCount, type HostLayout, portsOf, takePorts } from "../../planning/host-layout.ts";
import type { NodeSummary } from "../../status/status-summary.ts";
import { checkHosts, checkLayout, checkSameZone, takenPorts } from "./host-checks.ts";
import { describe, type FoundNode, labelOf, nodeRefOf, nodesOf, waitUntilReady } from "./nodes.ts";
import type { AgentClient } from "./options.ts";

export type Member = Pick<NodeSummary, "name" | "addresses" | "state" | "leaving" | "zone">;

/** What one of its nodes reports about a running cluster. */
export interface RunningCluster {
  /** All nodes, including those on hosts that were not listed. */
  readonly members: readonly Member[];
  readonly joining: Joining;
}

export interface GrowRequest extends HostLayout {
  readonly machines: readonly AgentAddress[];
  readonly location: string;
  /** Requests the cluster's details from the given node. */
  readonly cluster: (node: FoundNode) => Promise<RunningCluster>;
  readonly warn: (text: string) => void;
}

/** A listed host, with the cluster's nodes that it has and those that it is to get. */
interface Host {
  readonly machine: AgentAddress;
  readonly report: HostReport;
  readonly hosted: readonly FoundNode[];
  readonly added: ClusterFileNode[];
}

/**
 * Adds nodes until each host has `nodesPerHost` of the cluster, waits until the new nodes are ready, and returns them. A
 * host at the address of nodes that are being replaced gets those nodes first. Also completes an interrupted earlier
 * attempt. Throws SHERD_MACHINE_REFUSED if a new node does not become ready.
 */
export async function grow(request: AgentClient, desired: GrowRequest): Promise<readonly FoundNode[]> {
  const { machines, location, nodesPerHost = 1, warn } = desired;
  const reports = await Promise.all(machines.map((machine) => request(machine, "list", {})));
  await checkHosts(machines, reports);
  checkLayout(machines, reports, desired);
  const hosts = machines.map((machine, at): Host => {
    const report = reports[at] as HostReport;
    const hosted = nodesOf(machine, report).filter((found) => found.location === location);
    return { machine, report, hosted, added: [] };
  });
  const there = hosts.flatMap(({ hosted }) => hosted);
  // An interrupted attempt may have given a replaced host only some of its nodes.
  const mayBePartial = there.length > hosts.length && there.some(({ report }) => !report.begun);
  if (!mayBePartial && desired.zones === undefined && hosts.every(({ hosted }) => hosted.length >= nodesPerHost))
    return startNew(request, machines, location);
  const [known] = there
    .filter(({ report }) => report.state === "ready")
    .sort((a, b) => a.report.addresses.respPort - b.report.addresses.respPort);
  if (known === undefined) {
    const detail = `${machines.map(formatAgentAddress).join(", ")}: no node of ${location} is ready there. Also list a host that has a ready node.`;
    throw new SherdError("SHERD_MACHINE_NO_NODE", detail);
  }
  const { members, joining } = await desired.cluster(known);
  planReplacements(hosts, members, desired);
  planNewNodes(hosts, members, known, desired);
  const zones = hosts.map((host, at) => zoneToStore(host, members, desired.zones?.[at], warn));
  for (const [at, { machine, added }] of hosts.entries()) {
    for (const node of added) await request(machine, "join", { location, node: { ...node, zone: zones[at] }, joining });
  }
  const running = hosts.flatMap(({ hosted, added }) =>
    added.length > 0 ? hosted.filter(({ report }) => report.state === "ready") : [],
  );
  if (running.length > 0) {
    warn(
      `Running nodes keep their memory budgets. When the replicas have moved, divide the memory again with \`sherd machine restart ${running.map(labelOf).join(" ")}\`.`,
    );
  }
  return startNew(request, machines, location);
}

function planReplacements(hosts: readonly Host[], members: readonly Member[], { warn }: GrowRequest): void {
  const emptiestFirst = [...hosts].sort((a, b) => a.hosted.length - b.hosted.length);
  for (const { name, addresses, leaving } of lostMembers(
    members,
    hosts.flatMap(({ hosted }) => hosted),
  )) {
    const host = emptiestFirst.find(({ machine }) => machine.host === addresses.host);
    if (host === undefined) continue;
    if (leaving === "replacing") host.added.push({ name, ...addresses });
    else if (leaving !== "removing") {
      warn(
        `${name} on ${addresses.host} is unreachable, but stays a member. If it is lost, run \`sherd cluster remove ${name}\`.`,
      );
    }
  }
}

/** Names the nodes `node-N`, continuing after the highest number in use. Their ports start at those of `known`. */
function planNewNodes(
  hosts: readonly Host[],
  members: readonly Member[],
  known: FoundNode,
  { nodesPerHost = 1 }: GrowRequest,
): void {
  // The nodes of an interrupted attempt have names, but are not members yet.
  const named = [...members, ...hosts.flatMap(({ hosted }) => hosted.map(({ report }) => report))];
  const last = Math.max(0, ...named.map(({ name }) => Number(/^node-(\d{1,9})$/.exec(name)?.[1] ?? 0)));
  let count = 0;
  for (const { machine, hosted, added } of hosts) {
    const sharing = hosts.filter((other) => other.machine.host === machine.host);
    const taken = new Set(sharing.flatMap((other) => [...takenPorts(other.report), ...other.added.flatMap(portsOf)]));
    // An agent may be listed under another address than the one that its nodes advertise.
    const host = hosted[0]?.report.addresses.host ?? machine.host;
    while (hosted.length + added.length < nodesPerHost) {
      count += 1;
      added.push({ name: `node-${last + count}`, host, ...takePorts(known.report.addresses, taken) });
    }
  }
  if (count > 0) checkNodeCount(members.length + count);
}

/** Returns the zone for a host's new nodes. There is none to store if the agent has its own. */
function zoneToStore(
  { machine, report: { labels }, hosted, added }: Host,
  members: readonly Member[],
  wanted: string | undefined,
  warn: GrowRequest["warn"],
): string | undefined {
  if (labels.zone !== undefined) return undefined;
  const names = [...hosted.map(({ report }) => report), ...added].map(({ name }) => name);
  const member = members.find(({ name, zone }) => zone !== undefined && names.includes(name));
  if (member !== undefined) checkSameZone(wanted, member.zone, member.name);
  else if (wanted !== undefined && added.length === 0 && hosted.every(({ report }) => report.begun)) {
    warn(`--zones has no effect on ${machine.host}, which gets no node. Restart its agent with \`--zone ${wanted}\`.`);
  }
  return wanted ?? member?.zone;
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
  if (missing.length > 0) throw new SherdError("SHERD_MACHINE_REFUSED", missing.map(describe).join("; "));
  return fresh;
}
