import {
  ByteReader,
  ByteWriter,
  DATABASES,
  type DatabaseSet,
  databaseOf,
  databaseSetOf,
  databasesIn,
  hasDatabase,
  type Level,
  NO_DATABASES,
  rulesAt,
  type Slot,
  withDatabaseNumber,
} from "../../../base/index.ts";

const ROW = "databases";

/**
 * Maps logical databases, which have the numbers that clients use, to physical databases, under which the store keeps
 * the keys. The numbers are equal until SWAPDB exchanges two entries of this table, which moves no row. The table also
 * records in which databases expiry is suspended.
 */
export class Databases {
  /** The physical number of each logical database. */
  readonly #numbers: Uint8Array = Uint8Array.from({ length: DATABASES }, (_, number) => number);
  #dirty = false;
  /** False as long as the mapping is the identity. */
  #swapped = false;
  /** The version of the last SWAPDB that this process has applied. */
  swappedAt = 0;
  /**
   * For each physical database, the version of the last SWAPDB that affected it at level 3, or 0. WATCH depends on these
   * versions, so they are stored.
   */
  readonly #lastSwaps: number[] = new Array<number>(DATABASES).fill(0);

  /** The physical databases in which expiry is suspended. In a SWAPDB, the suspension thus stays with the keys. */
  #suspended: DatabaseSet = NO_DATABASES;

  load(row: Uint8Array | undefined): void {
    if (row === undefined) return;
    const input = new ByteReader(row);
    this.#numbers.set(input.take(DATABASES));
    for (let number = 0; number < DATABASES && input.remaining > 0; number += 1) this.#lastSwaps[number] = input.u64();
    if (input.remaining > 0) this.#suspended = input.u16();
    this.#swapped = true;
  }

  physicalNumberOf(database: number): number {
    return this.#numbers[database] as number;
  }

  /** Returns the clients' number for the database of a physical slot. */
  logicalNumberOf(slot: Slot): number {
    return this.#swapped ? this.#numbers.indexOf(databaseOf(slot)) : databaseOf(slot);
  }

  /** Returns the same hash slot in the physical database that holds the logical `database`. */
  slotIn(database: number, slot: Slot): Slot {
    return withDatabaseNumber(this.physicalNumberOf(database), slot);
  }

  /** A `Slot` includes a database number. This translates that number from logical to physical. */
  physicalSlotOf(slot: Slot): Slot {
    return this.#swapped ? this.slotIn(databaseOf(slot), slot) : slot;
  }

  lastSwapOf(physicalDatabase: number): number {
    return this.#lastSwaps[physicalDatabase] as number;
  }

  isExpirySuspended(physicalDatabase: number): boolean {
    return hasDatabase(this.#suspended, physicalDatabase);
  }

  /** The logical databases in which expiry is suspended. */
  get suspended(): DatabaseSet {
    if (this.#suspended === NO_DATABASES) return NO_DATABASES;
    return databaseSetOf(databasesIn(this.#suspended).map((physical) => this.#numbers.indexOf(physical)));
  }

  setSuspended(databases: DatabaseSet): void {
    this.#suspended = databaseSetOf(databasesIn(databases).map((database) => this.physicalNumberOf(database)));
    this.#dirty = true;
  }

  swap(one: number, other: number, version: number, level: Level): void {
    if (rulesAt(level).watchesIndirectChanges && one !== other) {
      for (const database of [one, other]) this.#lastSwaps[this.physicalNumberOf(database)] = version;
    }
    const numbers = this.#numbers;
    [numbers[one], numbers[other]] = [this.physicalNumberOf(other), this.physicalNumberOf(one)];
    this.#swapped = true;
    this.#dirty = true;
    this.swappedAt = version;
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const out = new ByteWriter(DATABASES);
    out.bytes(this.#numbers);
    const hasSuspended = this.#suspended !== NO_DATABASES;
    if (hasSuspended || this.#lastSwaps.some((version) => version > 0))
      for (const version of this.#lastSwaps) out.u64(version);
    if (hasSuspended) out.u16(this.#suspended);
    put(ROW, out.copy());
  }

  static readonly row: string = ROW;
}
