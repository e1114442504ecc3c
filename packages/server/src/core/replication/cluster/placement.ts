/** Chooses the nodes of new groups, and the moves that improve existing ones: zones first, then machines, then balance. */
import type { GroupId, NodeId, ReplicaId } from "../../base/index.ts";
import { machineOf, stayingNodesOf, type Topology } from "./machines.ts";
import type { Placement } from "./membership.ts";
import { Spread, type SpreadOf } from "./spread.ts";

/** The nodes that host the group once its planned moves are complete. */
export const plannedNodesOf = ({ replicas }: Pick<Placement, "replicas">): NodeId[] =>
  replicas.filter(({ leaves }) => leaves === undefined).map(({ node }) => node);

/** Counts replicas or preferred leaders, by node and by machine. */
class Counts {
  readonly #map: Topology;
  readonly #byNode = new Map<NodeId, number>();
  readonly #byMachine = new Map<string, number>();

  constructor(map: Topology, nodes: readonly NodeId[]) {
    this.#map = map;
    for (const node of nodes) this.add(node);
  }

  add(node: NodeId): void {
    this.#byNode.set(node, this.on(node) + 1);
    this.#byMachine.set(machineOf(this.#map, node).name, this.onMachineOf(node) + 1);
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

const leadersOf = (placements: readonly Placement[]): NodeId[] =>
  placements.flatMap(({ replicas }) => replicas[0]?.node ?? []);

/**
 * Chooses the nodes for new groups of the given sizes, each with its preferred leader first. Reachable nodes come before
 * others, unless that would put two voters on a declared machine. A group is smaller than requested if too few nodes may
 * host it. The order of `map.nodes` breaks ties.
 */
export function placeGroups(
  map: Topology,
  sizes: readonly number[],
  existing: readonly Placement[] = [],
  isUp: (node: NodeId) => boolean = () => true,
): NodeId[][] {
  const nodes = stayingNodesOf(map);
  const replicas = new Counts(
    map,
    existing.flatMap((one) => one.replicas.map(({ node }) => node)),
  );
  const leads = new Counts(map, leadersOf(existing));
  const upFirst = (a: NodeId, b: NodeId): number => Number(isUp(b)) - Number(isUp(a));
  return sizes.map((size, at) => {
    const spread = new Spread(map, size);
    const hosts: NodeId[] = [];
    while (hosts.length < size) {
      const crowding = new Map(nodes.map((node) => [node, spread.crowding(node, hosts)]));
      const byCrowding = (a: NodeId, b: NodeId): number => (crowding.get(a) ?? 0) - (crowding.get(b) ?? 0);
      // Followers go to the nodes that lead the most, which leaves the others to lead the groups that come next.
      const sign = hosts.length > 0 && nodes.length > size && at < sizes.length - 1 ? -1 : 1;
      nodes.sort((a, b) => upFirst(a, b) || byCrowding(a, b) || replicas.compare(a, b) || sign * leads.compare(a, b));
      const next = nodes.find((node) => !hosts.includes(node) && spread.allows(node, hosts));
      if (next === undefined) break;
      hosts.push(next);
    }
    hosts.sort((a, b) => upFirst(a, b) || leads.compare(a, b));
    for (const node of hosts) replicas.add(node);
    if (hosts[0] !== undefined) leads.add(hosts[0]);
    return hosts;
  });
}

export interface ReplicaMove {
  readonly group: GroupId;
  readonly to: NodeId;
  /** By how much the move lowers the group's crowding. */
  readonly gain: number;
  /** How many more replicas the source node has than the destination. */
  readonly loadGap: number;
}

/**
 * Finds the most useful move of one replica to a staying node: a move that spreads its group better, or else one that
 * evens out the nodes without crowding the group. Each move lowers the crowding, or keeps it and lowers the variance of
 * the nodes' counts, so repeated moves come to an end. Without `repairsMachines`, a shared machine is no reason to move.
 */
export function bestMove(
  map: Topology,
  placements: readonly Placement[],
  spreadOf: SpreadOf,
  repairsMachines: boolean,
): ReplicaMove | undefined {
  const loads = new Counts(map, placements.flatMap(plannedNodesOf));
  const destinations = leastLoaded(map, loads, 1 + Math.max(...placements.map(({ replicas }) => replicas.length)));
  let best: ReplicaMove | undefined;
  for (const placement of placements) {
    const spread = spreadOf(placement.group);
    const hosts = plannedNodesOf(placement);
    const free = destinations.filter((to) => !placement.replicas.some(({ node }) => node === to));
    for (const from of hosts) {
      const others = hosts.filter((node) => node !== from);
      const before = spread.crowding(from, others);
      for (const to of free) {
        const loadGap = loads.on(from) - loads.on(to);
        if (before === 0 && loadGap <= 1) break;
        const fullGain = before - spread.crowding(to, others);
        if (fullGain < 0 || !spread.allows(to, others)) continue;
        const gain = repairsMachines ? fullGain : spread.zonePeers(from, others) - spread.zonePeers(to, others);
        if ((gain - (best?.gain ?? 0) || loadGap - (best?.loadGap ?? 1)) > 0)
          best = { group: placement.group, to, gain, loadGap };
      }
    }
  }
  return best;
}

/**
 * Returns the first `count` nodes of the first `count` machines of each zone, the least loaded first. For a group with
 * fewer replicas than `count`, no other node can be the best destination.
 */
function leastLoaded(map: Topology, loads: Counts, count: number): NodeId[] {
  const zones = new Map<string | undefined, Map<string, number>>();
  return stayingNodesOf(map)
    .sort((left, right) => loads.compare(left, right))
    .filter((node) => {
      const zone = map.nodes.get(node)?.zone;
      const machines = zones.get(zone) ?? new Map<string, number>();
      const { name } = machineOf(map, node);
      const taken = machines.get(name) ?? 0;
      if ((taken === 0 ? machines.size : taken) >= count) return false;
      zones.set(zone, machines.set(name, taken + 1));
      return true;
    });
}

/**
 * Finds a replica that should become its group's preferred leader, because that evens out the nodes, or evens out the
 * machines and leaves the nodes as even as they are.
 */
export function bestLeaderChange(
  map: Topology,
  placements: readonly Placement[],
): { readonly group: GroupId; readonly replica: ReplicaId } | undefined {
  const leads = new Counts(map, leadersOf(placements));
  for (const to of stayingNodesOf(map).sort((left, right) => leads.compare(left, right))) {
    for (const { group, replicas } of placements) {
      const from = replicas[0]?.node;
      const replica = replicas.find(({ node }) => node === to)?.replica;
      if (from === undefined || replica === undefined) continue;
      const gap = leads.on(from) - leads.on(to);
      if (gap > 1 || (gap === 1 && leads.onMachineOf(from) - leads.onMachineOf(to) > 1)) return { group, replica };
    }
  }
  return undefined;
}
