import { SherdError } from "../../core/base/index.ts";
import { type MachineAddress, machineText } from "../../daemon/machine/index.ts";
import { checkMachines } from "./machines.ts";
import { type FoundNode, nodesOf, placeOf } from "./nodes.ts";
import type { Ask } from "./options.ts";

/**
 * Updates a cluster after the addresses of its hosts have changed. A node advertises the address of its host, so the
 * nodes on those hosts are stopped, and every host gets the new addresses. Returns the stopped nodes, which the caller
 * must start again.
 */
export async function readdress(
  ask: Ask,
  machines: readonly MachineAddress[],
  location: string,
): Promise<readonly FoundNode[]> {
  const reports = await Promise.all(machines.map((machine) => ask(machine, "list", {})));
  await checkMachines(machines, reports);
  const found = reports.flatMap((report, at) => nodesOf(machines[at] as MachineAddress, report));
  const all = found.filter((one) => one.location === location);
  if (all.length === 0) {
    throw new SherdError("SHERD_MACHINE_NO_NODE", `${machines.map(machineText).join(", ")}: there is no ${location}.`);
  }
  const moved = all.filter(({ machine, report }) => report.addresses.host !== machine.host);
  if (moved.length === 0) return [];
  const wanted = moved.filter(({ report }) => report.state !== "stopped");
  const nodes = all.map(({ machine, report: { name, addresses } }) => ({ name, ...addresses, host: machine.host }));
  const moving = new Set(moved.map((one) => one.machine));
  const tell = (machine: MachineAddress): Promise<object> => ask(machine, "readdress", { location, nodes });
  // Update the unchanged hosts first. A retry detects unfinished work only by the outdated addresses on the moved
  // hosts.
  for (const machine of new Set(all.map((one) => one.machine))) if (!moving.has(machine)) await tell(machine);
  try {
    await Promise.all(wanted.map((one) => ask(one.machine, "stop", placeOf(one))));
    for (const machine of moving) await tell(machine);
  } catch (error) {
    // Restart the nodes, or a retry would assume that an operator stopped them and would leave them stopped.
    await Promise.allSettled(wanted.map((one) => ask(one.machine, "start", placeOf(one))));
    throw error;
  }
  return wanted;
}
