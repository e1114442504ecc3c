import type { GroupId, NodeId } from "../../base/index.ts";
import {
  compareRanks,
  copysetKeyOf,
  type GroupKind,
  kindOf,
  plannedNodesOf,
  type Rank,
  sortedByRank,
} from "./loads.ts";
import { machineOf, stayingNodesOf, type Topology } from "./machines.ts";
import type { MembershipDraft } from "./membership-draft.ts";
import { leaderChanges } from "./placement.ts";
import type { SpreadOf } from "./spread.ts";
import type { ReplicaTarget } from "./types.ts";

/**
 * A node gains or loses at most this many replicas at a time through balancing. It still transfers one snapshot at a
 * time, so its moves overlap only in their other steps, which take most of the time for a small shard.
 */
export const MOVES_PER_NODE_MAX = 8;
/** This bounds the computation of one round, which blocks the meta group's leader. */
const MOVES_PER_ROUND_MAX = 64;

interface Move {
  readonly group: GroupId;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly rank: Rank;
}

const better = (best: Move | undefined, other: Move | undefined): Move | undefined =>
  best === undefined || (other !== undefined && compareRanks(other.rank, best.rank) < 0) ? other : best;

/**
 * Plans one round of balancing into a draft. A group moves one replica at a time, and different groups move together.
 * A move marks its source as leaving from the start, so the loads already show the outcome of all running moves.
 *
 * Unless an operator has requested it, a move lowers its group's crowding, or keeps it and lowers the variance of the
 * nodes' counts. Moves therefore come to an end, and copysets only decide between moves that are equally useful.
 */
export class Balancer {
  readonly #draft: MembershipDraft;
  readonly #spreadOf: SpreadOf;
  readonly #repairsMachines: boolean;
  readonly #nodes: readonly NodeId[];
  readonly #moving = new Set<GroupId>();
  readonly #movesByNode = new Map<NodeId, number>();
  #movesLeft = MOVES_PER_ROUND_MAX;

  /** Without `repairsMachines`, a shared machine is no reason to move. */
  constructor(draft: MembershipDraft, spreadOf: SpreadOf, repairsMachines: boolean, moving: ReadonlySet<GroupId>) {
    this.#draft = draft;
    this.#spreadOf = spreadOf;
    this.#repairsMachines = repairsMachines;
    this.#nodes = stayingNodesOf(draft.map);
    for (const group of moving) this.#countMove(group);
  }

  plan(): void {
    const draft = this.#draft;
    const { targets, copies } = draft.membership;
    if (targets !== undefined) return this.#approach(targets);
    const crowded = this.#crowdedGroups();
    for (const group of crowded)
      if (this.#movesLeft > 0) this.#start(this.#bestMove(group, this.#hostsOf(group), this.#nodes));
    if (crowded.length > 0) return;
    this.#evenOut("shard");
    if ([...this.#moving].some((group) => kindOf(draft.map, group) === "shard")) return;
    this.#evenOut("meta");
    this.#evenOut("coordinator");
    if (this.#moving.size > 0) return;
    for (const [group, replica] of leaderChanges(draft.map, draft.placements, copies))
      draft.preferAsLeader(group, replica);
  }

  canSpreadBetter(): boolean {
    return this.#crowdedGroups().length > 0;
  }

  /** True if the node may take part in another move. */
  hasRoom(node: NodeId): boolean {
    return (this.#movesByNode.get(node) ?? 0) < MOVES_PER_NODE_MAX;
  }

  /** The groups at rest that a move would spread better over zones and machines. */
  #crowdedGroups(): GroupId[] {
    const { map, placements } = this.#draft;
    const sample = sampleOfNodes(map, 1 + Math.max(...placements.map(({ replicas }) => replicas.length)));
    const canImprove = (group: GroupId): boolean => {
      const hosts = this.#hostsOf(group);
      return hosts.some((from) => {
        if (this.#spreadOf(group).crowding(from, hosts) === 0) return false;
        const gainAt = this.#gains(group, from);
        return sample.some((to) => gainAt(to) > 0);
      });
    };
    return placements.map(({ group }) => group).filter((group) => !this.#moving.has(group) && canImprove(group));
  }

  /** Moves replicas of one kind from the fullest nodes to the emptiest. */
  #evenOut(kind: GroupKind): void {
    const { map, placements, loads } = this.#draft;
    const counts = loads.countsFor(kind);
    const sources = new Map(this.#nodes.map((node): [NodeId, GroupId[]] => [node, []]));
    for (const { group, replicas } of placements)
      if (kindOf(map, group) === kind) for (const { node } of replicas) sources.get(node)?.push(group);
    const lowest = Math.min(...this.#nodes.map((node) => counts.on(node)));
    let sourceLoadMin = lowest + 2;
    while (sources.size > 0 && this.#movesLeft > 0) {
      const from = [...sources.keys()].reduce((most, node) => (counts.on(node) > counts.on(most) ? node : most));
      if (counts.on(from) < sourceLoadMin) return;
      const emptier = this.#nodes.filter(
        (to) => counts.on(from) - counts.on(to) > 1 && loads.all.on(from) - loads.all.on(to) > 1,
      );
      const idle = (sources.get(from) ?? []).filter((group) => !this.#moving.has(group));
      // Groups on the same nodes have the same moves.
      const distinct = new Map(idle.map((group) => [copysetKeyOf(this.#hostsOf(group)), group]));
      const move = [...distinct.values()]
        .map((group) => this.#bestMove(group, [from], emptier))
        .reduce(better, undefined);
      if (this.#start(move)) continue;
      sources.delete(from);
      // If emptier nodes went ahead of one that waits for the limit, they would later have to be filled again.
      if (move !== undefined) sourceLoadMin = counts.on(from);
    }
  }

  /** Moves shards to the nodes that an operator's rebalance has chosen, and drops the targets that have no move left. */
  #approach(targets: readonly ReplicaTarget[]): void {
    const { shards } = this.#draft.loads;
    const moves = targets.flatMap(({ group, nodes }) => {
      if (this.#moving.has(group) || !nodes.every((node) => this.#nodes.includes(node))) return [];
      const sources = this.#hostsOf(group).filter((node) => !nodes.includes(node));
      return this.#bestMove(group, sources, nodes) ?? [];
    });
    const open = new Set([...this.#moving, ...moves.map(({ group }) => group)]);
    const left = targets.filter(({ group }) => open.has(group));
    if (left.length === 0) this.#draft.set({ targets: undefined });
    else if (left.length < targets.length) this.#draft.set({ targets: left });
    for (const move of sortedByRank(moves, ({ from, to }) => [shards.on(to) - shards.on(from)])) this.#start(move);
  }

  /** Returns a function that gives the gain of moving the replica to a node. It is negative if the move is not allowed. */
  #gains(group: GroupId, from: NodeId): (to: NodeId) => number {
    const spread = this.#spreadOf(group);
    const others = this.#hostsOf(group).filter((node) => node !== from);
    const before = spread.crowding(from, others);
    return (to) => {
      if (to === from || others.includes(to)) return -1;
      const gain = before - spread.crowding(to, others);
      if (gain < 0 || !spread.allows(to, others)) return -1;
      return this.#repairsMachines ? gain : spread.zonePeers(from, others) - spread.zonePeers(to, others);
    };
  }

  /** The limit per node only breaks ties here, because it is cheaper to wait than to move a replica twice. */
  #bestMove(group: GroupId, sources: readonly NodeId[], destinations: readonly NodeId[]): Move | undefined {
    const { map, loads } = this.#draft;
    const counts = loads.countsFor(kindOf(map, group));
    const hosts = this.#hostsOf(group);
    let best: Move | undefined;
    for (const from of sources) {
      const gainAt = this.#gains(group, from);
      const others = hosts.filter((node) => node !== from);
      const affinity = loads.affinity(from, others);
      for (const to of destinations) {
        const gain = gainAt(to);
        if (gain < 0) continue;
        const rank = [
          -gain,
          counts.on(to) - counts.on(from),
          Number(!this.hasRoom(from) || !this.hasRoom(to)),
          affinity - loads.affinity(to, others),
          counts.onMachineOf(to),
          loads.all.on(to),
          Number(from === hosts[0]),
        ];
        best = better(best, { group, from, to, rank });
      }
    }
    return best;
  }

  /** Returns false if there is no move, or if a limit holds it back. */
  #start(move: Move | undefined): boolean {
    if (move === undefined || this.#movesLeft === 0 || !this.hasRoom(move.from) || !this.hasRoom(move.to)) return false;
    const { group, from, to } = move;
    for (const { replica, node } of this.#draft.replicasOf(group))
      if (node === from) this.#draft.markLeaving(group, replica);
    this.#draft.assignReplica(group, to);
    this.#countMove(group);
    this.#movesLeft -= 1;
    return true;
  }

  /** A move occupies the nodes of the leaving replica and of the new one, which is the last, until the old one is gone. */
  #countMove(group: GroupId): void {
    this.#moving.add(group);
    const replicas = this.#draft.replicasOf(group);
    if (!replicas.some(({ leaves }) => leaves)) return;
    for (const { node } of replicas.filter((one) => one.leaves === true || one === replicas.at(-1)))
      this.#movesByNode.set(node, (this.#movesByNode.get(node) ?? 0) + 1);
  }

  #hostsOf(group: GroupId): NodeId[] {
    return plannedNodesOf({ replicas: this.#draft.replicasOf(group) });
  }
}

/**
 * Returns the first `count` nodes of the first `count` machines of each zone. If any node can spread a group with fewer
 * replicas than `count` better, one of these can.
 */
function sampleOfNodes(map: Topology, count: number): NodeId[] {
  const zones = new Map<string | undefined, Map<string, number>>();
  return stayingNodesOf(map).filter((node) => {
    const zone = map.nodes.get(node)?.zone;
    const machines = zones.get(zone) ?? new Map<string, number>();
    const { name } = machineOf(map, node);
    const taken = machines.get(name) ?? 0;
    if ((taken === 0 ? machines.size : taken) >= count) return false;
    zones.set(zone, machines.set(name, taken + 1));
    return true;
  });
}
