import { DATABASES, databaseOf, type Slot, slot as toSlot } from "../../base/index.ts";
import type { CommandContext, DatabaseChanges } from "./types.ts";

const ALL_DATABASES: readonly number[] = Array.from({ length: DATABASES }, (_, database) => database);

/** Buffers the flushes and swaps of a transaction or script until it commits. */
export class OverlayDatabases implements DatabaseChanges {
  readonly #under: Pick<CommandContext, "slotIn">;
  readonly #onClear: (storedNumber: number) => void;
  /** For each database of the transaction, the number that it has in the underlying context. */
  readonly #numbers: number[] = [...ALL_DATABASES];
  /** Maps the store's number of each flushed database to its number in the underlying context. */
  readonly #cleared: Map<number, number> = new Map();
  readonly #swaps: (readonly [number, number])[] = [];

  /** `onClear` must discard the buffered writes to that database. */
  constructor(under: Pick<CommandContext, "slotIn">, onClear: (storedNumber: number) => void) {
    this.#under = under;
    this.#onClear = onClear;
  }

  clear(database: number | undefined): void {
    for (const cleared of database === undefined ? ALL_DATABASES : [database]) {
      const storedNumber = databaseOf(this.slotIn(cleared, toSlot(0)));
      this.#cleared.set(storedNumber, this.#numbers[cleared] as number);
      this.#onClear(storedNumber);
    }
  }

  swap(one: number, other: number): void {
    const numbers = this.#numbers;
    [numbers[one], numbers[other]] = [numbers[other] as number, numbers[one] as number];
    this.#swaps.push([one, other]);
  }

  slotIn(database: number, slot: Slot): Slot {
    return this.#under.slotIn(this.#numbers[database] as number, slot);
  }

  isCleared(slot: Slot): boolean {
    return this.#cleared.has(databaseOf(slot));
  }

  /** Call this before committing the buffered rows. Their slots have the store's numbers, which a swap leaves valid. */
  commit(target: DatabaseChanges): void {
    for (const database of this.#cleared.values()) target.clear(database);
    for (const [one, other] of this.#swaps) target.swap(one, other);
  }
}
