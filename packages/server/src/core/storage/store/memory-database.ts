import { type GroupId, latin1, type PrefixId, type ReplicaId, type Slot } from "../../base/index.ts";
import { newRow } from "./row.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import { ABSENT, type MemoryRows } from "./rows/memory-rows.ts";
import { DatabaseSize, logicalBytesOf } from "./size/database-size.ts";
import { type Database, type Expiry, type FieldExpiry, NO_ROW, type Row, RowKind, type RowMetadata } from "./types.ts";

interface StaleFieldExpiry extends Expiry {
  /** The time that the index should list for the key instead, or 0 for none. */
  readonly validMs: number;
}

/** What all databases of one keyspace share. */
export interface DatabaseDependencies {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly rows: MemoryRows;
  /** Allocates an unused key prefix. */
  readonly newPrefix: () => PrefixId;
  /** Called when a row of unknown size has been overwritten or deleted. */
  readonly onReplaced: (size: DatabaseSize, keyIndex: KeyIndex, slot: Slot, name: Uint8Array) => void;
}

/**
 * What a flush needs of one database besides its rows. A flush starts by *freezing* the state that it will write, as
 * LevelDB makes its memtable immutable. Later changes go into the next flush.
 */
export interface FrozenPrefix {
  readonly database: MemoryDatabase;
  /** The prefix under which the flush writes the rows. A later `clear` changes only `database.prefix`. */
  readonly prefix: PrefixId;
  /** The prefix that the previous flush used, if the database was cleared since then. Its rows become garbage. */
  readonly oldPrefix: PrefixId | undefined;
  /**
   * True if the engine has no *prefix record* for this database yet. That record says which replica and database a key
   * prefix belongs to.
   */
  readonly isNew: boolean;
  /**
   * The changes to the field expiry index, by key (latin1). A field expiry is the earliest expiry time among the
   * fields of one hash.
   */
  readonly fieldExpiries: ReadonlyMap<string, FieldExpiry>;
  /** Rows of the field expiry index that must be replaced before those changes are written. */
  readonly staleFieldExpiries: StaleFieldExpiry[];
}

/**
 * One of the 16 Redis databases of a keyspace. The methods that `Keyspace` also has are documented there. Slots are
 * plain hash slots here, without a database number.
 *
 * The rows themselves are in `MemoryRows`, which all databases of the node share. A database owns only two in-memory
 * indexes (`KeyIndex`) that point to its rows. One finds a row by its key, and the other finds a page by its name.
 *
 * In the engine, all keys of a database start with the same 4-byte key prefix. `clear` takes constant time because it
 * only switches to empty indexes and a new prefix. The switch is durable only after the next flush. So a database can
 * have three prefixes at once: the current one, the one that a flush in flight is writing to, and the durable one.
 */
export class MemoryDatabase implements Database {
  readonly number: number;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly #rows: MemoryRows;
  readonly #newPrefix: () => PrefixId;
  readonly #onReplaced: DatabaseDependencies["onReplaced"];
  #keyIndex: KeyIndex;
  #pageIndex: KeyIndex;
  /** The field expiries that changed since the last freeze. */
  #fieldExpiries: Map<string, FieldExpiry> = new Map();
  #staleFieldExpiries: StaleFieldExpiry[] = [];
  #changed = false;
  /** The current prefix, under which the next flush will write. */
  #prefix: PrefixId;
  /** The prefix that the most recent flush used. That flush may still be in flight. */
  #frozenPrefix: PrefixId;
  /** The prefix under which a restart would find the rows. */
  durablePrefix: PrefixId;
  /** True once the database's prefix record is in a write batch, which may still be in flight (`prefixes.ts`). */
  hasPrefixRecord: boolean;
  size: DatabaseSize;
  /** Increases whenever a key is created or deleted, or may get another kind or expiry. */
  keyChanges = 0;

  /**
   * `storedPrefix` is the key prefix under which the engine already has the database. Without it, the database is empty
   * and gets a new prefix.
   */
  constructor(
    { group, replica, rows, newPrefix, onReplaced }: DatabaseDependencies,
    number: number,
    storedPrefix?: PrefixId,
  ) {
    const isNew = storedPrefix === undefined;
    const prefix = storedPrefix ?? newPrefix();
    this.number = number;
    this.group = group;
    this.replica = replica;
    this.#rows = rows;
    this.#newPrefix = newPrefix;
    this.#onReplaced = onReplaced;
    this.size = new DatabaseSize(isNew ? "counted" : "unknown");
    this.#keyIndex = rows.addKeyIndex(prefix, isNew);
    this.#pageIndex = rows.addKeyIndex(prefix, isNew, true);
    this.#prefix = prefix;
    this.#frozenPrefix = prefix;
    this.durablePrefix = prefix;
    // The prefix record of database 0 is written when the keyspace is created. For another database, the flush of its
    // first rows writes the record.
    this.hasPrefixRecord = number === 0 || !isNew;
  }

  get prefix(): PrefixId {
    return this.#prefix;
  }

  get keyIndex(): KeyIndex {
    return this.#keyIndex;
  }

  get pageIndex(): KeyIndex {
    return this.#pageIndex;
  }

  /** True if rows changed, or the database was cleared, since the last freeze. */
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

  /** See `Keyspace.cachedRow`. */
  peek(slot: Slot, key: Uint8Array): Row | null | undefined {
    this.#rows.currentKey.set(key);
    const address = this.#rows.find(this.#keyIndex, slot);
    if (address <= 0) return address === ABSENT ? null : undefined;
    return this.#rows.row(address);
  }

  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const address = this.#find(slot, key);
    if (address <= 0) return address === ABSENT ? null : undefined;
    this.#rows.hits += 1;
    return this.#rows.metadata(address);
  }

  /**
   * Looks the key up and counts the access. A positive result is the row's address in `MemoryRows`. ABSENT (0) means
   * that the key does not exist, and a negative result that the engine must be read.
   */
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
    // `RowKind` is the type of a value. A tombstone has the kind 0, for which this returns undefined.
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
    this.keyChanges += 1;
    this.#put(this.#keyIndex, slot, key, row);
  }

  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void {
    this.#put(this.#pageIndex, slot, name, page === null ? null : newRow(RowKind.page, 0, 0, page));
  }

  /** Like `putPage`, for a page of `length` bytes that the memtable already has at `address`. */
  linkPage(slot: Slot, name: Uint8Array, address: number, length: number): void {
    this.#rows.currentKey.set(name);
    this.#countWrite(this.#pageIndex, slot, name, this.#rows.linkPage(this.#pageIndex, slot, address), length);
  }

  #put(keyIndex: KeyIndex, slot: Slot, name: Uint8Array, row: Row | null): void {
    this.#rows.currentKey.set(name);
    if (keyIndex === this.#keyIndex && row !== null) this.#rows.accessTimes.record(this.#rows.currentKey.hashCode);
    this.#countWrite(keyIndex, slot, name, this.#rows.put(keyIndex, slot, row), row?.payload.length ?? NO_ROW);
  }

  #countWrite(keyIndex: KeyIndex, slot: Slot, name: Uint8Array, oldLength: number | undefined, length: number): void {
    this.#changed = true;
    const oldBytes = oldLength === undefined || oldLength < 0 ? 0 : logicalBytesOf(name.length, oldLength);
    this.size.add(slot, (length < 0 ? 0 : logicalBytesOf(name.length, length)) - oldBytes);
    if (oldLength === undefined) this.#onReplaced(this.size, keyIndex, slot, name);
  }

  /** See `Keyspace.editRowInPlace`. */
  editRowInPlace(
    slot: Slot,
    key: Uint8Array,
    length: number,
    version: number,
    address: number,
  ): Uint8Array | undefined {
    return this.#edit(this.#keyIndex, slot, key, length, version, address);
  }

  editPageInPlace(slot: Slot, name: Uint8Array, length: number, address: number): Uint8Array | undefined {
    return this.#edit(this.#pageIndex, slot, name, length, 0, address);
  }

  #edit(
    keyIndex: KeyIndex,
    slot: Slot,
    name: Uint8Array,
    length: number,
    version: number,
    address: number,
  ): Uint8Array | undefined {
    const rows = this.#rows;
    this.#changed = true;
    // If the caller knows the row's address, the key need not be looked up again.
    const isEditable = address > 0 && rows.canEditAt(address, length);
    if (!isEditable) rows.currentKey.set(name);
    const oldLength = rows.payloadLengthOf(keyIndex, isEditable ? address : rows.find(keyIndex, slot)) as number;
    const payload = isEditable
      ? rows.editAt(address, length, version)
      : rows.editInPlace(keyIndex, slot, length, version);
    if (payload !== undefined) this.size.add(slot, length - oldLength);
    return payload;
  }

  setFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void {
    const name = latin1(key);
    const change = this.#fieldExpiries.get(name);
    if (change === undefined) this.#fieldExpiries.set(name, { slot, flushedExpiryMs: beforeMs, expiresAtMs: afterMs });
    else change.expiresAtMs = afterMs;
  }

  repairFieldExpiry(listed: Expiry, actualMs: number): void {
    // The flush assumes that the index still has the row that an unflushed change replaces.
    const validMs = this.#fieldExpiries.get(listed.key)?.flushedExpiryMs ?? actualMs;
    if (validMs === listed.expiresAtMs) return;
    this.#staleFieldExpiries.push({ ...listed, validMs });
    this.#changed = true;
  }

  // --- rows of an incoming snapshot, which go straight to the engine

  /** Adds a key to the key index without caching its row. */
  addSnapshotKey(slot: Slot, bytes: Uint8Array, from: number, to: number, row: RowMetadata | undefined): void {
    this.#rows.currentKey.set(bytes, from, to);
    this.#rows.addCold(this.#keyIndex, slot, row);
  }

  /**
   * Marks the page index as incomplete in all slots, because a snapshot's page goes to the engine without being added
   * to that index. A page that the index lacks must then be looked up in the engine. The page index stays incomplete:
   * unlike the index of keys, it is never rebuilt from the engine.
   */
  addSnapshotPage(): void {
    this.#pageIndex.markIncomplete();
  }

  // --- flushing and clearing

  /** Returns this database's state for a new flush. The caller must call `MemoryRows.freeze` in the same event. */
  freeze(): FrozenPrefix {
    const fieldExpiries = this.#fieldExpiries;
    // An empty map is replaced too, because the flush reads it in a later iteration.
    this.#fieldExpiries = new Map();
    const staleFieldExpiries = this.#staleFieldExpiries.splice(0);
    const isNew = !this.hasPrefixRecord;
    const oldPrefix = this.#frozenPrefix === this.#prefix || isNew ? undefined : this.#frozenPrefix;
    this.#changed = false;
    this.#frozenPrefix = this.#prefix;
    this.hasPrefixRecord = true;
    return { database: this, prefix: this.#prefix, oldPrefix, isNew, fieldExpiries, staleFieldExpiries };
  }

  /** Removes all keys and pages. */
  clear(): void {
    // The engine holds nothing under a prefix that no flush has used, so such a prefix need not be replaced.
    if (this.#prefix === this.#frozenPrefix && this.hasPrefixRecord) this.#prefix = this.#newPrefix();
    this.release();
    this.keyChanges += 1;
    this.#changed = true;
    this.size = new DatabaseSize("counted");
    this.#keyIndex = this.#rows.addKeyIndex(this.#prefix, true);
    this.#pageIndex = this.#rows.addKeyIndex(this.#prefix, true, true);
  }

  /** Frees the memory of the database's rows and indexes. */
  release(): void {
    this.#rows.dropKeyIndex(this.#keyIndex);
    this.#rows.dropKeyIndex(this.#pageIndex);
    this.#fieldExpiries = new Map();
    this.#staleFieldExpiries = [];
  }
}
