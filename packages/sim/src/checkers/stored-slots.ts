import { hashSlotOf, type Slot, type SlotRange } from "sherd/core/base";
import { Violation } from "../world/index.ts";

const VERSION_BYTES = 8;
const OWNED_RANGE_BYTES = 16;
const FOREIGN_RANGE_BYTES = 4;

const isIn = (ranges: readonly SlotRange[], slot: number): boolean =>
  ranges.some(({ from, to }) => from <= hashSlotOf(slot as Slot) && hashSlotOf(slot as Slot) <= to);

/** The system row `slots` of a shard that has taken part in a move (docs/formats/cross-shard.md). */
export class StoredSlots {
  readonly #owned: SlotRange[] = [];
  /** The slots that the shard does not own, and still has to clean up. */
  readonly #foreign: SlotRange[] = [];

  constructor(row: DataView) {
    let at = VERSION_BYTES;
    for (const [ranges, bytes] of [
      [this.#owned, OWNED_RANGE_BYTES],
      [this.#foreign, FOREIGN_RANGE_BYTES],
    ] as const) {
      const count = row.getUint32(at, true);
      for (at += 4; ranges.length < count; at += bytes) {
        ranges.push({ from: row.getUint16(at, true), to: row.getUint16(at + 2, true) });
      }
    }
  }

  owns(slot: number): boolean {
    return isIn(this.#owned, slot);
  }

  /** Returns whether the shard owns the slot of a row. Throws if no cleanup would ever delete a row of another shard. */
  ownsRow(where: string, slot: number, name: string): boolean {
    if (this.owns(slot)) return true;
    if (isIn(this.#foreign, slot)) return false;
    throw new Violation("a shard keeps no rows of other shards' slots", `${where}: ${name} is left over`);
  }
}
