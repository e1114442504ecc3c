import { type GroupId, hashSlotOf, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { OwnedRange, SlotReport } from "../../execution/state-machine/index.ts";

export interface Claim extends OwnedRange {
  readonly group: GroupId;
}

/**
 * The owner of each slot according to the shards themselves. The cluster map follows this table, and may lag. If two
 * shards claim a slot, one of them has not applied a handover yet, and the claim with the higher epoch is right.
 */
export class SlotTable {
  readonly #claims: (Claim | undefined)[] = new Array<Claim | undefined>(SLOT_COUNT).fill(undefined);
  /** The claims that hold for at least one slot. */
  readonly claims: readonly Claim[];
  /** Some slots belong to a shard that has not reported. */
  readonly hasGaps: boolean;

  constructor(reports: Iterable<readonly [GroupId, SlotReport]>) {
    const all = [...reports].flatMap(([group, { owned }]) => owned.map((range) => ({ ...range, group })));
    for (const claim of all.sort((a, b) => a.epoch - b.epoch)) this.#claims.fill(claim, claim.from, claim.to + 1);
    const holding = new Set(this.#claims);
    this.claims = all.filter((claim) => holding.has(claim));
    this.hasGaps = holding.has(undefined);
  }

  claimOf(slot: Slot): Claim | undefined {
    return this.#claims[hashSlotOf(slot)];
  }
}
