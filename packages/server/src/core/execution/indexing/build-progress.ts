import { SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { DocumentSource } from "../state-machine/index.ts";
import type { DirtySlots } from "./dirty-slots.ts";

/** Why a replica has begun an index: for a new definition, for its first slots, or in place of an index that it lacks. */
export type BuildCause = "definition" | "move" | "rebuild";

/** What one replica reports about the builds of an index. */
export class BuildProgress {
  /** It is undefined once the index has been complete. Only moves and an overflow of its marks make it build again. */
  cause: BuildCause | undefined;
  /** The keys with the index's prefixes that have been created since it began, less those that have been deleted. */
  addedKeys = 0;
  readonly #source: DocumentSource;
  readonly #slots: DirtySlots;
  /** The keys are counted at most once per tick, however many searches wait. */
  #keys: { readonly all: number; readonly dirty: number } | undefined;

  constructor(source: DocumentSource, slots: DirtySlots, cause: BuildCause) {
    this.#source = source;
    this.#slots = slots;
    this.cause = cause;
  }

  tick(): void {
    this.#keys = undefined;
  }

  /** The share of the shard's keys that have been scanned, during a build. */
  get share(): number {
    const { all, dirty } = (this.#keys ??= this.#countKeys());
    return (all - dirty) / (all + 1);
  }

  /**
   * Estimates the number of documents from that of the live ones. Libraries derive the names of new keys from it, so a
   * rebuild counts every key that it has not scanned. A new index counts at least the keys that have been added.
   */
  expectedDocuments(live: number, isRebuilding: boolean): number {
    return Math.max(this.addedKeys, live + (isRebuilding ? this.#countKeys().dirty : 0));
  }

  #countKeys(): { all: number; dirty: number } {
    const source = this.#source;
    const counts = { all: 0, dirty: 0 };
    for (let slot = 0; slot < SLOT_COUNT; slot += 1) {
      const keys = source.ownership.excludes(slot as Slot) ? 0 : source.keysInSlot(slot as Slot);
      counts.all += keys;
      if (!this.#slots.isClean(slot)) counts.dirty += keys;
    }
    return counts;
  }
}
