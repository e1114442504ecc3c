/** Lays a cluster out on its hosts: the names, ports and labels of the nodes, and the nodes on which each group starts. */
import { NODES_MAX, SherdError } from "../core/base/index.ts";
import { metaGroupSize, placeGroups } from "../core/replication/cluster/index.ts";
import {
  ASSIGNED_SHARDS_MAX,
  type ClusterFile,
  type ClusterFileNode,
  checkClusterFile,
  DEFAULT_PORTS,
  PORT_NAMES,
  type PortName,
  portsFrom,
} from "./cluster-file.ts";
import { initialNodesOf } from "./plan.ts";

export interface HostLayout {
  readonly nodesPerHost?: number | undefined;
  /** One zone for each host. */
  readonly zones?: readonly string[] | undefined;
}

export interface NamedHost {
  readonly name: string;
  readonly host: string;
}

type Ports = Readonly<Record<PortName, number>>;

export const portsOf = (node: Ports): number[] => PORT_NAMES.map((which) => node[which]);

/** Returns `first`, or the next higher ports of which none is taken, and adds them to `taken`. */
export function takePorts(first: Ports, taken: Set<number>): Ports {
  for (let step = 0; ; step += 1) {
    const moved = portsFrom(first, step);
    if (portsOf(moved).some((port) => taken.has(port))) continue;
    for (const port of portsOf(moved)) taken.add(port);
    return moved;
  }
}

export function checkZoneCount(zones: HostLayout["zones"], hosts: number): void {
  if (zones === undefined || zones.length === hosts) return;
  throw new SherdError(
    "SHERD_CONFIG_INVALID",
    `--zones needs one zone per host, which is ${hosts}, but it lists ${zones.length}.`,
  );
}

export function checkNodeCount(nodes: number): void {
  if (nodes <= NODES_MAX) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `The cluster would have ${nodes} nodes, but the limit is ${NODES_MAX}.`);
}

/**
 * Returns the `existing` nodes, followed by the `listed` ones and by as many more as give each host `nodesPerHost`. All
 * of them declare their machine. An unnamed machine is named after its host's address. Throws SHERD_CONFIG_INVALID.
 */
export function layOutNodes(
  existing: readonly ClusterFileNode[],
  listed: readonly NamedHost[],
  { nodesPerHost = 1, zones }: HostLayout,
): ClusterFileNode[] {
  const given = [...existing, ...listed];
  const hosts = [...new Set(given.map(({ host }) => host))];
  checkZoneCount(zones, hosts.length);
  checkNodeCount(Math.max(given.length, hosts.length * nodesPerHost));
  const nodes = [...existing];
  const nodesOn = (host: string): ClusterFileNode[] => nodes.filter((node) => node.host === host);
  const add = (name: string, host: string): void => {
    const others = nodesOn(host);
    nodes.push({
      name,
      host,
      ...takePorts(others[0] ?? existing[0] ?? DEFAULT_PORTS, new Set(others.flatMap(portsOf))),
    });
  };
  const fill = (stem: string, host: string): void => {
    for (let number = nodesOn(host).length + 1; nodesOn(host).length < nodesPerHost; number += 1) {
      if (nodes.every(({ name }) => name !== `${stem}-${number}`)) add(`${stem}-${number}`, host);
    }
  };
  for (const { name, host } of existing) {
    // The stem of `a-1` beside `a-2` is `a`, but `node-1` beside `node-1-2` is a stem itself.
    const isStem = nodesOn(host).every((other) => other.name === name || other.name.startsWith(`${name}-`));
    fill(isStem ? name : name.replace(/-1$/, ""), host);
  }
  for (const { name, host } of listed) {
    if (nodesPerHost > 1 && nodesOn(host).length > 0) {
      throw new SherdError(
        "SHERD_CONFIG_INVALID",
        `--nodes: ${host} already has nodes. With --nodes-per-host, name each host once.`,
      );
    }
    add(nodesPerHost > 1 ? `${name}-1` : name, host);
    fill(name, host);
  }
  return nodes.map((node) => {
    const label = (which: "machine" | "zone"): string | undefined =>
      node[which] ?? nodesOn(node.host).find((other) => other[which] !== undefined)?.[which];
    return {
      ...node,
      machine: label("machine") ?? node.host,
      zone: zones?.[hosts.indexOf(node.host)] ?? label("zone"),
    };
  });
}

/**
 * Adds an assignment that spreads each group over the zones and machines of a new cluster's file. If all nodes share a
 * label, or no two do, every assignment is spread equally well. The file then gets one only for the sake of copysets,
 * if it has enough nodes for two.
 */
export function withAssignment(file: ClusterFile): ClusterFile {
  const matters = (label: "machine" | "zone"): boolean => {
    const { size } = new Set(file.nodes.map((node) => node[label] ?? node));
    return size > 1 && size < file.nodes.length;
  };
  const hasCopysets = file.shards > 1 && file.replicas > 1 && file.nodes.length >= 2 * file.replicas;
  if (!matters("machine") && !matters("zone") && !hasCopysets) return file;
  const nodes = initialNodesOf(file, true);
  // A whole number of lists per node keeps the nodes even when the lists repeat.
  const lists = Math.min(file.shards, ASSIGNED_SHARDS_MAX - (ASSIGNED_SHARDS_MAX % nodes.size));
  const sizes = [...Array.from({ length: lists }, () => file.replicas), metaGroupSize({ nodes })];
  const groups = placeGroups({ nodes }, sizes).map((group) => group.map((id) => nodes.get(id)?.name));
  return checkClusterFile({ ...file, assignment: { meta: groups.at(-1), shards: groups.slice(0, -1) } }, "The cluster");
}
