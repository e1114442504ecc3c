import { type GroupId, SLOT_COUNT, type SlotRange } from "../../base/index.ts";
import { allShardsOf } from "./membership.ts";
import type { ClusterMap, OwnedSlots, ShardInfo, SlotAssignment } from "./types.ts";

/** The owner and epoch of every slot, in ascending ranges. */
export const layoutOf = (map: Pick<ClusterMap, "layout" | "shards">): readonly OwnedSlots[] =>
  map.layout ?? firstLayoutOf(map).map((range) => ({ ...range, epoch: 1 }));

/**
 * The owner of every slot when the cluster was created. A shard whose slots have never moved stores no list of them,
 * and uses this one when it applies entries.
 */
export const firstLayoutOf = (map: Pick<ClusterMap, "firstLayout" | "shards">): readonly SlotAssignment[] =>
  map.firstLayout ??
  map.shards
    .flatMap(({ group, slots }) => slots.map(({ from, to }) => ({ from, to, group })))
    .sort((a, b) => a.from - b.from);

/** Joins adjacent ranges of a sorted list for which `isSame` holds. */
export function joinRanges<Range extends SlotRange>(
  ranges: readonly Range[],
  isSame: (one: Range, other: Range) => boolean = () => true,
): Range[] {
  const joined: Range[] = [];
  for (const range of ranges) {
    const last = joined.at(-1);
    if (last?.to === range.from - 1 && isSame(last, range)) joined[joined.length - 1] = { ...last, to: range.to };
    else joined.push(range);
  }
  return joined;
}

/**
 * Records handovers. Each slot keeps the owner with the highest epoch, so reports may be repeated or arrive in any
 * order. Returns the same map if nothing is new.
 */
export function withMovedSlots(map: ClusterMap, moved: readonly OwnedSlots[]): ClusterMap {
  const owners = new Array<OwnedSlots>(SLOT_COUNT);
  for (const range of layoutOf(map)) owners.fill(range, range.from, range.to + 1);
  const changed = new Set<GroupId>();
  for (const range of moved) {
    for (let slot = range.from; slot <= range.to; slot += 1) {
      const known = owners[slot] as OwnedSlots;
      if (known.epoch >= range.epoch) continue;
      changed.add(known.group).add(range.group);
      owners[slot] = range;
    }
  }
  if (changed.size === 0) return map;
  const single = owners.map(({ group, epoch }, slot) => ({ from: slot, to: slot, group, epoch }));
  const layout = joinRanges(single, (one, other) => one.group === other.group && one.epoch === other.epoch);
  // Cluster clients take the shard with the higher epoch for the owner of a slot.
  const epoch = Math.max(...allShardsOf(map).map((shard) => shard.epoch)) + 1;
  const updated = (shard: ShardInfo): ShardInfo => {
    const slots = joinRanges(layout.filter(({ group }) => group === shard.group).map(({ from, to }) => ({ from, to })));
    return changed.has(shard.group) ? { ...shard, slots, epoch } : shard;
  };
  const all = allShardsOf(map)
    .map(updated)
    .sort((a, b) => a.group - b.group);
  return {
    ...map,
    layout,
    firstLayout: firstLayoutOf(map),
    shards: all.filter(({ slots }) => slots.length > 0),
    slotlessShards: all.filter(({ slots }) => slots.length === 0),
  };
}

/** True for a list of valid ranges of slots, each with a group. */
export function areAssignments(plain: unknown): plain is SlotAssignment[] {
  const isAssignment = (one: Partial<SlotAssignment> | null): boolean => {
    const { from = -1, to = -1, group } = one ?? {};
    return [from, to, group].every(Number.isSafeInteger) && from >= 0 && from <= to && to < SLOT_COUNT;
  };
  return Array.isArray(plain) && plain.every(isAssignment);
}
