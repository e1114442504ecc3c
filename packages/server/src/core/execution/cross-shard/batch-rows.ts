import { databaseOf, type Slot } from "../../base/index.ts";
import type { UnlinkedPage } from "../../storage/btree/index.ts";
import { NO_ROW, newRow, type Row, type RowKind, type RowMetadata } from "../../storage/store/index.ts";
import {
  type CommandKeyspace,
  hasPayload,
  NO_WRITER,
  pageNumberOf,
  valueIdOfPage,
  type WriterId,
} from "../state-machine/index.ts";
import { type CachedKey, type RowCache, valueIdOf } from "./row-cache.ts";
import type { RunningRequest, Shards } from "./types.ts";
import type { UndoLog } from "./undo-log.ts";

/** The pages of one value that a batch has written or unlinked. */
export interface WrittenValue {
  readonly slot: Slot;
  readonly valueId: number;
  readonly pages: Map<number, Uint8Array | null>;
  readonly unlinked: (readonly UnlinkedPage[])[];
}

/** Value ids are unique only within a shard, so the slot is part of a value's name. */
export const valueName = (slot: Slot, valueId: number): string => `${slot} ${valueId}`;

interface Dependencies {
  readonly cache: RowCache;
  readonly shards: Shards;
  readonly running: RunningRequest;
  readonly undo: UndoLog;
  /** Beyond this size of the cache, no further key is added to it. */
  readonly cacheBytesMax: number;
}

/**
 * The keyspace on which the coordinator runs commands: the batch's own writes on top of the cached rows of all shards.
 * It records which keys the batch has used, and what must be fetched. Cached bytes are never changed in place.
 */
export class BatchRows implements CommandKeyspace {
  readonly lastAddress = 0;
  /** The keys whose stored rows the batch depends on, in the order of their first use. */
  readonly used: CachedKey[] = [];
  readonly written: Map<CachedKey, Row | null> = new Map();
  /** See `ShardChanges.writers`. */
  readonly writers: Map<CachedKey, WriterId> = new Map();
  readonly values: Map<string, WrittenValue> = new Map();
  readonly flushed: number[] = [];
  /** By database, the keys that the batch has created minus those that it has deleted, since its last flush. */
  readonly addedKeys: Map<number, number> = new Map();
  /** The size of all writes so far, including those that have been overwritten. */
  writtenBytes = 0;
  readonly #deps: Dependencies;
  /** The key that has each stored value, by `valueName`. Pages are cached and fetched under their key's version. */
  readonly #owners: Map<string, CachedKey> = new Map();
  /** The reverse of `#owners`. A fetch may replace a key's row before its use is forgotten. */
  readonly #ownedValues: Map<CachedKey, string> = new Map();
  /** The used keys whose cached row names a value that another used key owns. They count as not in memory. */
  readonly #rivals: Set<CachedKey> = new Set();
  /** The pairs of rows that shards have been asked about for that reason. */
  readonly #checkedPairs: Set<string> = new Set();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Forgets the keys that the requests from `index` on have used. */
  forgetUsesFrom(index: number): void {
    for (let entry = this.used.at(-1); entry !== undefined && entry.firstUser >= index; entry = this.used.at(-1)) {
      this.used.pop();
      entry.firstUser = -1;
      entry.needsValue = false;
      entry.wantedPages = undefined;
      this.#rivals.delete(entry);
      const name = this.#ownedValues.get(entry);
      this.#ownedValues.delete(entry);
      if (name !== undefined) this.#owners.delete(name);
    }
  }

  ownerOf(slot: Slot, valueId: number): CachedKey | undefined {
    return this.#owners.get(valueName(slot, valueId));
  }

  #lookUp(slot: Slot, key: Uint8Array, needsValue: boolean): Row | RowMetadata | null | undefined {
    const { cache, shards, running, cacheBytesMax } = this.#deps;
    const entry = cache.bytes > cacheBytesMax ? cache.find(slot, key) : cache.entryOf(slot, key);
    if (entry === undefined) return this.#miss();
    const written = this.written.get(entry);
    if (written !== undefined) return written;
    if (this.flushed.includes(databaseOf(slot))) return null;
    if (entry.firstUser < 0) this.#use(entry);
    if (shards.isDown(entry.group)) running.downShard = entry.group;
    entry.needsValue ||= needsValue;
    const isUnknown = (entry.isGuess && !running.mayGuess) || (needsValue && !entry.hasValue);
    return isUnknown || this.#rivals.has(entry) ? this.#miss() : entry.row;
  }

  #use(entry: CachedKey): void {
    entry.firstUser = this.#deps.running.index;
    this.used.push(entry);
    const valueId = valueIdOf(entry.row);
    if (valueId !== 0) this.#claimValue(entry, valueName(entry.slot, valueId));
  }

  /**
   * After a RENAME on the shard, the cached rows of two keys can name one value. The row of one must not be used with
   * the pages of the other, so both are fetched again first. If they stay as they are, format level 2 has given them
   * one id.
   */
  #claimValue(entry: CachedKey, name: string): void {
    const owner = this.#owners.get(name);
    if (owner === undefined) {
      this.#owners.set(name, entry);
      this.#ownedValues.set(entry, name);
      return;
    }
    const pair = `${name} ${owner.version} ${entry.version}`;
    if (this.#checkedPairs.has(pair)) return;
    this.#checkedPairs.add(pair);
    this.#rivals.add(entry);
    owner.confirmedIn = -1;
    entry.confirmedIn = -1;
  }

  #miss(): undefined {
    this.#deps.running.hasMissed = true;
    return undefined;
  }

  get(slot: Slot, key: Uint8Array): Row | null | undefined {
    const row = this.#lookUp(slot, key, true);
    return !row || hasPayload(row) ? row : undefined;
  }

  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    return this.#lookUp(slot, key, false);
  }

  kindOf(slot: Slot, key: Uint8Array): RowKind | undefined {
    return this.metadata(slot, key)?.kind;
  }

  expiryOf(slot: Slot, key: Uint8Array): number | undefined {
    const row = this.metadata(slot, key);
    return row === null ? NO_ROW : row?.expiresAtMs;
  }

  put(slot: Slot, key: Uint8Array, { kind, expiresAtMs, payload }: Row): void {
    this.writtenBytes += payload.length;
    this.#write(slot, key, newRow(kind, expiresAtMs, this.#deps.running.version, payload.slice()));
  }

  delete(slot: Slot, key: Uint8Array): void {
    this.#write(slot, key, null);
  }

  #write(slot: Slot, key: Uint8Array, row: Row | null): void {
    const { cache, running, undo } = this.#deps;
    const entry = cache.entryOf(slot, key);
    // A prepare names the key twice: as read and as written.
    this.writtenBytes += 2 * key.length;
    running.written.add(entry.group);
    const database = databaseOf(slot);
    const before = this.written.get(entry);
    const existed = before === undefined ? entry.row !== null && !this.flushed.includes(database) : before !== null;
    if (existed !== (row !== null))
      undo.set(this.addedKeys, database, (this.addedKeys.get(database) ?? 0) + (existed ? -1 : 1));
    if (before === undefined ? running.writer !== NO_WRITER : this.writers.has(entry)) {
      const isOnlyWriter = before === undefined || this.writers.get(entry) === running.writer;
      undo.set(this.writers, entry, isOnlyWriter ? running.writer : undefined);
    }
    undo.set(this.written, entry, row);
  }

  page(slot: Slot, name: Uint8Array): Uint8Array | null | undefined {
    const [value, number] = [valueName(slot, valueIdOfPage(name)), pageNumberOf(name)];
    const written = this.values.get(value)?.pages.get(number);
    if (written !== undefined) return written;
    const owner = this.#owners.get(value);
    // The batch has created the value, so it has no other pages.
    if (owner === undefined) return null;
    const cached = owner.pages?.get(number);
    if (cached !== undefined) return cached;
    owner.wantedPages ??= new Set();
    owner.wantedPages.add(number);
    return this.#miss();
  }

  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void {
    this.writtenBytes += page?.length ?? 0;
    this.#deps.undo.set(this.#writtenValue(slot, valueIdOfPage(name)).pages, pageNumberOf(name), page?.slice() ?? null);
  }

  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    if (pages.length > 0) this.#deps.undo.push(this.#writtenValue(slot, valueId).unlinked, pages);
  }

  #writtenValue(slot: Slot, valueId: number): WrittenValue {
    const name = valueName(slot, valueId);
    let value = this.values.get(name);
    if (value === undefined) {
      value = { slot, valueId, pages: new Map(), unlinked: [] };
      this.#deps.undo.set(this.values, name, value);
    }
    return value;
  }

  /** All shards must be locked. */
  flush(database: number): void {
    const { undo } = this.#deps;
    for (const entry of this.written.keys()) {
      if (databaseOf(entry.slot) !== database) continue;
      undo.set(this.written, entry, undefined);
      undo.set(this.writers, entry, undefined);
    }
    for (const [name, { slot }] of this.values) {
      if (databaseOf(slot) === database) undo.set(this.values, name, undefined);
    }
    undo.set(this.addedKeys, database, undefined);
    if (!this.flushed.includes(database)) undo.push(this.flushed, database);
  }

  // The shards maintain their indexes and statistics when they apply the changes.

  editInPlace(): undefined {
    return undefined;
  }

  setFieldExpiry(): void {}

  accessCountOf(): number {
    return 0;
  }

  system(): undefined {
    return undefined;
  }
}
