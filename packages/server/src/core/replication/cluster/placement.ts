/** Chooses the nodes of new groups (zones first, then machines, then balance, then copysets) and preferred leaders. */
import type { GroupId, NodeId, ReplicaId } from "../../base/index.ts";
import { Counts, type GroupKind, type GroupTopology, kindOf, Loads, sortedByRank } from "./loads.ts";
import { stayingNodesOf } from "./machines.ts";
import type { Placement } from "./membership.ts";
import { Spread } from "./spread.ts";

type LeaderWeights = Readonly<Record<GroupKind, number>>;

/**
 * With more nodes than replicas, each kind of leader outweighs all lighter ones together. Evening out the weights then
 * spreads the shards' leaders first, and gives the coordinator a node that leads no shard.
 */
const leaderWeights = (nodes: number, copies: number): LeaderWeights =>
  nodes > copies ? { shard: 4, coordinator: 2, meta: 1 } : { shard: 1, coordinator: 1, meta: 1 };

function countLeaders(map: GroupTopology, placements: readonly Placement[], weights: LeaderWeights): Counts {
  const leads = new Counts(map);
  for (const { group, replicas } of placements)
    if (replicas[0] !== undefined) leads.add(replicas[0].node, weights[kindOf(map, group)]);
  return leads;
}

interface PlacementOptions {
  readonly kind?: GroupKind;
  readonly existing?: readonly Placement[];
  /** A placement that the new one replaces. Among equal choices, nodes that share shards in it stay together. */
  readonly previous?: Loads;
  readonly isUp?: (node: NodeId) => boolean;
}

/**
 * Chooses the nodes for new groups of the given sizes, each with its preferred leader first. Reachable nodes come before
 * others, unless that would put two voters on a declared machine. A group is smaller than requested if too few nodes may
 * host it. The order of `map.nodes` breaks ties.
 */
export function placeGroups(
  map: GroupTopology,
  sizes: readonly number[],
  { kind = "shard", existing = [], previous, isUp = () => true }: PlacementOptions = {},
): NodeId[][] {
  let nodes = stayingNodesOf(map);
  const loads = new Loads(map, existing);
  const weights = leaderWeights(nodes.length, sizes[0] ?? 0);
  const leads = countLeaders(map, existing, weights);
  return sizes.map((size, at) => {
    const spread = new Spread(map, size);
    const hosts: NodeId[] = [];
    while (hosts.length < size) {
      const avoidsLeaders = kind === "coordinator" && hosts.length === 0 && nodes.length > size;
      // Followers go to the nodes that lead the most, which leaves the others to lead the groups that come next.
      const sign = hosts.length > 0 && nodes.length > size && at < sizes.length - 1 ? -1 : 1;
      nodes = sortedByRank(nodes, (node) => [
        Number(!isUp(node)),
        spread.crowding(node, hosts),
        Number(avoidsLeaders && leads.on(node) >= weights.shard),
        ...loads.rank(kind, node, hosts),
        -(previous?.affinity(node, hosts) ?? 0),
        loads.all.on(node),
        sign * leads.on(node),
        sign * leads.onMachineOf(node),
      ]);
      const next = nodes.find((node) => !hosts.includes(node) && spread.allows(node, hosts));
      if (next === undefined) break;
      hosts.push(next);
    }
    hosts.sort((a, b) => Number(isUp(b)) - Number(isUp(a)) || leads.compare(a, b));
    loads.add(kind, hosts, 1);
    if (hosts[0] !== undefined) leads.add(hosts[0], weights[kind]);
    return hosts;
  });
}

/**
 * Finds all replicas that should become their groups' preferred leaders. Each change evens out the nodes, or evens out
 * the machines and leaves the nodes as even as they are, so the search comes to an end.
 */
export function leaderChanges(
  map: GroupTopology,
  placements: readonly Placement[],
  copies: number,
): Map<GroupId, ReplicaId> {
  const weights = leaderWeights(stayingNodesOf(map).length, copies);
  const leads = countLeaders(map, placements, weights);
  const changes = new Map<GroupId, ReplicaId>();
  for (let hasChanged = true; hasChanged; ) {
    hasChanged = false;
    for (const { group, replicas } of placements) {
      const from = replicas.find(({ replica }) => replica === changes.get(group)) ?? replicas[0];
      if (from === undefined) continue;
      const weight = weights[kindOf(map, group)];
      leads.add(from.node, -weight);
      const to = replicas.reduce((best, one) => (leads.compare(one.node, best.node) < 0 ? one : best), from);
      leads.add(to.node, weight);
      if (to === from) continue;
      changes.set(group, to.replica);
      hasChanged = true;
    }
  }
  return changes;
}
