/** Finds the nodes of the machine that a command names. */

import { SherdError } from "../../core/base/index.ts";
import type { ClusterStatus, NodeSummary } from "../../status/status-summary.ts";
import { print } from "../../terminal/output.ts";

/** A lost node stays in the map under this suffix while its successor copies the data. No command applies to it. */
const hasSuccessor = ({ name, leaving }: NodeSummary): boolean =>
  leaving === "replacing" && name.endsWith(" (replaced)");

const nodesOn = ({ nodes }: ClusterStatus, machine: string): NodeSummary[] =>
  nodes.filter((node) => node.machine === machine && !hasSuccessor(node));

/** Prints the nodes of the machine, and returns them. */
export function listMachine(status: ClusterStatus, machine: string): NodeSummary[] {
  const nodes = nodesOn(status, machine);
  if (nodes.length === 0) {
    const machines = [...new Set(status.nodes.map((node) => node.machine))].join(", ");
    const advice = `Name one of its machines: ${machines}.`;
    throw new SherdError("SHERD_CONFIG_INVALID", `The cluster has no machine ${machine}.`, { advice });
  }
  const list = nodes.map(({ name, state }) => `${name} (${state})`).join(", ");
  print(`The machine ${machine} has ${nodes.length === 1 ? "the node" : "the nodes"} ${list}.`);
  if (nodes.some(({ isMachineAssumed }) => isMachineAssumed)) {
    print("This is assumed from the nodes' addresses, and can be wrong in containers and behind NAT.");
  }
  return nodes;
}

/** Replaces the names of machines with those of their nodes. A name that a node has always means that node. */
export function expandMachines(status: ClusterStatus, names: readonly string[]): string[] {
  const expanded = names.flatMap((name) => {
    const isMachine = status.nodes.every((node) => node.name !== name) && nodesOn(status, name).length > 0;
    return isMachine ? listMachine(status, name).map((node) => node.name) : [name];
  });
  return [...new Set(expanded)];
}
