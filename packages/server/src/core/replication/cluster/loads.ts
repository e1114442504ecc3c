/** Counts what the nodes host and lead, for the choices in `placement.ts` and `balancer.ts`. */
import { type GroupId, META_GROUP, type NodeId } from "../../base/index.ts";
import { machineOf, type Topology } from "./machines.ts";
import type { Placement } from "./membership.ts";
import type { ClusterMap } from "./types.ts";

export type GroupKind = "shard" | "coordinator" | "meta";
export type GroupTopology = Topology & Pick<ClusterMap, "coordinator">;

export function kindOf({ coordinator }: GroupTopology, group: GroupId): GroupKind {
  if (group === META_GROUP) return "meta";
  return group === coordinator ? "coordinator" : "shard";
}

/** The nodes that host the group once its planned moves are complete. */
export const plannedNodesOf = ({ replicas }: Pick<Placement, "replicas">): NodeId[] =>
  replicas.filter(({ leaves }) => leaves === undefined).map(({ node }) => node);

/** Equal for the same nodes in any order. */
export const copysetKeyOf = (nodes: readonly NodeId[]): string => [...nodes].sort().join();

/** Counts replicas or preferred leaders, by node and by machine. */
export class Counts {
  readonly #map: Topology;
  readonly #byNode = new Map<NodeId, number>();
  readonly #byMachine = new Map<string, number>();

  constructor(map: Topology) {
    this.#map = map;
  }

  add(node: NodeId, amount: number): void {
    this.#byNode.set(node, this.on(node) + amount);
    this.#byMachine.set(machineOf(this.#map, node).name, this.onMachineOf(node) + amount);
  }

  on(node: NodeId): number {
    return this.#byNode.get(node) ?? 0;
  }

  onMachineOf(node: NodeId): number {
    return this.#byMachine.get(machineOf(this.#map, node).name) ?? 0;
  }

  compare(left: NodeId, right: NodeId): number {
    return this.on(left) - this.on(right) || this.onMachineOf(left) - this.onMachineOf(right);
  }
}

/** The replicas that each node hosts once the planned moves are complete. */
export class Loads {
  readonly all: Counts;
  /** Leaves out the meta group and the coordinator's group, which hold no keys. */
  readonly shards: Counts;
  /** The number of shards that each pair of nodes has in common. */
  readonly #pairs = new Map<NodeId, Map<NodeId, number>>();

  constructor(map: GroupTopology, placements: readonly Placement[]) {
    this.all = new Counts(map);
    this.shards = new Counts(map);
    for (const placement of placements) this.add(kindOf(map, placement.group), plannedNodesOf(placement), 1);
  }

  add(kind: GroupKind, hosts: readonly NodeId[], step: 1 | -1): void {
    for (const node of hosts) {
      this.all.add(node, step);
      if (kind !== "shard") continue;
      this.shards.add(node, step);
      const peers = this.#pairs.get(node) ?? new Map<NodeId, number>();
      this.#pairs.set(node, peers);
      for (const other of hosts) if (other !== node) peers.set(other, (peers.get(other) ?? 0) + step);
    }
  }

  /** Shards are evened out among themselves, and the other groups fill the gaps. */
  countsFor(kind: GroupKind): Counts {
    return kind === "shard" ? this.shards : this.all;
  }

  /** Sums the shards that the node has in common with each of `hosts`. Preferring a high sum keeps copysets few. */
  affinity(node: NodeId, hosts: readonly NodeId[]): number {
    const peers = this.#pairs.get(node);
    let sum = 0;
    for (const other of hosts) sum += peers?.get(other) ?? 0;
    return sum;
  }

  /** Rates the node for a replica beside those on `hosts`: by its load, then by copysets, then by its machine's load. */
  rank(kind: GroupKind, node: NodeId, hosts: readonly NodeId[]): Rank {
    const counts = this.countsFor(kind);
    return [counts.on(node), kind === "shard" ? -this.affinity(node, hosts) : 0, counts.onMachineOf(node)];
  }
}

/** Criteria in descending order of importance. Lower values are better. */
export type Rank = readonly number[];

export function compareRanks(left: Rank, right: Rank): number {
  for (let at = 0; at < left.length; at += 1) {
    if (left[at] !== right[at]) return (left[at] as number) - (right[at] as number);
  }
  return 0;
}

/** Returns the items with the best first, and ranks each only once. The sort is stable. */
export const sortedByRank = <Item>(items: readonly Item[], rankOf: (item: Item) => Rank): Item[] =>
  items
    .map((item) => ({ item, rank: rankOf(item) }))
    .sort((left, right) => compareRanks(left.rank, right.rank))
    .map(({ item }) => item);
