/** Which machine a node runs on, and how machines are counted (docs/inside/placement.md). */
import type { NodeId } from "../../base/index.ts";
import type { ClusterMap } from "./types.ts";

/** With fewer declared machines, no majority survives the loss of any one of them, so majorities count nodes. */
export const MAJORITY_MACHINES_MIN = 3;
/** More replicas than this make the meta group slower and hardly safer, unless the shards have more too. */
const META_REPLICAS_MAX = 5;

/** The part of a cluster map that says where nodes run, and which of them leave. */
export type Topology = Pick<ClusterMap, "nodes"> & {
  readonly membership?:
    | Pick<NonNullable<ClusterMap["membership"]>, "leaving" | "copies" | "areCopiesChosen">
    | undefined;
};

export interface Machine {
  readonly name: string;
  /** The node has declared no machine, so the name is a guess from its advertised host. */
  readonly isAssumed: boolean;
}

const machinesByNodes = new WeakMap<Topology["nodes"], ReadonlyMap<NodeId, Machine>>();

/**
 * Returns the node's machine. A node that declares none is assumed to share the machine of a node with the same
 * advertised host, and otherwise that host is the name. A node that the map does not list is a machine of its own.
 */
export function machineOf({ nodes }: Topology, node: NodeId): Machine {
  let machines = machinesByNodes.get(nodes);
  if (machines === undefined) {
    const all = [...nodes.values()];
    const byHost = new Map(
      all.filter((one) => one.machine !== undefined).map((one) => [one.addresses.host, one.machine]),
    );
    machines = new Map(
      all.map(({ id, machine, addresses: { host } }) => [
        id,
        { name: machine ?? byHost.get(host) ?? host, isAssumed: machine === undefined },
      ]),
    );
    machinesByNodes.set(nodes, machines);
  }
  return machines.get(node) ?? { name: node, isAssumed: true };
}

/** The node's declared machine, or else its id. Rules that refuse or count use this, because a guess may be wrong. */
export const failureDomainOf = ({ nodes }: Topology, node: NodeId): string => nodes.get(node)?.machine ?? node;

export const countFailureDomains = (map: Topology, nodes: readonly NodeId[]): number =>
  new Set(nodes.map((node) => failureDomainOf(map, node))).size;

/** The nodes that are not leaving. */
export function stayingNodesOf({ nodes, membership }: Topology): NodeId[] {
  const gone = new Set(membership?.leaving.map(({ node }) => node));
  return [...nodes.keys()].filter((node) => !gone.has(node));
}

/** The nodes that stay, and the lost ones that have neither been removed nor got a successor. */
export function countedNodesOf(map: Topology): NodeId[] {
  const lost = (map.membership?.leaving ?? []).filter(
    ({ why, successor }) => why === "replaced" && successor === undefined,
  );
  return [...stayingNodesOf(map), ...lost.map(({ node }) => node)];
}

/** Dead machines count. Otherwise the loss of one would lift the rules that protect against the loss of the next. */
export const countDeclaredMachines = (map: Topology): number =>
  new Set(countedNodesOf(map).flatMap((node) => map.nodes.get(node)?.machine ?? [])).size;

/** True if the vote on the time and the size of the meta group count machines instead of nodes. */
export const countsMachines = (map: Topology): boolean => countDeclaredMachines(map) >= MAJORITY_MACHINES_MIN;

/** The count is odd, because a group of even size tolerates no more failures than one with a replica less. */
export function metaReplicaCount(nodes: number, membership?: Topology["membership"]): number {
  const count = Math.min(nodes, Math.max(META_REPLICAS_MAX, membership?.areCopiesChosen ? membership.copies : 0));
  return count % 2 === 0 ? Math.max(1, count - 1) : count;
}

/** The number of replicas that the meta group should have if `hosts` are the nodes that can have one. */
export function metaGroupSize(map: Topology, hosts: readonly NodeId[] = stayingNodesOf(map)): number {
  const byNodes = metaReplicaCount(hosts.length, map.membership);
  if (!countsMachines(map)) return byNodes;
  return Math.min(
    byNodes,
    metaReplicaCount(Math.max(MAJORITY_MACHINES_MIN, countFailureDomains(map, hosts)), map.membership),
  );
}
