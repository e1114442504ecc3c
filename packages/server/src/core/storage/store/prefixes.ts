import { type PrefixId } from "../../base/index.ts";
import type { RowCodec } from "./engine-format.ts";
import type { FrozenDatabase } from "./freeze.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { PrefixAllocator } from "./prefix-allocator.ts";
import type { PrefixGc } from "./prefix-gc.ts";
import { PrefixStatus, putNextPrefix, putPrefixRecord } from "./prefix-records.ts";
import type { BatchWriter } from "./write-queue.ts";

/**
 * Manages key prefixes. The engine stores each database of each replica under its own 4-byte key prefix. A *prefix
 * record* in the engine says whose rows a prefix holds, and whether they are live or garbage (`prefix-records.ts`).
 *
 * One write batch can therefore replace or delete a whole database atomically, by changing only prefix records.
 * FLUSHDB, installing a snapshot and removing a replica all work this way. `PrefixGc` deletes the old rows afterwards.
 *
 * The `put` methods add records to the caller's write batch. After `putFrozen` and `putGarbage`, the caller must call
 * the matching `on` method once that batch is durable.
 */
export class Prefixes {
  readonly #codec: RowCodec;
  readonly #gc: PrefixGc;
  readonly #allocator: PrefixAllocator;

  constructor(codec: RowCodec, gc: PrefixGc, allocator: PrefixAllocator) {
    this.#codec = codec;
    this.#gc = gc;
    this.#allocator = allocator;
  }

  /** Returns an unused prefix. Its record must be written no later than its first row. */
  allocate(): PrefixId {
    return this.#allocator.allocate();
  }

  /** Writes the first record of a database. */
  putNew(batch: BatchWriter, database: MemoryDatabase, status: PrefixStatus): void {
    database.hasPrefixRecord = true;
    this.#putRecord(batch, database, database.durablePrefix, status);
    putNextPrefix(this.#codec, batch, this.#allocator.next);
  }

  /** Writes the record of a frozen database. If the database was cleared, this also marks its old prefix as garbage. */
  putFrozen(batch: BatchWriter, { database, prefix, oldPrefix, status }: FrozenDatabase): void {
    this.#putRecord(batch, database, prefix, status);
    if (oldPrefix !== undefined) this.#putRecord(batch, database, oldPrefix, PrefixStatus.garbage);
    putNextPrefix(this.#codec, batch, this.#allocator.next);
  }

  onFrozenDurable({ database, prefix, oldPrefix }: FrozenDatabase): void {
    database.durablePrefix = prefix;
    if (oldPrefix !== undefined) this.#gc.add(oldPrefix);
  }

  /** Marks the prefixes of all databases of a keyspace as garbage. */
  putGarbage(batch: BatchWriter, { databases }: MemoryKeyspace): void {
    for (const database of databases.inEngine)
      this.#putRecord(batch, database, database.durablePrefix, PrefixStatus.garbage);
  }

  onGarbageDurable({ databases }: MemoryKeyspace): void {
    for (const { durablePrefix } of databases.inEngine) this.#gc.add(durablePrefix);
  }

  #putRecord(batch: BatchWriter, database: MemoryDatabase, prefix: PrefixId, status: PrefixStatus): void {
    const { group, replica, number } = database;
    putPrefixRecord(this.#codec, batch, { prefix, status, group, replica, database: number });
  }
}
