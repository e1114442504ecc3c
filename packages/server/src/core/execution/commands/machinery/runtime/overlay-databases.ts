import { DATABASES, databaseOf, type Slot, slot as toSlot } from "../../../../base/index.ts";
import type { CommandContext, DatabaseChanges } from "../../types.ts";

const ALL_DATABASES: readonly number[] = Array.from({ length: DATABASES }, (_, database) => database);

/**
 * Buffers the FLUSHALL, FLUSHDB and SWAPDB commands of a transaction or script until it commits. A database has a
 * number that clients use, which SWAPDB changes, and a physical number, which slots hold and which never changes.
 */
export class OverlayDatabases implements DatabaseChanges {
  readonly #base: Pick<CommandContext, "slotIn">;
  readonly #onClear: (physical: number) => void;
  /**
   * Maps each database number that the transaction's commands use to the number of that database in the base context.
   */
  readonly #numbers: number[] = [...ALL_DATABASES];
  /** Maps the physical number of each cleared database to its number in the base context. */
  readonly #cleared: Map<number, number> = new Map();
  readonly #swaps: (readonly [number, number])[] = [];
  #dropsIndexes = false;

  /** `onClear` must discard the buffered writes to the database with that physical number. */
  constructor(base: Pick<CommandContext, "slotIn">, onClear: (physical: number) => void) {
    this.#base = base;
    this.#onClear = onClear;
  }

  clear(database: number | undefined): void {
    for (const cleared of database === undefined ? ALL_DATABASES : [database]) {
      const physical = databaseOf(this.slotIn(cleared, toSlot(0)));
      this.#cleared.set(physical, this.#numbers[cleared] as number);
      this.#onClear(physical);
    }
  }

  dropIndexes(): void {
    this.#dropsIndexes = true;
  }

  swap(one: number, other: number): void {
    const numbers = this.#numbers;
    [numbers[one], numbers[other]] = [numbers[other] as number, numbers[one] as number];
    this.#swaps.push([one, other]);
  }

  slotIn(database: number, slot: Slot): Slot {
    return this.#base.slotIn(this.#numbers[database] as number, slot);
  }

  isCleared(slot: Slot): boolean {
    return this.#cleared.has(databaseOf(slot));
  }

  /** Call this before committing the buffered rows. Their slots hold physical numbers, which a swap does not change. */
  commit(target: DatabaseChanges): void {
    for (const database of this.#cleared.values()) target.clear(database);
    if (this.#dropsIndexes) target.dropIndexes();
    for (const [one, other] of this.#swaps) target.swap(one, other);
  }
}
