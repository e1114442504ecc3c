import { type GroupId, hashSlotOf, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { OwnedRange, SlotReport } from "../../execution/state-machine/index.ts";
import type { SlotAssignment } from "../cluster/index.ts";

/** The maximum number of slots in one move. A failed move starts again, so it should be small. */
const MOVE_SLOTS_MAX = 2_048;

/** A range of slots that has to go from one shard to another. */
interface Move {
  readonly range: { readonly from: number; to: number };
  readonly from: GroupId;
  readonly to: GroupId;
}

/** A shard's statement that it owns a range of slots. */
export interface SlotClaim extends OwnedRange {
  readonly group: GroupId;
}

/**
 * The owner of each slot, according to the shards' own reports. The cluster map is updated from this table, and so may
 * lag behind it. If two shards claim a slot, one of them has not applied a handover yet. Each handover raises the
 * slot's epoch, so the claim with the higher epoch wins.
 */
export class SlotTable {
  readonly #claimBySlot: (SlotClaim | undefined)[] = new Array<SlotClaim | undefined>(SLOT_COUNT).fill(undefined);
  /** The claims that win for at least one slot. */
  readonly claims: readonly SlotClaim[];
  /** Whether some slots have no known owner, because their shard has not reported. */
  readonly hasGaps: boolean;

  constructor(reports: Iterable<readonly [GroupId, SlotReport]>) {
    const all = [...reports].flatMap(([group, { owned }]) => owned.map((range) => ({ ...range, group })));
    for (const claim of all.sort((a, b) => a.epoch - b.epoch)) this.#claimBySlot.fill(claim, claim.from, claim.to + 1);
    const winning = new Set(this.#claimBySlot);
    this.claims = all.filter((claim) => winning.has(claim));
    this.hasGaps = winning.has(undefined);
  }

  claimOf(slot: Slot): SlotClaim | undefined {
    return this.#claimBySlot[hashSlotOf(slot)];
  }

  /** Returns the moves that would give `wanted.group` all slots of `wanted`. */
  movesTo(wanted: SlotAssignment): Move[] {
    const moves: Move[] = [];
    for (let slot = wanted.from; slot <= wanted.to; slot += 1) {
      const [owner, last] = [this.claimOf(slot as Slot)?.group, moves.at(-1)];
      if (owner === undefined || owner === wanted.group) continue;
      const extendsLast = last?.from === owner && last.range.to === slot - 1 && slot - last.range.from < MOVE_SLOTS_MAX;
      if (extendsLast) last.range.to = slot;
      else moves.push({ range: { from: slot, to: slot }, from: owner, to: wanted.group });
    }
    return moves;
  }
}
