import { databaseOf, type PrefixId, SLOT_COUNT, type Slot } from "../../base/index.ts";
import { type DatabaseDependencies, MemoryDatabase } from "./memory-database.ts";

/**
 * The Redis databases of one keyspace. Database 0 always exists, and the others are created by their first write. All
 * of them are flushed, discarded and dropped together.
 */
export class Databases {
  readonly zero: MemoryDatabase;
  readonly #others: Map<number, MemoryDatabase> = new Map();
  readonly #dependencies: DatabaseDependencies;
  #all: readonly MemoryDatabase[];

  constructor(dependencies: DatabaseDependencies, storedPrefix?: PrefixId) {
    this.#dependencies = dependencies;
    this.zero = new MemoryDatabase(dependencies, 0, storedPrefix);
    this.#all = [this.zero];
  }

  /** Database 0, then the others in the order of their creation. */
  get all(): readonly MemoryDatabase[] {
    return this.#all;
  }

  /** The databases that have a prefix record. The others have no rows in the engine yet. */
  get inEngine(): readonly MemoryDatabase[] {
    return this.all.filter(({ hasPrefixRecord }) => hasPrefixRecord);
  }

  get(number: number): MemoryDatabase | undefined {
    return number === 0 ? this.zero : this.#others.get(number);
  }

  getOrCreate(number: number): MemoryDatabase {
    return this.get(number) ?? this.add(number);
  }

  /** Returns the database that the upper bits of `slot` name, or undefined if that database was never written. */
  forRead(slot: Slot): MemoryDatabase | undefined {
    return slot < SLOT_COUNT ? this.zero : this.#others.get(databaseOf(slot));
  }

  /** Returns the database that the upper bits of `slot` name, and creates it if necessary. */
  forWrite(slot: Slot): MemoryDatabase {
    return slot < SLOT_COUNT ? this.zero : this.getOrCreate(databaseOf(slot));
  }

  /** Adds a database that the engine has under `storedPrefix`, or otherwise an empty one. */
  add(number: number, storedPrefix?: PrefixId): MemoryDatabase {
    const database = new MemoryDatabase(this.#dependencies, number, storedPrefix);
    this.#others.set(number, database);
    this.#all = [this.zero, ...this.#others.values()];
    return database;
  }
}
