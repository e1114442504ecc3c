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
import { type CachedKey, type RemoteRowCache, valueIdOf } from "./remote-row-cache.ts";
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
  readonly cache: RemoteRowCache;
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
  readonly clearedDatabases: number[] = [];
  /** By database, the keys that the batch has created minus those that it has deleted, since its last flush. */
  readonly keyCountDeltas: Map<number, number> = new Map();
  /** The size of all writes so far, including those that have been overwritten. */
  writtenBytes = 0;
  readonly #deps: Dependencies;
  /** The key that has each stored value, by `valueName`. Pages are cached and fetched under their key's version. */
  readonly #owners: Map<string, CachedKey> = new Map();
  /** The reverse of `#owners`. A fetch may replace a key's row before its use is forgotten. */
  readonly #ownedValues: Map<CachedKey, string> = new Map();
  /** The used keys whose cached row names a value that another used key owns. They count as not in memory. */
  readonly #disputedKeys: Set<CachedKey> = new Set();
  /** The pairs of rows that shards have been asked about for that reason. */
  readonly #checkedPairs: Set<string> = new Set();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Forgets the keys that the requests from `index` on have used. */
  forgetUsesFrom(index: number): void {
    for (
      let cachedKey = this.used.at(-1);
      cachedKey !== undefined && cachedKey.firstUsedBy >= index;
      cachedKey = this.used.at(-1)
    ) {
      this.used.pop();
      cachedKey.firstUsedBy = -1;
      cachedKey.needsValue = false;
      cachedKey.wantedPages = undefined;
      this.#disputedKeys.delete(cachedKey);
      const name = this.#ownedValues.get(cachedKey);
      this.#ownedValues.delete(cachedKey);
      if (name !== undefined) this.#owners.delete(name);
    }
  }

  ownerOf(slot: Slot, valueId: number): CachedKey | undefined {
    return this.#owners.get(valueName(slot, valueId));
  }

  #lookUp(slot: Slot, key: Uint8Array, needsValue: boolean): Row | RowMetadata | null | undefined {
    const { cache, shards, running, cacheBytesMax } = this.#deps;
    const cachedKey = cache.bytes > cacheBytesMax ? cache.find(slot, key) : cache.findOrAdd(slot, key);
    if (cachedKey === undefined) return this.#miss();
    const written = this.written.get(cachedKey);
    if (written !== undefined) return written;
    if (this.clearedDatabases.includes(databaseOf(slot))) return null;
    if (cachedKey.firstUsedBy < 0) this.#use(cachedKey);
    if (shards.isDown(cachedKey.group)) running.downShard = cachedKey.group;
    cachedKey.needsValue ||= needsValue;
    const isUnknown = (cachedKey.isGuess && !running.mayGuess) || (needsValue && !cachedKey.hasValue);
    return isUnknown || this.#disputedKeys.has(cachedKey) ? this.#miss() : cachedKey.row;
  }

  #use(cachedKey: CachedKey): void {
    cachedKey.firstUsedBy = this.#deps.running.index;
    this.used.push(cachedKey);
    const valueId = valueIdOf(cachedKey.row);
    if (valueId !== 0) this.#claimValue(cachedKey, valueName(cachedKey.slot, valueId));
  }

  /**
   * After a RENAME on the shard, the cached rows of two keys can name one value. The row of one must not be used with
   * the pages of the other, so both are fetched again first. If they stay as they are, format level 2 has given them
   * one id.
   */
  #claimValue(cachedKey: CachedKey, name: string): void {
    const owner = this.#owners.get(name);
    if (owner === undefined) {
      this.#owners.set(name, cachedKey);
      this.#ownedValues.set(cachedKey, name);
      return;
    }
    const pair = `${name} ${owner.version} ${cachedKey.version}`;
    if (this.#checkedPairs.has(pair)) return;
    this.#checkedPairs.add(pair);
    this.#disputedKeys.add(cachedKey);
    owner.confirmedInAttempt = -1;
    cachedKey.confirmedInAttempt = -1;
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
    const cachedKey = cache.findOrAdd(slot, key);
    // A prepare names the key twice: as read and as written.
    this.writtenBytes += 2 * key.length;
    running.writtenShards.add(cachedKey.group);
    const database = databaseOf(slot);
    const before = this.written.get(cachedKey);
    const existed =
      before === undefined ? cachedKey.row !== null && !this.clearedDatabases.includes(database) : before !== null;
    if (existed !== (row !== null))
      undo.set(this.keyCountDeltas, database, (this.keyCountDeltas.get(database) ?? 0) + (existed ? -1 : 1));
    if (before === undefined ? running.writer !== NO_WRITER : this.writers.has(cachedKey)) {
      const isOnlyWriter = before === undefined || this.writers.get(cachedKey) === running.writer;
      undo.set(this.writers, cachedKey, isOnlyWriter ? running.writer : undefined);
    }
    undo.set(this.written, cachedKey, row);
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
  clearDatabase(database: number): void {
    const { undo } = this.#deps;
    for (const cachedKey of this.written.keys()) {
      if (databaseOf(cachedKey.slot) !== database) continue;
      undo.set(this.written, cachedKey, undefined);
      undo.set(this.writers, cachedKey, undefined);
    }
    for (const [name, { slot }] of this.values) {
      if (databaseOf(slot) === database) undo.set(this.values, name, undefined);
    }
    undo.set(this.keyCountDeltas, database, undefined);
    if (!this.clearedDatabases.includes(database)) undo.push(this.clearedDatabases, database);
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
