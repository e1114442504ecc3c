import { DATABASES, databaseOf, type GroupId, hashSlotOf, mapKeyOf, type Slot } from "../../base/index.ts";
import { NEVER_MS, type ScannedKey } from "../../storage/store/index.ts";
import {
  ListedSlots,
  type LockReply,
  NO_SLOT_KEYS,
  type SlotListing,
  type SlotsToList,
  type StoredPage,
} from "../state-machine/index.ts";
import type { BatchRows } from "./batch-rows.ts";
import type { RunningRequest, Shards } from "./types.ts";

/**
 * Supports the commands that concern all keys, scripts or functions, such as DBSIZE, KEYS, FLUSHALL or SCRIPT LOAD. The
 * first such command makes the batch lock every shard as a whole. The replies to those locks contain the shards' key
 * counts and, on request, their keys.
 */
export class WholeKeyspace {
  /** The bytes that SCRIPT LOAD may still store in the fullest shard. */
  scriptBytesLeft: number = Number.POSITIVE_INFINITY;
  /** The version of the function libraries in each locked shard. */
  readonly libraryVersions: Map<GroupId, number> = new Map();
  /** Whether some locked shard stores the definition of an index. */
  hasIndexes = false;
  /** The slots that the next locks must list, because a page of SCAN needs them. */
  slotsToList: SlotsToList | undefined;
  readonly #listedSlots: ListedSlots = new ListedSlots();
  readonly #rows: BatchRows;
  readonly #shards: Shards;
  readonly #running: RunningRequest;
  #isLockNeeded = false;
  /** The number of stored keys in each database. It is undefined until the shards are locked. */
  #keyCounts: number[] | undefined;
  /** The stored keys of each database that has been listed. */
  readonly #keyLists: Map<number, readonly ScannedKey[] | null> = new Map();
  /** The databases whose keys a request needs, and that have not been listed yet. */
  readonly #wantedLists: Set<number> = new Set();

  constructor(rows: BatchRows, shards: Shards, running: RunningRequest) {
    this.#rows = rows;
    this.#shards = shards;
    this.#running = running;
  }

  get isLocked(): boolean {
    return this.#keyCounts !== undefined;
  }

  /**
   * If this is not undefined, the caller must send a `lock` to every shard, and ask for the keys of these databases.
   * The list is empty if only the locks are needed.
   */
  get databasesToList(): readonly number[] | undefined {
    const wantsKeys = this.#wantedLists.size > 0 || this.slotsToList !== undefined;
    return (this.#isLockNeeded && !this.isLocked) || wantsKeys ? [...this.#wantedLists] : undefined;
  }

  /** Processes the replies to the locks that `databasesToList` has asked for. They are in the order of `groups`. */
  acceptLockReplies(groups: readonly GroupId[], replies: readonly LockReply[]): void {
    for (const [at, { libraryVersion }] of replies.entries())
      this.libraryVersions.set(groups[at] as GroupId, libraryVersion);
    this.hasIndexes = replies.some(({ hasIndexes }) => hasIndexes);
    const total = (database: number): number => replies.reduce((sum, one) => sum + (one.keyCounts[database] ?? 0), 0);
    this.#keyCounts = Array.from({ length: DATABASES }, (_, database) => total(database));
    for (const { scriptBytesLeft } of replies) this.scriptBytesLeft = Math.min(this.scriptBytesLeft, scriptBytesLeft);
    for (const [at, database] of [...this.#wantedLists].entries()) {
      const parts = replies.map(({ lists }) => lists[at]);
      this.#keyLists.set(database, parts.includes(null) ? null : parts.flatMap((keys) => keys ?? []));
    }
    this.#wantedLists.clear();
    if (this.slotsToList !== undefined) this.#listedSlots.add(this.slotsToList, mergeListings(replies));
    this.slotsToList = undefined;
  }

  /** Returns a page without the batch's writes, undefined on a cache miss, or null if a slot is too large. */
  storedPage(from: Slot, count: number, workBytes: number): StoredPage | null | undefined {
    if (!this.requireLock()) return undefined;
    const page = this.#listedSlots.page(from, count, this.#storedCount(databaseOf(from)), workBytes);
    if (page === null || "keys" in page) return page;
    this.slotsToList ??= page;
    this.#running.hasMissed = true;
    return undefined;
  }

  #storedCount(database: number): number {
    return this.#rows.clearedDatabases.includes(database) ? 0 : (this.#keyCounts?.[database] as number);
  }

  /** Returns whether all shards are locked. If not, it asks for the locks, and the running request must run again. */
  requireLock(): boolean {
    if (this.isLocked) return true;
    const running = this.#running;
    running.hasMissed = true;
    running.downShard ??= this.#shards.all.find((group: GroupId) => this.#shards.isDown(group));
    this.#isLockNeeded ||= running.downShard === undefined;
    return false;
  }

  /** The count includes expired keys that have not been deleted yet. Returns undefined on a cache miss. */
  keyCount(database: number): number | undefined {
    if (!this.requireLock()) return undefined;
    return this.#storedCount(database) + (this.#rows.keyCountDeltas.get(database) ?? 0);
  }

  /**
   * Returns the database's keys, which may include expired ones. Returns undefined on a cache miss, and null if a shard
   * has too many long keys to list them.
   */
  keysOf(database: number): readonly ScannedKey[] | null | undefined {
    if (!this.requireLock()) return undefined;
    const isEmpty = this.#rows.clearedDatabases.includes(database) || this.#keyCounts?.[database] === 0;
    const stored = isEmpty ? [] : this.#keyLists.get(database);
    if (stored === null) return null;
    if (stored === undefined) {
      this.#wantedLists.add(database);
      this.#running.hasMissed = true;
      return undefined;
    }
    const written = [...this.#rows.written].filter(([{ slot }]) => databaseOf(slot) === database);
    const names = new Set(written.map(([{ name }]) => mapKeyOf(name)));
    const keys = stored.filter(({ key }) => !names.has(mapKeyOf(key)));
    for (const [{ slot, name }, row] of written) {
      const expiresAtMs = row?.expiresAtMs === NEVER_MS ? 0 : row?.expiresAtMs;
      if (expiresAtMs !== undefined) keys.push({ slot: hashSlotOf(slot), key: name, expiresAtMs });
    }
    return keys;
  }
}

/** Returns the slots that all shards have listed. Only a slot's owner reports keys for it. */
function mergeListings(replies: readonly LockReply[]): SlotListing {
  const listings = replies.map(({ listing }) => listing ?? []);
  return Array.from({ length: Math.min(...listings.map(({ length }) => length)) }, (_, at) => {
    const ofOwner = listings.find((listing) => listing[at]?.lengths.length !== 0);
    return ofOwner === undefined ? NO_SLOT_KEYS : (ofOwner[at] ?? null);
  });
}
