/** Plans an operator's rebalance of the replicas. A copyset is a set of nodes that has all replicas of a shard. */
import type { NodeId } from "../../base/index.ts";
import { compareRanks, copysetKeyOf, Loads, plannedNodesOf, type Rank } from "./loads.ts";
import { membershipOf } from "./membership.ts";
import { placeGroups } from "./placement.ts";
import type { ClusterMap, ReplicaTarget } from "./types.ts";

export interface CopysetPlan {
  /** The shards that have to move. */
  readonly targets: readonly ReplicaTarget[];
  /** The number of replicas that have to be copied. */
  readonly moves: number;
  readonly copysetsBefore: number;
  readonly copysetsAfter: number;
}

type NodeSets = readonly (readonly NodeId[])[];

const countCopysets = (sets: NodeSets): number => new Set(sets.map(copysetKeyOf)).size;
const countMissing = (wanted: readonly NodeId[], hosts: readonly NodeId[]): number =>
  wanted.reduce((sum, node) => sum + Number(!hosts.includes(node)), 0);

/**
 * Places the shards as in a new cluster, close to where they are. Nothing moves unless that loads the nodes more evenly,
 * or as evenly with fewer copysets. While a rebalance is running, the result is what remains of it.
 */
export function planCopysets(map: ClusterMap): CopysetPlan {
  const running = map.membership?.targets;
  const before = map.shards.map(plannedNodesOf);
  const after =
    running === undefined
      ? improve(map, before)
      : map.shards.map((shard) => running.find(({ group }) => group === shard.group)?.nodes ?? plannedNodesOf(shard));
  const missing = after.map((nodes, at) => countMissing(nodes, before[at] ?? []));
  return {
    targets: map.shards.flatMap(({ group }, at) => (missing[at] === 0 ? [] : { group, nodes: after[at] ?? [] })),
    moves: missing.reduce((sum, count) => sum + count, 0),
    copysetsBefore: countCopysets(before),
    copysetsAfter: countCopysets(after),
  };
}

function improve(map: ClusterMap, current: NodeSets): NodeSets {
  const sizes = new Array<number>(current.length).fill(membershipOf(map).copies);
  const fresh = placeGroups(map, sizes, { previous: new Loads(map, map.shards) });
  return compareRanks(rankOf(fresh), rankOf(current)) < 0 ? match(current, fresh) : current;
}

/** The sum of the squared loads is lowest when the nodes are even. */
function rankOf(sets: NodeSets): Rank {
  const loads = new Map<NodeId, number>();
  for (const node of sets.flat()) loads.set(node, (loads.get(node) ?? 0) + 1);
  return [[...loads.values()].reduce((sum, load) => sum + load ** 2, 0), countCopysets(sets)];
}

/** Gives each shard one of the `fresh` sets, greedily: the pairs that need the fewest moves come first. */
function match(current: NodeSets, fresh: NodeSets): NodeSets {
  const free = new Map<string, { readonly nodes: readonly NodeId[]; count: number }>();
  for (const nodes of fresh) {
    const key = copysetKeyOf(nodes);
    free.set(key, { nodes, count: (free.get(key)?.count ?? 0) + 1 });
  }
  const choices = [...free.values()];
  const matched = [...current];
  const waiting = new Map(current.entries());
  for (let moves = 0; waiting.size > 0; moves += 1) {
    for (const [at, hosts] of waiting) {
      const choice = choices.find(({ nodes, count }) => count > 0 && countMissing(nodes, hosts) <= moves);
      if (choice === undefined) continue;
      choice.count -= 1;
      matched[at] = choice.nodes;
      waiting.delete(at);
    }
  }
  return matched;
}
