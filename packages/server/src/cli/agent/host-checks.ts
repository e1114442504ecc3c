import { SherdError } from "../../core/base/index.ts";
import { type AgentAddress, formatAgentAddress, type HostReport } from "../../daemon/agent/index.ts";
import { isLoopback } from "../../daemon/exposure.ts";
import { PORT_NAMES } from "../../planning/cluster-file.ts";
import { checkZoneCount, type HostLayout } from "../../planning/host-layout.ts";

/** Returns the ports of all nodes on the host, including stopped nodes. */
export const takenPorts = ({ clusters }: HostReport): Set<number> =>
  new Set(
    clusters.flatMap(({ nodes }) => nodes.flatMap(({ addresses }) => PORT_NAMES.map((which) => addresses[which]))),
  );

/** Throws SHERD_CONFIG_INVALID unless one cluster can span all the given hosts. */
export async function checkHosts(machines: readonly AgentAddress[], reports: readonly HostReport[]): Promise<void> {
  checkDistinct(machines, reports);
  await checkReach(machines);
}

/** Throws unless `zones` has a zone for each host, and contradicts no agent. */
export function checkLayout(
  machines: readonly AgentAddress[],
  reports: readonly HostReport[],
  { zones }: HostLayout,
): void {
  checkZoneCount(zones, machines.length);
  for (const [at, { labels }] of reports.entries()) {
    const where = formatAgentAddress(machines[at] as AgentAddress);
    checkSameZone(zones?.[at], labels.zone, `the host agent ${where}`);
  }
}

/** Throws SHERD_CONFIG_INVALID if `--zones` contradicts the zone that an agent or a node already has. */
export function checkSameZone(wanted: string | undefined, actual: string | undefined, owner: string): void {
  if (wanted === undefined || actual === undefined || wanted === actual) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `--zones says ${wanted}, but ${owner} is in the zone ${actual}.`);
}

/** Rejects two addresses of the same host, which would otherwise count as independent failure domains. */
function checkDistinct(machines: readonly AgentAddress[], reports: readonly HostReport[]): void {
  for (const [at, { id }] of reports.entries()) {
    const first = reports.findIndex((report) => report.id === id);
    if (first === at) continue;
    const [one, other] = [first, at].map((position) => formatAgentAddress(machines[position] as AgentAddress));
    throw new SherdError("SHERD_CONFIG_INVALID", `--machines: ${one} and ${other} are the same host.`);
  }
}

/** Rejects a mix of loopback and other addresses, because nodes advertise the address of their host agent. */
async function checkReach(machines: readonly AgentAddress[]): Promise<void> {
  const local = await Promise.all(machines.map(({ host }) => isLoopback(host)));
  if (local.every((one) => one === local[0])) return;
  const host = machines[local.indexOf(true)]?.host;
  const detail = `--machines: ${host} is a loopback address, which the nodes on the other hosts cannot reach.`;
  throw new SherdError("SHERD_CONFIG_INVALID", detail);
}
