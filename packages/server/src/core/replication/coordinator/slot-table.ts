import { type GroupId, hashSlotOf, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { OwnedRange, SlotReport } from "../../execution/state-machine/index.ts";

export interface SlotClaim extends OwnedRange {
  readonly group: GroupId;
}

/**
 * The owner of each slot according to the shards themselves. The cluster map follows this table, and may lag. If two
 * shards claim a slot, one of them has not applied a handover yet, and the claim with the higher epoch is right.
 */
export class SlotTable {
  readonly #claimBySlot: (SlotClaim | undefined)[] = new Array<SlotClaim | undefined>(SLOT_COUNT).fill(undefined);
  /** The claims that hold for at least one slot. */
  readonly claims: readonly SlotClaim[];
  /** Some slots belong to a shard that has not reported. */
  readonly hasGaps: boolean;

  constructor(reports: Iterable<readonly [GroupId, SlotReport]>) {
    const all = [...reports].flatMap(([group, { owned }]) => owned.map((range) => ({ ...range, group })));
    for (const claim of all.sort((a, b) => a.epoch - b.epoch)) this.#claimBySlot.fill(claim, claim.from, claim.to + 1);
    const holding = new Set(this.#claimBySlot);
    this.claims = all.filter((claim) => holding.has(claim));
    this.hasGaps = holding.has(undefined);
  }

  claimOf(slot: Slot): SlotClaim | undefined {
    return this.#claimBySlot[hashSlotOf(slot)];
  }
}
