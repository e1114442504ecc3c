import { type GroupId, SLOT_COUNT, type SlotRange } from "../../base/index.ts";
import { joinRanges } from "./layout.ts";
import type { SlotAssignment } from "./types.ts";

/** The owner of each slot. */
export type Owners = GroupId[];

export function ownersOf(layout: readonly SlotAssignment[]): Owners {
  const owners = new Array<GroupId>(SLOT_COUNT);
  for (const { from, to, group } of layout) owners.fill(group, from, to + 1);
  return owners;
}

export const rangesOf = (owners: Owners): SlotAssignment[] =>
  joinRanges(
    owners.map((group, slot) => ({ from: slot, to: slot, group })),
    (one, other) => one.group === other.group,
  );

export const slotCountOf = (ranges: readonly SlotRange[]): number =>
  ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0);

/** Sums the weights of each shard's slots. */
function weightsByShard(owners: Owners, weights: ArrayLike<number>): Map<GroupId, number> {
  const sums = new Map<GroupId, number>();
  for (const [slot, group] of owners.entries()) sums.set(group, (sums.get(group) ?? 0) + (weights[slot] as number));
  return sums;
}

/**
 * Reassigns slots in `owners` from shards that weigh more than their quota to shards that weigh less, until they are
 * within `tolerance` of it. No shard both gives and takes, so nothing moves needlessly. A shard without a quota gives
 * up all its slots.
 *
 * Ranges stay few: first the borders between neighbours are shifted, which adds none, and then each shard gives away
 * its shortest ranges.
 */
export function shiftSlots(
  owners: Owners,
  weights: ArrayLike<number>,
  quotas: ReadonlyMap<GroupId, number>,
  tolerance: number,
): void {
  const surplus = weightsByShard(owners, weights);
  for (const [group, quota] of quotas) surplus.set(group, (surplus.get(group) ?? 0) - quota);
  const surplusOf = (group: GroupId): number => surplus.get(group) as number;
  const givers = new Set([...surplus.keys()].filter((group) => surplusOf(group) > tolerance));
  const takers = new Set([...surplus.keys()].filter((group) => surplusOf(group) < -tolerance));

  /** Gives away the range's slots from one end. A slot that would overshoot by more than it gains is skipped. */
  const give = (range: SlotAssignment, step: 1 | -1, taker: GroupId): void => {
    const { from, to, group } = range;
    if (!givers.has(group) || !takers.has(taker)) return;
    for (let slot = step === 1 ? from : to; slot >= from && slot <= to; slot += step) {
      const [wanted, weight] = [Math.min(surplusOf(group), -surplusOf(taker)), weights[slot] as number];
      if (wanted <= tolerance) return;
      if (owners[slot] !== group || weight >= 2 * wanted) continue;
      owners[slot] = taker;
      surplus.set(group, surplusOf(group) - weight).set(taker, surplusOf(taker) + weight);
    }
  };

  for (const range of rangesOf(owners)) {
    if (range.from > 0) give(range, 1, owners[range.from - 1] as GroupId);
    if (range.to < SLOT_COUNT - 1) give(range, -1, owners[range.to + 1] as GroupId);
  }
  for (const range of rangesOf(owners).sort((a, b) => a.to - a.from - (b.to - b.from))) {
    for (const taker of takers) give(range, -1, taker);
  }
}

/** Shards whose weight is within this fraction of their quota count as even. */
const EVEN_WITHIN = 0.01;
/** A new layout is worth its moves if it lightens a shard by this fraction of the average weight. */
const GAIN_MIN = 0.05;

/**
 * Returns owners with which the shards have about the same weight, or `before` if that would gain little. A slot cannot
 * be split, so one that outweighs a fair share gets a shard to itself. All weights must be positive.
 */
export function evenOut(before: Owners, weights: ArrayLike<number>): Owners {
  const owners = [...before];
  const sums = weightsByShard(before, weights);
  const shared = new Set([...sums.keys()].sort((a, b) => (sums.get(a) as number) - (sums.get(b) as number)));
  const total = [...sums.values()].reduce((sum, weight) => sum + weight, 0);
  const rest = Float64Array.from(weights);
  const alone = new Map<number, GroupId>();
  let left = total;
  for (const slot of [...owners.keys()].sort((a, b) => (rest[b] as number) - (rest[a] as number))) {
    if (shared.size === 1 || (rest[slot] as number) <= left / shared.size) break;
    const owner = owners[slot] as GroupId;
    const group = shared.has(owner) ? owner : ([...shared][0] as GroupId);
    alone.set(slot, group);
    shared.delete(group);
    left -= rest[slot] as number;
    rest[slot] = 0;
  }
  const quota = left / shared.size;
  shiftSlots(owners, rest, new Map([...shared].map((group) => [group, quota])), EVEN_WITHIN * quota);
  for (const [slot, group] of alone) owners[slot] = group;

  const descending = (all: Map<GroupId, number>): number[] => [...all.values()].sort((a, b) => b - a);
  const [was, is] = [descending(sums), descending(weightsByShard(owners, weights))];
  const gains = is.map((weight, rank) => ((was[rank] as number) - weight) / (total / sums.size));
  const first = gains.find((gain) => Math.abs(gain) >= GAIN_MIN) ?? 0;
  return is.length === was.length && first > 0 ? owners : before;
}
