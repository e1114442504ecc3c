import {
  ByteReader,
  ByteWriter,
  DATABASES,
  databaseOf,
  LEVEL_3,
  type Level,
  type Slot,
  withDatabaseNumber,
} from "../../base/index.ts";

const ROW = "databases";

/**
 * Maps the database numbers that clients use to the numbers under which the store keeps the keys. The two are equal
 * until SWAPDB exchanges two entries of this table, so no row has to move.
 */
export class Databases {
  /** The store's number for each of the clients' numbers. */
  readonly #numbers: Uint8Array = Uint8Array.from({ length: DATABASES }, (_, number) => number);
  #dirty = false;
  /** False as long as the mapping is the identity. */
  #swapped = false;
  /** The LSN of the last SWAPDB that this process has applied. */
  swappedAt = 0;
  /**
   * For each database, by its number in the store: the LSN of the last SWAPDB that moved the database at level 3, or 0.
   * WATCH depends on it, so it is stored.
   */
  readonly #lastSwaps: number[] = new Array<number>(DATABASES).fill(0);

  load(row: Uint8Array | undefined): void {
    if (row === undefined) return;
    const input = new ByteReader(row);
    this.#numbers.set(input.take(DATABASES));
    for (let number = 0; input.remaining > 0; number += 1) this.#lastSwaps[number] = input.u64();
    this.#swapped = true;
  }

  /** The store's number for a client's database number. */
  physicalNumberOf(database: number): number {
    return this.#numbers[database] as number;
  }

  /** The slot in the given client database, with the store's number of that database. */
  slotIn(database: number, slot: Slot): Slot {
    return withDatabaseNumber(this.physicalNumberOf(database), slot);
  }

  /** Translates a command's slot from the client's database number to the store's. */
  physicalSlotOf(slot: Slot): Slot {
    return this.#swapped ? this.slotIn(databaseOf(slot), slot) : slot;
  }

  /** `number` is the store's number of the database. */
  lastSwapOf(number: number): number {
    return this.#lastSwaps[number] as number;
  }

  swap(one: number, other: number, lsn: number, level: Level): void {
    if (level >= LEVEL_3 && one !== other) {
      for (const database of [one, other]) this.#lastSwaps[this.physicalNumberOf(database)] = lsn;
    }
    const numbers = this.#numbers;
    [numbers[one], numbers[other]] = [this.physicalNumberOf(other), this.physicalNumberOf(one)];
    this.#swapped = true;
    this.#dirty = true;
    this.swappedAt = lsn;
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const out = new ByteWriter(DATABASES);
    out.bytes(this.#numbers);
    if (this.#lastSwaps.some((lsn) => lsn > 0)) for (const lsn of this.#lastSwaps) out.u64(lsn);
    put(ROW, out.copy());
  }

  static readonly row: string = ROW;
}
