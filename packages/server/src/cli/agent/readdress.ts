import { SherdError } from "../../core/base/index.ts";
import { type AgentAddress, formatAgentAddress } from "../../daemon/agent/index.ts";
import { checkHosts } from "./host-checks.ts";
import { type FoundNode, nodeRefOf, nodesOf } from "./nodes.ts";
import type { AgentClient } from "./options.ts";

/**
 * Updates a cluster after the addresses of its hosts have changed. A node advertises the address of its host, so the
 * nodes on those hosts are stopped, and every host gets the new addresses. Returns the stopped nodes, which the caller
 * must start again.
 */
export async function readdress(
  request: AgentClient,
  machines: readonly AgentAddress[],
  location: string,
): Promise<readonly FoundNode[]> {
  const reports = await Promise.all(machines.map((machine) => request(machine, "list", {})));
  await checkHosts(machines, reports);
  const found = reports.flatMap((report, at) => nodesOf(machines[at] as AgentAddress, report));
  const all = found.filter((one) => one.location === location);
  if (all.length === 0) {
    throw new SherdError(
      "SHERD_MACHINE_NO_NODE",
      `${machines.map(formatAgentAddress).join(", ")}: there is no ${location}.`,
    );
  }
  const moved = all.filter(({ machine, report }) => report.addresses.host !== machine.host);
  if (moved.length === 0) return [];
  const wanted = moved.filter(({ report }) => report.state !== "stopped");
  const nodes = all.map(({ machine, report: { name, addresses } }) => ({ name, ...addresses, host: machine.host }));
  const moving = new Set(moved.map((one) => one.machine));
  const tell = (machine: AgentAddress): Promise<object> => request(machine, "readdress", { location, nodes });
  // Update the unchanged hosts first. A retry detects unfinished work only by the outdated addresses on the moved
  // hosts.
  for (const machine of new Set(all.map((one) => one.machine))) if (!moving.has(machine)) await tell(machine);
  try {
    await Promise.all(wanted.map((one) => request(one.machine, "stop", nodeRefOf(one))));
    for (const machine of moving) await tell(machine);
  } catch (error) {
    // Restart the nodes, or a retry would assume that an operator stopped them and would leave them stopped.
    await Promise.allSettled(wanted.map((one) => request(one.machine, "start", nodeRefOf(one))));
    throw error;
  }
  return wanted;
}
