import {
  GROUPS_PER_NODE_MAX,
  type GroupId,
  groupId,
  type NodeId,
  SLOT_COUNT,
  type SlotRange,
} from "../../base/index.ts";
import { joinRanges, layoutOf } from "./layout.ts";
import { Counts } from "./loads.ts";
import { type MapEdit, placeNewShards } from "./map-edit.ts";
import { lastGroupOf, placementsOf, shardInfoOf } from "./membership.ts";
import { evenOut, type Owners, ownersOf, rangesOf, shiftSlots, slotCountOf } from "./slot-balance.ts";
import type { ClusterMap, ShardInfo, SlotAssignment } from "./types.ts";

/** The rate limit of a move, unless the operator sets one. */
export const RESHARD_BYTES_PER_SECOND: number = 32 * 1024 * 1024;

/**
 * An operator's request: a number of shards, a range of slots for one shard, or shards of equal weight. `weights` has a
 * positive number for each slot.
 */
export type ReshardOrder =
  | { readonly kind: "shards"; readonly count: number }
  | { readonly kind: "range"; readonly range: SlotRange; readonly to: GroupId }
  | { readonly kind: "rebalance"; readonly weights: ArrayLike<number> };

export interface SlotMove extends SlotRange {
  readonly source: GroupId;
  readonly destination: GroupId;
}

export interface ReshardProposal {
  readonly moves: readonly SlotMove[];
  /** The one edit that adds the shards and starts the moves. Undefined if the map needs no change. */
  readonly edit: MapEdit | undefined;
}

interface Target {
  readonly target: readonly SlotAssignment[];
  readonly newShards?: readonly (readonly NodeId[])[];
}

/** Each shard that remains after a merge is chosen among this many, which bounds the computation. */
const MERGE_CANDIDATES_MAX = 256;

const BUSY = "slots are still being moved; wait until that is done, or run `sherd cluster reshard --cancel`";

/**
 * Plans the moves for an order, or returns the reason why it is not possible. Repeating the order that is being carried
 * out changes at most its rate limit. The cluster must have a coordinator.
 */
export function planReshard(
  map: ClusterMap,
  order: ReshardOrder,
  isUp: (node: NodeId) => boolean,
  bytesPerSecond?: number,
): ReshardProposal | string {
  const { reshard: running, version: expected } = map;
  if (running !== undefined) {
    if (!fulfilsOrder(map, running.target, order)) return BUSY;
    const isSame = bytesPerSecond === undefined || bytesPerSecond === running.bytesPerSecond;
    const edit = isSame ? undefined : { expected, reshard: { ...running, bytesPerSecond } };
    return { moves: movesTo(map, running.target), edit };
  }
  const planned = targetOf(map, order, isUp);
  if (typeof planned === "string") return planned;
  const { target, newShards = [] } = planned;
  const moves = movesTo(map, target);
  const reshard = { target, bytesPerSecond: bytesPerSecond ?? RESHARD_BYTES_PER_SECOND, slots: slotCountOf(moves) };
  return { moves, edit: moves.length === 0 ? undefined : { expected, newShards, reshard } };
}

/** The ranges that are not yet where `target` wants them, according to the map. */
export function movesTo(map: Pick<ClusterMap, "layout" | "shards">, target: readonly SlotAssignment[]): SlotMove[] {
  const owners = ownersOf(layoutOf(map));
  const moves: SlotMove[] = [];
  for (const { from, to, group: destination } of target) {
    for (let slot = from; slot <= to; slot += 1) {
      const source = owners[slot] as GroupId;
      if (source !== destination) moves.push({ from: slot, to: slot, source, destination });
    }
  }
  return joinRanges(moves, (one, other) => one.source === other.source && one.destination === other.destination);
}

/** Returns true if the moves to `target`, which are running, lead to what `order` asks for. */
function fulfilsOrder(map: ClusterMap, target: readonly SlotAssignment[], order: ReshardOrder): boolean {
  const owners = ownersOf([...layoutOf(map), ...target]);
  if (order.kind === "shards") return hasEvenShards(owners, order.count);
  if (order.kind === "rebalance" || problemOfRange(order.range) !== undefined) return false;
  return owners.slice(order.range.from, order.range.to + 1).every((group) => group === order.to);
}

/** Returns true if there are `count` shards, whose numbers of slots differ by at most one. */
function hasEvenShards(owners: Owners, count: number): boolean {
  const sizes = new Map<GroupId, number>();
  for (const group of owners) sizes.set(group, (sizes.get(group) ?? 0) + 1);
  return sizes.size === count && Math.max(...sizes.values()) - Math.min(...sizes.values()) <= 1;
}

function targetOf(map: ClusterMap, order: ReshardOrder, isUp: (node: NodeId) => boolean): Target | string {
  if (order.kind === "shards") return toShardCount(map, order.count, isUp);
  if (order.kind === "rebalance") return { target: rangesOf(evenOut(ownersOf(layoutOf(map)), order.weights)) };
  const { range, to } = order;
  if (to === map.coordinator || shardInfoOf(map, to) === undefined) {
    return `there is no shard ${to}; \`sherd status\` lists the shards`;
  }
  return problemOfRange(range) ?? { target: [{ from: range.from, to: range.to, group: to }] };
}

const problemOfRange = ({ from, to }: SlotRange): string | undefined =>
  from >= 0 && from <= to && to < SLOT_COUNT
    ? undefined
    : `${from}-${to} is not a range of slots; they are numbered from 0 to ${SLOT_COUNT - 1}`;

function toShardCount(map: ClusterMap, count: number, isUp: (node: NodeId) => boolean): Target | string {
  if (!(count >= 1 && count <= SLOT_COUNT)) return `the number of shards must be between 1 and ${SLOT_COUNT}`;
  const spare = (map.slotlessShards ?? []).filter(({ group }) => group !== map.coordinator);
  const groups = [...shardsToKeep(map, count), ...spare].slice(0, count).map(({ group }) => group);
  const newShards = placeNewShards(map, count - groups.length, isUp);
  if (newShards === undefined) return "too few nodes are reachable for a new shard to have a quorum";
  if (newShards.length > 0 && mostGroupsOnOneNode(map, newShards) > GROUPS_PER_NODE_MAX) {
    return `a node would host more than ${GROUPS_PER_NODE_MAX} replicas; use fewer shards, or add nodes first`;
  }
  const first = lastGroupOf(map) + 1;
  groups.push(...newShards.map((_nodes, at) => groupId(first + at)));

  // The largest shards keep the slots that do not divide evenly.
  const quotaAt = (rank: number): number => Math.floor(SLOT_COUNT / count) + Number(rank < SLOT_COUNT % count);
  const owners: Owners = ownersOf(layoutOf(map));
  shiftSlots(owners, new Uint8Array(SLOT_COUNT).fill(1), new Map(groups.map((group, at) => [group, quotaAt(at)])), 0);
  return { target: rangesOf(owners), newShards };
}

/** Chooses the largest shards. Among those of one size, give or take a slot, it spreads the choice over the nodes. */
function shardsToKeep(map: ClusterMap, count: number): ShardInfo[] {
  const sorted = largestFirst(map.shards, count);
  if (count >= sorted.length) return sorted;
  const loads = new Counts(map);
  const loadOf = ({ replicas }: ShardInfo): number => replicas.reduce((sum, { node }) => sum + loads.on(node), 0);
  const dropped = [...sorted];
  for (let kept = 0; kept < count; kept += 1) {
    const slotsMin = slotCountOf(dropped[0]?.slots ?? []) - 1;
    const next = dropped
      .slice(0, MERGE_CANDIDATES_MAX)
      .filter(({ slots }) => slotCountOf(slots) >= slotsMin)
      .reduce((best, shard) => (loadOf(shard) < loadOf(best) ? shard : best));
    dropped.splice(dropped.indexOf(next), 1);
    for (const { node } of next.replicas) loads.add(node, 1);
  }
  return sorted.filter((shard) => !dropped.includes(shard));
}

/**
 * Sorts the shards by their number of slots. Among shards of one size, `count` evenly spaced ones come first. If only
 * those remain, each can take over the slots of its neighbours.
 */
function largestFirst(shards: readonly ShardInfo[], count: number): ShardInfo[] {
  const bySlot = [...shards].sort((a, b) => (a.slots[0]?.from ?? 0) - (b.slots[0]?.from ?? 0));
  const spaced = new Set(
    Array.from({ length: count }, (_, at) => bySlot[Math.floor(((at + 0.5) * bySlot.length) / count)]),
  );
  return bySlot.sort(
    (a, b) => slotCountOf(b.slots) - slotCountOf(a.slots) || Number(spaced.has(b)) - Number(spaced.has(a)),
  );
}

function mostGroupsOnOneNode(map: ClusterMap, newShards: readonly (readonly NodeId[])[]): number {
  const counts = new Map<NodeId, number>();
  const hosts = placementsOf(map).flatMap(({ replicas }) => replicas.map(({ node }) => node));
  for (const node of [...hosts, ...newShards.flat()]) counts.set(node, (counts.get(node) ?? 0) + 1);
  return Math.max(...counts.values());
}
