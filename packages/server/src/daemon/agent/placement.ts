import type { ClusterFile, ClusterFileNode, Labels, PortName } from "../../planning/cluster-file.ts";
import { takePorts } from "../../planning/host-layout.ts";
import { bootstrapPlan } from "../../planning/plan.ts";

/** A host that can receive nodes of a new cluster. */
export interface CandidateHost {
  /** The host's address, which its nodes advertise. */
  readonly host: string;
  /** The ports that other nodes on the host use. */
  readonly taken: ReadonlySet<number>;
  readonly labels?: Labels | undefined;
}

/** A node, and the index of the host that it is placed on. */
export interface PlacedNode {
  readonly node: ClusterFileNode;
  readonly hostIndex: number;
}

/**
 * Places `nodesPerHost` nodes on each host, round robin, and more if there would be fewer nodes than replicas. `ports` are
 * those of the first node on a host. Further nodes get the next higher ports that are not taken.
 */
export function placeNodes(
  candidates: readonly CandidateHost[],
  replicas: number,
  ports: Readonly<Record<PortName, number>>,
  nodesPerHost = 1,
): PlacedNode[] {
  const taken = new Map(candidates.map(({ host }) => [host, new Set<number>()]));
  for (const candidate of candidates) for (const port of candidate.taken) taken.get(candidate.host)?.add(port);
  return Array.from({ length: Math.max(candidates.length * nodesPerHost, replicas) }, (_, at) => {
    const hostIndex = at % candidates.length;
    const { host, labels } = candidates[hostIndex] as CandidateHost;
    const free = takePorts(ports, taken.get(host) as Set<number>);
    return { node: { name: `node-${at + 1}`, host, ...labels, ...free }, hostIndex };
  });
}

/**
 * Returns, for each host, the number of shards that lose their quorum if it fails. Hosts without such shards are
 * omitted.
 */
export function shardsStoppedBy(file: ClusterFile): Map<string, number> {
  const { nodes, shards } = bootstrapPlan(file);
  const machines = new Map(file.nodes.map(({ name, machine, host }) => [name, machine ?? host]));
  const stopped = new Map<string, number>();
  for (const host of new Set(machines.values())) {
    const without = shards.filter(({ replicas }) => {
      const left = replicas.filter(({ node }) => machines.get(nodes.get(node)?.name ?? "") !== host);
      return 2 * left.length <= replicas.length;
    });
    if (without.length > 0) stopped.set(host, without.length);
  }
  return stopped;
}
