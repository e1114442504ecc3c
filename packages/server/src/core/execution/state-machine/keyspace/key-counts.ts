import {
  assert,
  ByteReader,
  ByteWriter,
  databaseOf,
  hashSlotOf,
  SLOT_COUNT,
  type Slot,
  slot as toSlot,
  withDatabaseNumber,
} from "../../../base/index.ts";

/**
 * The counts of this many slots share a system row of 512 bytes. With a single row for all slots, every flush would
 * write 64 KiB. With one row per slot, a flush after random writes would write thousands of rows.
 */
const SLOTS_PER_ROW = 128;
const ROWS_PER_DATABASE = SLOT_COUNT / SLOTS_PER_ROW;
const SLOT_ROW_PREFIX = "count:";
/**
 * The row with the number of keys that have a TTL in database 0. The rows of other databases append the database's
 * number.
 */
const EXPIRING_ROW = "expiring";
/** The row with the number of hashes in which a field has a TTL, named in the same way. */
const FIELD_TTLS_ROW = "with-ends";

/** The counters of one physical database. */
class DatabaseCounts {
  readonly slots: Uint32Array = new Uint32Array(SLOT_COUNT);
  /** The sums of `slots` by system row, without the slots that the shard does not own. They shorten `slotOfRank`. */
  readonly rows: Uint32Array = new Uint32Array(ROWS_PER_DATABASE);
  keys = 0;
  /** The keys that have a TTL, including those that have expired and are not deleted yet. */
  expiring = 0;
  expiringDirty = false;
  /** The hashes in which a field has a TTL. */
  hashesWithTtls = 0;
  hashesWithTtlsDirty = false;

  addOwned(slot: number, keys: number): void {
    const row = Math.floor(slot / SLOTS_PER_ROW);
    this.rows[row] = (this.rows[row] as number) + keys;
    this.keys += keys;
  }

  clearOwned(): void {
    this.rows.fill(0);
    this.keys = 0;
  }
}

/**
 * The number of keys in each slot of each physical database. It is replicated state, so DBSIZE and CLUSTER
 * COUNTKEYSINSLOT never scan.
 */
export class KeyCounts {
  /** A database gets its counters with its first key. */
  readonly #databases: (DatabaseCounts | undefined)[] = [new DatabaseCounts()];
  /** The numbers of the rows that have changed since the last flush. */
  readonly #dirty: Set<number> = new Set();
  readonly #excludes: (slot: Slot) => boolean;

  /**
   * `excludes` tells which slots the shard does not own. It may have keys of such slots while they move. Those keys are
   * tracked per slot, but left out of the key counts that this class returns. The counts of TTLs do include them.
   */
  constructor(excludes: (slot: Slot) => boolean = () => false) {
    this.#excludes = excludes;
  }

  /** Must be called when the shard's slots have changed. */
  recount(): void {
    for (const counts of this.#databases) {
      if (counts === undefined) continue;
      counts.clearOwned();
      for (let at = 0; at < SLOT_COUNT; at += 1)
        if (!this.#excludes(toSlot(at))) counts.addOwned(at, counts.slots[at] as number);
    }
  }

  get total(): number {
    return this.#databases.reduce((sum, database) => sum + (database?.keys ?? 0), 0);
  }

  get expiring(): number {
    return this.#databases.reduce((sum, database) => sum + (database?.expiring ?? 0), 0);
  }

  get hashesWithTtls(): number {
    return this.#databases.reduce((sum, database) => sum + (database?.hashesWithTtls ?? 0), 0);
  }

  keysIn(database: number): number {
    return this.#databases[database]?.keys ?? 0;
  }

  expiringIn(database: number): number {
    return this.#databases[database]?.expiring ?? 0;
  }

  keysInSlot(slot: Slot): number {
    if (this.#excludes(slot)) return 0;
    return this.#databases[databaseOf(slot)]?.slots[hashSlotOf(slot)] ?? 0;
  }

  storedKeysBySlot(database: number): Uint32Array | undefined {
    return this.#databases[database]?.slots;
  }

  #countersOf(database: number): DatabaseCounts {
    let counts = this.#databases[database];
    if (counts === undefined) {
      counts = new DatabaseCounts();
      this.#databases[database] = counts;
    }
    return counts;
  }

  /** Call this when a key is created or deleted. */
  change(slot: Slot, by: 1 | -1): void {
    const database = databaseOf(slot);
    const at = hashSlotOf(slot);
    const counts = this.#countersOf(database);
    const count = (counts.slots[at] as number) + by;
    assert(count >= 0, "a slot's key count is not negative");
    counts.slots[at] = count;
    if (!this.#excludes(slot)) counts.addOwned(at, by);
    this.#dirty.add(database * ROWS_PER_DATABASE + Math.floor(at / SLOTS_PER_ROW));
  }

  /** The slot of the key with this rank in slot order. The rank must be below `keysIn`. */
  slotOfRank(database: number, rank: number): Slot {
    const { slots, rows } = this.#countersOf(database);
    let left = rank;
    let row = 0;
    for (; row < ROWS_PER_DATABASE && left >= (rows[row] as number); row += 1) left -= rows[row] as number;
    for (let at = row * SLOTS_PER_ROW; ; at += 1) {
      assert(at < SLOT_COUNT, "a key's rank is below the number of keys");
      if (!this.#excludes(toSlot(at))) left -= slots[at] as number;
      if (left < 0) return withDatabaseNumber(database, toSlot(at));
    }
  }

  /** Resets the counters of one database, or of all if none is given. */
  clear(database?: number): void {
    for (const [number, counts] of this.#databases.entries()) {
      if (counts === undefined || (database !== undefined && number !== database)) continue;
      for (let at = 0; at < SLOT_COUNT; at += 1) {
        if (counts.slots[at] !== 0) this.#dirty.add(number * ROWS_PER_DATABASE + Math.floor(at / SLOTS_PER_ROW));
      }
      counts.slots.fill(0);
      counts.clearOwned();
      counts.expiring = 0;
      counts.expiringDirty = true;
      // Format level 1 has no FIELD_TTLS_ROW, so that row is written only if its count was not 0.
      if (counts.hashesWithTtls > 0) counts.hashesWithTtlsDirty = true;
      counts.hashesWithTtls = 0;
    }
  }

  changeExpiring(slot: Slot, by: 1 | -1): void {
    const counts = this.#countersOf(databaseOf(slot));
    counts.expiring += by;
    assert(counts.expiring >= 0, "a shard's count of keys with a TTL is not negative");
    counts.expiringDirty = true;
  }

  changeHashesWithTtls(slot: Slot, by: 1 | -1): void {
    const counts = this.#countersOf(databaseOf(slot));
    counts.hashesWithTtls += by;
    assert(counts.hashesWithTtls >= 0, "a shard's count of hashes with field TTLs is not negative");
    counts.hashesWithTtlsDirty = true;
  }

  /** `names` are the names of all system rows. */
  load(names: readonly string[], row: (name: string) => Uint8Array | undefined): void {
    for (const name of names) {
      const bytes = row(name) as Uint8Array;
      if (name.startsWith(SLOT_ROW_PREFIX)) this.#loadSlots(Number(name.slice(SLOT_ROW_PREFIX.length)), bytes);
      else if (name.startsWith(EXPIRING_ROW)) {
        this.#countersOf(Number(name.slice(EXPIRING_ROW.length))).expiring = new ByteReader(bytes).u64();
      } else if (name.startsWith(FIELD_TTLS_ROW)) {
        this.#countersOf(Number(name.slice(FIELD_TTLS_ROW.length))).hashesWithTtls = new ByteReader(bytes).u64();
      }
    }
  }

  #loadSlots(number: number, bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const counts = this.#countersOf(Math.floor(number / ROWS_PER_DATABASE));
    const first = (number % ROWS_PER_DATABASE) * SLOTS_PER_ROW;
    for (let i = 0; i < SLOTS_PER_ROW; i += 1) {
      const count = view.getUint32(i * 4, true);
      counts.slots[first + i] = count;
      if (!this.#excludes(toSlot(first + i))) counts.addOwned(first + i, count);
    }
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    for (const number of this.#dirty) {
      const { slots } = this.#countersOf(Math.floor(number / ROWS_PER_DATABASE));
      const first = (number % ROWS_PER_DATABASE) * SLOTS_PER_ROW;
      const bytes = new Uint8Array(SLOTS_PER_ROW * 4);
      const view = new DataView(bytes.buffer);
      for (let i = 0; i < SLOTS_PER_ROW; i += 1) view.setUint32(i * 4, slots[first + i] as number, true);
      put(SLOT_ROW_PREFIX + number, bytes);
    }
    this.#dirty.clear();
    for (const [number, counts] of this.#databases.entries()) {
      if (counts === undefined) continue;
      const name = number === 0 ? "" : String(number);
      if (counts.expiringDirty) put(EXPIRING_ROW + name, encodeCount(counts.expiring));
      if (counts.hashesWithTtlsDirty) put(FIELD_TTLS_ROW + name, encodeCount(counts.hashesWithTtls));
      counts.expiringDirty = false;
      counts.hashesWithTtlsDirty = false;
    }
  }
}

function encodeCount(count: number): Uint8Array {
  const bytes = new ByteWriter(8);
  bytes.u64(count);
  return bytes.copy();
}
