import { SLOT_COUNT } from "./ids.ts";
import type { SlotRange } from "./slots.ts";

export const ALL_SLOTS: SlotRange = { from: 0, to: SLOT_COUNT - 1 };

/** A set of hash slots, which is written and read by ranges. */
export class SlotSet {
  readonly #members: Uint8Array = new Uint8Array(SLOT_COUNT);

  constructor(ranges: readonly SlotRange[] = []) {
    this.add(ranges);
  }

  add(ranges: readonly SlotRange[]): this {
    for (const { from, to } of ranges) this.#members.fill(1, from, to + 1);
    return this;
  }

  delete(ranges: readonly SlotRange[]): this {
    for (const { from, to } of ranges) this.#members.fill(0, from, to + 1);
    return this;
  }

  equals(other: SlotSet): boolean {
    const [own, others] = [this.ranges(), other.ranges()];
    return (
      own.length === others.length && own.every(({ from, to }, at) => others[at]?.from === from && others[at].to === to)
    );
  }

  /** Returns the members that lie within a range, as ascending ranges that do not touch. */
  ranges(within: SlotRange = ALL_SLOTS): SlotRange[] {
    const members = this.#members.subarray(0, within.to + 1);
    const ranges: SlotRange[] = [];
    for (let from = members.indexOf(1, within.from); from >= 0; ) {
      const gap = members.indexOf(0, from);
      const end = gap < 0 ? members.length : gap;
      ranges.push({ from, to: end - 1 });
      from = members.indexOf(1, end);
    }
    return ranges;
  }
}
