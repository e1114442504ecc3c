import { DATABASES, databaseOf, type GroupId, hashSlotOf, mapKeyOf } from "../../base/index.ts";
import { NEVER_MS, type ScannedKey } from "../../storage/store/index.ts";
import type { LockReply } from "../state-machine/index.ts";
import type { BatchRows } from "./batch-rows.ts";
import type { RunningRequest, Shards } from "./types.ts";

/** Serves the requests that concern all keys, scripts or functions. The first of them makes the batch lock every shard. */
export class WholeKeyspace {
  /** The bytes that SCRIPT LOAD may still store in the fullest shard. */
  scriptBytesLeft: number = Number.POSITIVE_INFINITY;
  /** The version of the function libraries in each locked shard. */
  readonly libraryVersions: Map<GroupId, number> = new Map();
  readonly #rows: BatchRows;
  readonly #shards: Shards;
  readonly #running: RunningRequest;
  #isLockNeeded = false;
  #keyCounts: number[] | undefined;
  readonly #keyLists: Map<number, readonly ScannedKey[] | null> = new Map();
  readonly #wantedLists: Set<number> = new Set();

  constructor(rows: BatchRows, shards: Shards, running: RunningRequest) {
    this.#rows = rows;
    this.#shards = shards;
    this.#running = running;
  }

  get isLocked(): boolean {
    return this.#keyCounts !== undefined;
  }

  /** If every shard must be locked or asked for keys now, these are the databases to list. */
  get databasesToList(): readonly number[] | undefined {
    return (this.#isLockNeeded && !this.isLocked) || this.#wantedLists.size > 0 ? [...this.#wantedLists] : undefined;
  }

  /** Takes the replies of all shards to the lock that `wanted` has asked for, in the order of `groups`. */
  acceptLockReplies(groups: readonly GroupId[], replies: readonly LockReply[]): void {
    for (const [at, { libraryVersion }] of replies.entries())
      this.libraryVersions.set(groups[at] as GroupId, libraryVersion);
    const total = (database: number): number => replies.reduce((sum, one) => sum + (one.keyCounts[database] ?? 0), 0);
    this.#keyCounts = Array.from({ length: DATABASES }, (_, database) => total(database));
    for (const { scriptBytesLeft } of replies) this.scriptBytesLeft = Math.min(this.scriptBytesLeft, scriptBytesLeft);
    for (const [at, database] of [...this.#wantedLists].entries()) {
      const parts = replies.map(({ lists }) => lists[at]);
      this.#keyLists.set(database, parts.includes(null) ? null : parts.flatMap((keys) => keys ?? []));
    }
    this.#wantedLists.clear();
  }

  /** Returns false if the shards have yet to be locked. The running request then runs again. */
  requireLock(): boolean {
    if (this.isLocked) return true;
    const running = this.#running;
    running.hasMissed = true;
    running.downShard ??= this.#shards.all.find((group: GroupId) => this.#shards.isDown(group));
    this.#isLockNeeded ||= running.downShard === undefined;
    return false;
  }

  /** The count includes expired keys that have not been deleted yet. */
  keyCount(database: number): number | undefined {
    if (!this.requireLock()) return undefined;
    const stored = this.#rows.clearedDatabases.includes(database) ? 0 : (this.#keyCounts?.[database] as number);
    return stored + (this.#rows.keyCountDeltas.get(database) ?? 0);
  }

  /** The result may include expired keys. It is null if a shard has too many long keys to list them. */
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
    const names = new Set(written.map(([{ name }]) => mapKeyOf(name.slice(1))));
    const keys = stored.filter(({ key }) => !names.has(mapKeyOf(key)));
    for (const [{ slot, name }, row] of written) {
      const expiresAtMs = row?.expiresAtMs === NEVER_MS ? 0 : row?.expiresAtMs;
      if (expiresAtMs !== undefined) keys.push({ slot: hashSlotOf(slot), key: name.slice(1), expiresAtMs });
    }
    return keys;
  }
}
