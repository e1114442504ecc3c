import { type GroupId, latin1, type PrefixId, type ReplicaId, type Slot } from "../../base/index.ts";
import { newRow } from "./row.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import { ABSENT, type MemoryRows } from "./rows/memory-rows.ts";
import { type Database, type FieldExpiry, type Row, RowKind, type RowMetadata } from "./types.ts";

/** What all databases of one keyspace share. */
export interface DatabaseDependencies {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly rows: MemoryRows;
  /** Allocates the id of a new generation. */
  readonly newPrefix: () => PrefixId;
}

/** The generation of a database that a flush writes, captured when the flush begins. */
export interface FrozenPrefix {
  readonly database: MemoryDatabase;
  /** The id under which the flush writes the rows. The database may have a newer id before the flush completes. */
  readonly prefix: PrefixId;
  /** The id that the previous flush used, if it differs. The rows under that id become garbage. */
  readonly oldPrefix: PrefixId | undefined;
  /** True if the engine has no record of this database yet. */
  readonly isNew: boolean;
  /** The changes to the index of field expiries, by key (latin1). */
  readonly fieldExpiries: ReadonlyMap<string, FieldExpiry>;
}

/**
 * Row access for one of the 16 databases of a keyspace. Slots are plain hash slots here, without a database number.
 * The methods that `Keyspace` also has are documented there.
 *
 * The rows are stored in the engine under the id of the current generation. Clearing the database starts a new
 * generation with a new id, so it takes constant time and rows of two generations never mix.
 */
export class MemoryDatabase implements Database {
  readonly number: number;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly #rows: MemoryRows;
  readonly #newPrefix: () => PrefixId;
  #keyIndex: KeyIndex;
  #pageIndex: KeyIndex;
  /** The field expiries that changed since the last freeze. */
  #fieldExpiries: Map<string, FieldExpiry> = new Map();
  #changed = false;
  #prefix: PrefixId;
  /** The id that the most recent flush used. That flush may still be in flight. */
  #frozenPrefix: PrefixId;
  /** The id under which the engine durably holds the rows. */
  durablePrefix: PrefixId;
  /** True once a write batch, durable or in flight, contains the record of this database. */
  hasPrefixRecord: boolean;

  /**
   * `storedPrefix` is the key prefix under which the engine already has the database. Without it, the database is empty
   * and gets a new prefix.
   */
  constructor({ group, replica, rows, newPrefix }: DatabaseDependencies, number: number, storedPrefix?: PrefixId) {
    const isNew = storedPrefix === undefined;
    const prefix = storedPrefix ?? newPrefix();
    this.number = number;
    this.group = group;
    this.replica = replica;
    this.#rows = rows;
    this.#newPrefix = newPrefix;
    this.#keyIndex = rows.addKeyIndex(prefix, isNew);
    this.#pageIndex = rows.addKeyIndex(prefix, isNew, true);
    this.#prefix = prefix;
    this.#frozenPrefix = prefix;
    this.durablePrefix = prefix;
    // The record of database 0 is written when the keyspace is created, the others with their first rows.
    this.hasPrefixRecord = number === 0 || !isNew;
  }

  get prefix(): PrefixId {
    return this.#prefix;
  }

  /** The key index of the current generation. */
  get keyIndex(): KeyIndex {
    return this.#keyIndex;
  }

  /** The index of the current generation's B+tree pages. */
  get pageIndex(): KeyIndex {
    return this.#pageIndex;
  }

  /** True if rows changed, or a new generation began, since the last freeze. */
  get changed(): boolean {
    return this.#changed;
  }

  /** The field expiries that changed since the last freeze, by key (latin1). */
  get changedFieldExpiries(): ReadonlyMap<string, FieldExpiry> {
    return this.#fieldExpiries;
  }

  // --- reading

  get(slot: Slot, key: Uint8Array, isShared: boolean): Row | null | undefined {
    const address = this.#find(slot, key);
    if (address <= 0) return address === ABSENT ? null : undefined;
    this.#rows.hits += 1;
    if (isShared) this.#rows.share(address);
    return this.#rows.row(address);
  }

  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const address = this.#find(slot, key);
    if (address <= 0) return address === ABSENT ? null : undefined;
    this.#rows.hits += 1;
    return this.#rows.metadata(address);
  }

  /** Looks the key up and counts the access. */
  #find(slot: Slot, key: Uint8Array): number {
    const rows = this.#rows;
    rows.currentKey.set(key);
    const address = rows.find(this.#keyIndex, slot);
    if (address > 0) rows.countAccess(this.#keyIndex, address);
    return address;
  }

  expiryOf(slot: Slot, key: Uint8Array): number | undefined {
    this.#rows.currentKey.set(key);
    return this.#rows.expiryOf(this.#keyIndex, slot);
  }

  kindOf(slot: Slot, key: Uint8Array): RowKind | undefined {
    this.#rows.currentKey.set(key);
    const address = this.#rows.find(this.#keyIndex, slot);
    // A tombstone has the kind 0.
    return address > 0 ? ((this.#rows.kindOf(address) || undefined) as RowKind | undefined) : undefined;
  }

  page(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined {
    const rows = this.#rows;
    rows.currentKey.set(name);
    const address = rows.find(this.#pageIndex, slot);
    if (address <= 0) return address === ABSENT ? null : undefined;
    rows.markUsed(this.#pageIndex, address);
    if (isShared) rows.share(address);
    return rows.payload(address);
  }

  // --- writing

  /** Writes the key's row, or deletes the key if `row` is null. */
  put(slot: Slot, key: Uint8Array, row: Row | null): void {
    this.#changed = true;
    this.#rows.currentKey.set(key);
    this.#rows.put(this.#keyIndex, slot, row);
  }

  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void {
    this.#changed = true;
    this.#rows.currentKey.set(name);
    this.#rows.put(this.#pageIndex, slot, page === null ? null : newRow(RowKind.page, 0, 0, page));
  }

  editInPlace(
    slot: Slot,
    name: Uint8Array,
    length: number,
    version: number | undefined,
    address: number,
  ): Uint8Array | undefined {
    const rows = this.#rows;
    this.#changed = true;
    if (address > 0 && rows.canEditAt(address, length)) return rows.editAt(address, length, version ?? 0);
    rows.currentKey.set(name);
    return rows.editInPlace(version === undefined ? this.#pageIndex : this.#keyIndex, slot, length, version ?? 0);
  }

  setFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void {
    const name = latin1(key);
    const known = this.#fieldExpiries.get(name);
    if (known === undefined) this.#fieldExpiries.set(name, { slot, writtenMs: beforeMs, expiresAtMs: afterMs });
    else known.expiresAtMs = afterMs;
  }

  // --- rows of an incoming snapshot, which go straight to the engine

  /** Adds a key to the key index without caching its row. */
  addSnapshotKey(slot: Slot, key: string, hasExpiry: boolean): void {
    this.#rows.currentKey.setText(key);
    this.#rows.addCold(this.#keyIndex, slot, hasExpiry);
  }

  /** Notes that the engine has pages that the page index lacks. Pages are never scanned, so a miss reads the engine. */
  addSnapshotPage(): void {
    this.#pageIndex.completeBelowSlot = 0;
  }

  // --- generations

  /** Captures the generation for a flush. The caller freezes the rows themselves in the same event. */
  freeze(): FrozenPrefix {
    const fieldExpiries = this.#fieldExpiries;
    if (fieldExpiries.size > 0) this.#fieldExpiries = new Map();
    const isNew = !this.hasPrefixRecord;
    const oldPrefix = this.#frozenPrefix === this.#prefix || isNew ? undefined : this.#frozenPrefix;
    this.#changed = false;
    this.#frozenPrefix = this.#prefix;
    this.hasPrefixRecord = true;
    return { database: this, prefix: this.#prefix, oldPrefix, isNew, fieldExpiries };
  }

  /** Starts a new, empty generation. */
  clear(): void {
    // The engine holds nothing under an id that no flush has used, so the new generation can keep such an id.
    if (this.#prefix === this.#frozenPrefix && this.hasPrefixRecord) this.#prefix = this.#newPrefix();
    this.release();
    this.#changed = true;
    this.#keyIndex = this.#rows.addKeyIndex(this.#prefix, true);
    this.#pageIndex = this.#rows.addKeyIndex(this.#prefix, true, true);
  }

  /** Frees the memory of the current generation. */
  release(): void {
    this.#rows.dropKeyIndex(this.#keyIndex);
    this.#rows.dropKeyIndex(this.#pageIndex);
    this.#fieldExpiries = new Map();
  }
}
