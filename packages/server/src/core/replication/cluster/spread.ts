import { type GroupId, META_GROUP, type NodeId } from "../../base/index.ts";
import { countDeclaredMachines, failureDomainOf, MAJORITY_MACHINES_MIN, machineOf, type Topology } from "./machines.ts";

/** Each criterion outweighs the next one by this factor, which is far more than a group has replicas. */
const WEIGHT = 2 ** 12;

/** The rules for spreading one group's replicas over zones and machines. Every choice of a node for a replica uses them. */
export class Spread {
  /** There are enough declared machines, so that none may get a second voter of the group. */
  readonly isStrict: boolean;
  readonly #map: Topology;

  constructor(map: Topology, replicas: number) {
    this.#map = map;
    this.isStrict = countDeclaredMachines(map) >= replicas;
  }

  /** True if the two nodes must not both have a voter of the group. */
  conflicts(node: NodeId, other: NodeId): boolean {
    return this.isStrict && node !== other && failureDomainOf(this.#map, node) === failureDomainOf(this.#map, other);
  }

  allows(node: NodeId, hosts: readonly NodeId[]): boolean {
    return !hosts.some((other) => this.conflicts(node, other));
  }

  /** Counts the other nodes among `hosts` that are in the node's zone. */
  zonePeers(node: NodeId, hosts: readonly NodeId[]): number {
    const { nodes } = this.#map;
    const zone = nodes.get(node)?.zone;
    if (zone === undefined) return 0;
    return hosts.filter((other) => other !== node && nodes.get(other)?.zone === zone).length;
  }

  /** Rates a replica on the node beside those on `hosts`, lower being better: by conflicts, then zones, then machines. */
  crowding(node: NodeId, hosts: readonly NodeId[]): number {
    const { name } = machineOf(this.#map, node);
    let crowding = this.zonePeers(node, hosts) * WEIGHT;
    for (const other of hosts) {
      if (other !== node && machineOf(this.#map, other).name === name)
        crowding += this.conflicts(node, other) ? WEIGHT ** 2 : 1;
    }
    return crowding;
  }
}

export type SpreadOf = (group: GroupId) => Spread;

/** Returns the rules of each group in a cluster with `copies` replicas per shard. */
export function spreadsOf(map: Topology, copies: number): SpreadOf {
  // From this many machines on, the meta group's size follows their number.
  const meta = new Spread(map, MAJORITY_MACHINES_MIN);
  const shard = new Spread(map, copies);
  return (group) => (group === META_GROUP ? meta : shard);
}
