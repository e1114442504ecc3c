import { type ClusterFile, type ClusterFileNode, PORT_NAMES, type PortName } from "../cluster-file.ts";
import { portsFrom } from "../local-cluster.ts";
import { bootstrapPlan } from "../plan.ts";

/** A host that can receive nodes of a new cluster. */
export interface CandidateHost {
  /** The host's address, which its nodes advertise. */
  readonly host: string;
  /** The ports that other nodes on the host use. */
  readonly taken: ReadonlySet<number>;
}

/** A node, and the index of the host that it is placed on. */
export interface PlacedNode {
  readonly node: ClusterFileNode;
  readonly hostIndex: number;
}

/**
 * Places one node on each host. If there are fewer hosts than replicas, places one node per replica, round robin. A
 * host thus holds two replicas of a shard only if there are too few hosts, and then as few as possible. `ports` are
 * those of the first node on a host. Further nodes get the next higher ports that are not taken.
 */
export function placeNodes(
  candidates: readonly CandidateHost[],
  replicas: number,
  ports: Readonly<Record<PortName, number>>,
): PlacedNode[] {
  const taken = new Map(candidates.map(({ host }) => [host, new Set<number>()]));
  for (const candidate of candidates) for (const port of candidate.taken) taken.get(candidate.host)?.add(port);
  return Array.from({ length: Math.max(candidates.length, replicas) }, (_, at) => {
    const hostIndex = at % candidates.length;
    const { host } = candidates[hostIndex] as CandidateHost;
    const free = freePorts(ports, taken.get(host) as Set<number>);
    return { node: { name: `node-${at + 1}`, host, ...free }, hostIndex };
  });
}

function freePorts(ports: Readonly<Record<PortName, number>>, taken: Set<number>): Record<PortName, number> {
  for (let step = 0; ; step += 1) {
    const moved = portsFrom(ports, step);
    const wanted = PORT_NAMES.map((which) => moved[which]);
    if (wanted.some((port) => taken.has(port))) continue;
    for (const port of wanted) taken.add(port);
    return moved;
  }
}

/**
 * Returns, for each host, the number of shards that lose their quorum if it fails. Hosts without such shards are
 * omitted.
 */
export function shardsStoppedBy(file: ClusterFile): Map<string, number> {
  const { nodes, shards } = bootstrapPlan(file);
  const stopped = new Map<string, number>();
  for (const host of new Set(file.nodes.map((node) => node.host))) {
    const without = shards.filter(({ replicas }) => {
      const left = replicas.filter(({ node }) => nodes.get(node)?.addresses.host !== host);
      return 2 * left.length <= replicas.length;
    });
    if (without.length > 0) stopped.set(host, without.length);
  }
  return stopped;
}
