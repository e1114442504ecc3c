import { type GroupId, SLOT_COUNT, type SlotRange } from "../../base/index.ts";
import {
  type BatchId,
  compareBatchIds,
  type OwnedRange,
  type PreparedBatch,
  type ShardDescription,
} from "../../execution/state-machine/index.ts";
import { joinRanges, type OwnedSlots } from "../cluster/index.ts";

export type Descriptions = ReadonlyMap<GroupId, ShardDescription>;

const isSame = (one: BatchId, other: BatchId): boolean => compareBatchIds(one, other) === 0;
const overlap = (one: SlotRange, other: SlotRange): boolean => one.from <= other.to && other.from <= one.to;

/**
 * Returns the shards that must apply the cross-shard batch that they have prepared. All others discard theirs.
 * `recorded` has the coordinator's commit records that have survived.
 *
 * - A transaction is committed if it has a record, or if a shard has applied it or was told of its commit.
 * - A handover of slots changes no data, so the only question is which shard has the newer copy. That is the
 *   destination, unless the source has since kept the slots or handed them to another shard.
 */
export function batchesToCommit(shards: Descriptions, recorded: readonly BatchId[]): GroupId[] {
  const all = [...shards.values()];
  const committed = [...recorded, ...all.flatMap(({ applied, otherCommits }) => [applied, ...otherCommits])];
  const isAcquired = ({ id, acquires }: PreparedBatch): boolean => {
    // After a commit of this handover, any other shard could have these slots only with a higher epoch.
    const refutes = (other: OwnedRange): boolean =>
      acquires.some((range) => overlap(other, range) && other.epoch <= range.epoch);
    const hasLaterClaim = ({ finished, slots, prepared }: ShardDescription): boolean =>
      (compareBatchIds(finished, id) >= 0 && slots.owned.some(refutes)) ||
      (prepared !== undefined && compareBatchIds(prepared.id, id) > 0 && prepared.acquires.some(refutes));
    return acquires.length > 0 && !all.some(hasLaterClaim);
  };
  const mustCommit = (batch: PreparedBatch): boolean => {
    if (batch.acquires.length > 0) return isAcquired(batch);
    if (!batch.releases) return committed.some((id) => isSame(id, batch.id));
    // The source keeps its slots unless the destination has survived with the handover.
    return all.some(
      ({ applied, prepared }) =>
        isSame(applied, batch.id) || (prepared !== undefined && isSame(prepared.id, batch.id) && isAcquired(prepared)),
    );
  };
  return [...shards].flatMap(([group, { prepared }]) =>
    prepared !== undefined && mustCommit(prepared) ? [group] : [],
  );
}

interface Copy extends OwnedRange {
  readonly group: GroupId;
  readonly isOwned: boolean;
}

/** The owner of a range after the repair. */
interface Claim extends OwnedRange {
  readonly group: GroupId;
  /** No shard has all rows of these slots. */
  readonly isEmptied: boolean;
}

export interface SlotRepair {
  /** It covers every slot once, in ascending ranges. */
  readonly claims: readonly Claim[];
  /** The shards whose slots must be replaced by their claims. */
  readonly changed: readonly GroupId[];
  readonly emptied: readonly SlotRange[];
}

/**
 * Gives each slot to the shard with the newest complete copy: the owner with the highest epoch, or a former owner that
 * still has all rows. A slot without such a copy starts empty in the shard that the map's `layout` names. The caller
 * must first resolve all prepared batches.
 */
export function repairSlots(shards: Descriptions, layout: readonly OwnedSlots[]): SlotRepair {
  const copies = [...shards].flatMap(([group, { slots, released }]): Copy[] => [
    ...slots.owned.map((range) => ({ ...range, group, isOwned: true })),
    ...released.map((range) => ({ ...range, group, isOwned: false })),
  ]);
  // Empty slots can use any hash seeds, but commands over several collections are faster if all seeds are equal.
  const seeds = copies[0]?.seeds ?? [0, 0];
  const bounds = new Set([...copies, ...layout].flatMap(({ from, to }) => [from, to + 1]));
  const starts = [...bounds].sort((one, other) => one - other).filter((from) => from < SLOT_COUNT);
  const changed = new Set<GroupId>();
  // All slots between two bounds have the same copies.
  const single = starts.map((from, at): Claim => {
    const range = { from, to: (starts[at + 1] ?? SLOT_COUNT) - 1 };
    const listed = layout.find((one) => overlap(one, range)) as OwnedSlots;
    const candidates = copies
      .filter((copy) => overlap(copy, range))
      .sort((one, other) => other.epoch - one.epoch || Number(other.isOwned) - Number(one.isOwned));
    const claim = claimOf(range, candidates, listed, seeds);
    const owners = candidates.filter(({ isOwned }) => isOwned);
    const isAsListed = claim.group === listed.group && claim.epoch === listed.epoch;
    // A shard that has never taken part in a move refuses no slot, so the one in the map must learn its slots too.
    if (!isAsListed || owners.length !== 1 || owners[0]?.epoch !== claim.epoch)
      for (const { group } of [claim, listed, ...owners]) changed.add(group);
    return claim;
  });
  const claims = joinRanges(
    single,
    (one, other) =>
      one.group === other.group &&
      one.epoch === other.epoch &&
      one.isEmptied === other.isEmptied &&
      one.seeds.every((seed, at) => seed === other.seeds[at]),
  );
  const emptied = joinRanges(claims.filter(({ isEmptied }) => isEmptied).map(({ from, to }) => ({ from, to })));
  return { claims, changed: [...changed], emptied };
}

/** `candidates` are sorted, the best first. The epoch rises if the map or another shard could contest the claim. */
function claimOf(range: SlotRange, candidates: readonly Copy[], listed: OwnedSlots, seeds: OwnedRange["seeds"]): Claim {
  const [best, second] = candidates;
  if (best === undefined) return { ...range, group: listed.group, epoch: listed.epoch + 1, seeds, isEmptied: true };
  const beatsMap = best.epoch > listed.epoch || (best.epoch === listed.epoch && best.group === listed.group);
  const isUncontested = best.isOwned && beatsMap && best.epoch > (second?.epoch ?? 0);
  const epoch = isUncontested ? best.epoch : Math.max(best.epoch, listed.epoch) + 1;
  return { ...range, group: best.group, epoch, seeds: best.seeds, isEmptied: false };
}
