import {
  assert,
  databaseOf,
  LEVEL_1,
  LEVEL_2_COMMAND_VALUES_BYTES_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  type Level,
  rulesAt,
  type Slot,
} from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import { abortCommand } from "../../../storage/btree/index.ts";
import { NO_ROW, type Row, type RowMetadata, type RowToFetch, type ScannedKey } from "../../../storage/store/index.ts";
import type { WorkMeter } from "../../admission/index.ts";
import {
  ABORTED,
  conflictAt,
  err,
  type KeyPage,
  LISTED_KEY_WORK_BYTES,
  NEEDS_COORDINATOR,
  type Presence,
  type Reply,
  type RunResult,
  slotFor,
} from "../../commands/index.ts";
import type { AccessTable } from "../eviction/access-table.ts";
import type { KeyCounts } from "../keyspace/key-counts.ts";
import { LISTED_LONG_KEYS_BYTES_MAX, longKeyBytesOf, TOO_MANY_LONG_KEYS } from "../keyspace/listed-keys.ts";
import {
  type KeyList,
  type KeysToList,
  ListedSlots,
  NO_SLOT_KEYS,
  PAGE_KEYS_MIN,
  SLOT_TOO_LARGE,
  type SlotListing,
  type SlotsToList,
  type StoredPage,
} from "../keyspace/listed-slots.ts";
import { CommandBudget } from "../limits/command-budget.ts";
import type { CommandKeyspace, PageBudget, ShardPages } from "../pages/shard-pages.ts";
import type { LockCheck } from "../two-phase/locking-batch.ts";
import { withoutPlaceholderExpiry } from "./placeholder-expiry.ts";
import { isSelfContained } from "./self-contained.ts";

/**
 * A cache miss fetches a row before the command knows its size, and so before it can be charged. To bound that memory,
 * only this many missing rows are fetched whole. For further rows, the command first fetches the metadata, which
 * includes the length of the value.
 *
 * One row holds at most 8 MiB, because longer values are split into pages. Eight rows therefore fit into 64 MiB, which
 * is what a command may load at format level 2. Level 3 allows no less.
 */
const FULL_ROW_FETCHES_MAX: number = LEVEL_2_COMMAND_VALUES_BYTES_MAX / LEVEL_2_VALUE_BYTES_MAX;

const LOST_PAGE = err(
  "a key of this command has lost data, because release 0.2.0 let it share pages with another key; nothing was done. Delete the key or restore it from a backup. `sherd check --data` lists such keys.",
);

/** The shard's counts of keys, of keys with a TTL, and of hashes with field TTLs. */
export type Counts = Pick<KeyCounts, "change" | "changeExpiring" | "changeHashesWithTtls" | "keysIn">;

/**
 * The reading half of `RowContext`. It looks keys up in memory, hides expired keys, and charges each lookup to the
 * command's limits. `CommandContext` documents the methods that command handlers call.
 *
 * `get` and `metadata` return null for a key that does not exist, and `exists` returns false. All three return
 * undefined if the command cannot continue. The handler then aborts without having written anything. It may
 * look up more keys first, so that all missing rows are fetched together. An abort has one of these causes:
 * - A cache miss (`hasCacheMiss`). The caller fetches what is missing, and runs the command again.
 * - An error (`abortError`), which becomes the command's reply. For example, the command has exceeded a limit, or it
 *   needs the cross-shard coordinator.
 *
 * A lookup also prepares for a `put` or `delete` of its key, because those cannot abort. To replace a plain string,
 * they need only its metadata, so SET usually reads nothing from disk. To replace a value with pages or field TTLs,
 * they need its whole row, in order to clean those up.
 *
 * SET overwrites an uncached row without fetching it, unless the in-memory index says that the row has an expiry time.
 * A value that needs cleanup must be fetched. If it has no TTL, it is therefore stored with a *placeholder expiry time*
 * that no clock reaches (`placeholder-expiry.ts`). The lookups hide the placeholder from handlers.
 *
 * A `Slot` holds a database number as well as a hash slot. `commandSlot` is the slot with which the command was
 * dispatched. If the command has keys in several hash slots, `slotFor` computes the slot of each key.
 */
export abstract class RowLookups extends CommandBudget implements PageBudget {
  /** The format level whose rules the command follows. For a read, it may be above the shard's own (`shardLevel`). */
  level: Level = LEVEL_1;
  /** Seeds the command's random numbers, as in SPOP. A write uses its LSN, so that all replicas agree. */
  seed = 0;
  /** The command's access to the pages of large values. */
  readonly pages: ShardPages;
  /** The locks that a two-phase commit holds on this shard. The caller sets this field after `RowContext.begin`. */
  locks: LockCheck | undefined;

  /** Expiry times are compared with this time. It is the log time, or in a read the leader's clock if that is later. */
  nowMs = 0;
  /** The log time, which is the highest leader timestamp in any applied entry. */
  protected logTimeMs = 0;
  /** The command has seen an expired key or hash field. */
  hasSeenExpiry = false;
  /**
   * The read has seen a key that has expired by `nowMs` but not by log time. Its reply must wait until log time has
   * caught up, because a later leader with a slower clock could otherwise show the key again.
   */
  awaitsLogTime = false;
  /**
   * The command is a read on a standby, and so does not see what has expired even where expiry is suspended. The caller
   * sets this field after `RowContext.begin`, and never for a write.
   */
  isStandbyRead = false;
  /** These differ between replicas, so the caller sets this field after `RowContext.begin`, and never for a logged command. */
  idleTimes: { secondsOf(key: Uint8Array): number } | undefined = undefined;
  #touchesKeys = true;

  /** The rows that the command needs and that are not in memory. */
  missingRows: RowToFetch[] = [];
  /**
   * For each physical database, the list of all its keys, if that has been fetched for the command. KEYS needs such a
   * list when it runs in a transaction or script.
   */
  readonly #keyLists: Map<number, readonly ScannedKey[]> = new Map();
  #listedSlots: ListedSlots | undefined = undefined;
  /** The keys that the command needs, and that have not been listed for it yet. */
  keysToList: KeysToList | undefined;
  #hasWritten = false;

  /** The command's share of `keyspace_hits` and `keyspace_misses` in INFO. These are not cache statistics. */
  keyHits = 0;
  keyMisses = 0;
  /** Learns of the lookups that find their key. It is undefined while eviction is off. */
  accesses: AccessTable | undefined = undefined;

  protected readonly keyspace: CommandKeyspace;
  protected readonly counts: Counts;

  // A command that writes a row has nearly always just read it. The last `get` or `exists` is therefore remembered,
  // which saves `put` and `editRow` a second lookup.
  #lastKey: Uint8Array | undefined = undefined;
  #lastSlot: Slot = 0 as Slot;
  /** What `Keyspace.get` returned. It is undefined after `exists`, which reads no row. */
  #lastRow: Row | null | undefined = undefined;
  /** What `Keyspace.expiryOf` returned, if the last lookup was `exists`. */
  #lastExpiresAtMs: number | undefined = undefined;
  /** The address of `#lastRow` in the store's memory (`MemoryRows`). */
  protected lastRowAddress = 0;

  constructor(
    env: Env,
    keyspace: CommandKeyspace,
    counts: Counts,
    meter: WorkMeter,
    createPages: (budget: PageBudget) => ShardPages,
  ) {
    super((bytes) => env.latin1(bytes), meter);
    this.keyspace = keyspace;
    this.counts = counts;
    this.pages = createPages(this);
  }

  protected resetLookups(): void {
    this.locks = undefined;
    this.hasSeenExpiry = false;
    this.awaitsLogTime = false;
    this.isStandbyRead = false;
    this.idleTimes = undefined;
    this.#touchesKeys = true;
    if (this.missingRows.length > 0) this.missingRows = [];
    this.keysToList = undefined;
    this.#hasWritten = false;
    this.keyHits = 0;
    this.keyMisses = 0;
    this.#lastKey = undefined;
  }

  // --- Lookups of one key

  get(commandSlot: Slot, key: Uint8Array): Row | null | undefined {
    const slot = slotFor(commandSlot, key);
    if (!this.chargeRow() || this.#escalateIfUnavailable(slot, key)) return undefined;
    const { borrowed } = this.pages;
    const row = this.keyspace.get(slot, key, !borrowed.isBorrowing);
    if (row) borrowed.add();
    this.#lastKey = key;
    this.#lastSlot = slot;
    this.#lastRow = row;
    this.#lastExpiresAtMs = undefined;
    this.lastRowAddress = this.keyspace.lastAddress;
    if (row === undefined) return this.#getUncached(slot, key);
    if (row === null || !this.isUnexpired(row.expiresAtMs, slot)) {
      this.keyMisses += 1;
      return null;
    }
    this.#countHit(slot, key);
    if (!this.chargeValue(key, row.payload.length, databaseOf(slot))) return undefined;
    return withoutPlaceholderExpiry(row);
  }

  /**
   * Continues `get` when the value is not in memory. The row's metadata may still be in memory. If it shows that the
   * key has expired, or that the value is too large for the command, the value may not have to be fetched.
   */
  #getUncached(slot: Slot, key: Uint8Array): null | undefined {
    const metadata = this.keyspace.metadata(slot, key);
    if (metadata === undefined) {
      const row = { slot, key: this.latin1(key) };
      this.missingRows.push(this.missingRows.length < FULL_ROW_FETCHES_MAX ? row : { ...row, metadataOnly: true });
      return undefined;
    }
    if (metadata === null || !this.isUnexpired(metadata.expiresAtMs, slot)) {
      this.keyMisses += 1;
      // An expired key counts as missing, but the command may go on to replace its row.
      return metadata === null || this.isReadyToReplace(slot, key) ? null : undefined;
    }
    // A value that would exceed the command's limit is not fetched.
    if (this.chargeValue(key, metadata.payload.length, databaseOf(slot)))
      this.missingRows.push({ slot, key: this.latin1(key) });
    return undefined;
  }

  metadata(commandSlot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const slot = slotFor(commandSlot, key);
    if (!this.chargeRow() || this.#escalateIfUnavailable(slot, key)) return undefined;
    const row = this.keyspace.metadata(slot, key);
    if (row === undefined) {
      this.recordMissingMetadata(slot, key);
      return undefined;
    }
    if (row !== null && this.#missesRowToReplace(slot, key, row.expiresAtMs)) return undefined;
    if (row !== null && this.isUnexpired(row.expiresAtMs, slot)) {
      this.#countHit(slot, key);
      return withoutPlaceholderExpiry(row);
    }
    this.keyMisses += 1;
    return null;
  }

  exists(commandSlot: Slot, key: Uint8Array): boolean | undefined {
    const slot = slotFor(commandSlot, key);
    if (!this.chargeRow() || this.#escalateIfUnavailable(slot, key)) return undefined;
    const expiresAtMs = this.keyspace.expiryOf(slot, key);
    this.#lastKey = key;
    this.#lastSlot = slot;
    this.#lastRow = undefined;
    this.#lastExpiresAtMs = expiresAtMs;
    if (expiresAtMs === undefined) {
      this.recordMissingMetadata(slot, key);
      return undefined;
    }
    if (this.#missesRowToReplace(slot, key, expiresAtMs)) return undefined;
    const exists = expiresAtMs !== NO_ROW && this.isUnexpired(expiresAtMs, slot);
    if (exists) this.#countHit(slot, key);
    else this.keyMisses += 1;
    return exists;
  }

  #countHit(slot: Slot, key: Uint8Array): void {
    this.keyHits += 1;
    if (this.#touchesKeys) this.keyspace.touchLastKey();
    this.accesses?.record(slot, key, this.nowMs);
  }

  lengthOf(commandSlot: Slot, key: Uint8Array): number | undefined {
    const row = this.keyspace.metadata(slotFor(commandSlot, key), key);
    if (row === undefined) return undefined;
    return row !== null && this.isUnexpired(row.expiresAtMs, commandSlot) ? row.payload.length : 0;
  }

  presenceOf(commandSlot: Slot, key: Uint8Array): Presence | undefined {
    const expiresAtMs = this.keyspace.expiryOf(slotFor(commandSlot, key), key);
    if (expiresAtMs === undefined) return undefined;
    if (expiresAtMs === NO_ROW) return "absent";
    return this.hasExpired(expiresAtMs, commandSlot) ? "expired" : "present";
  }

  accessCountOf(key: Uint8Array): number {
    return this.keyspace.accessCountOf(key);
  }

  idleSecondsOf(key: Uint8Array): number | undefined {
    return this.endsBoundedRead() ? undefined : this.idleTimes?.secondsOf(key);
  }

  setTouchesKeys(touches: boolean): void {
    this.#touchesKeys = touches;
  }

  // --- Lookups of a whole database

  keysOf(slot: Slot): readonly ScannedKey[] | undefined {
    if (this.endsBoundedRead() || (this.locks?.blocksKeyspace() === true && this.escalateForLock())) return undefined;
    const database = databaseOf(slot);
    const keys = this.counts.keysIn(database) === 0 ? [] : this.#keyLists.get(database);
    if (keys === undefined) this.keysToList = database;
    else if (longKeyBytesOf(keys) > LISTED_LONG_KEYS_BYTES_MAX) return this.failOnLongKeys();
    // Leave out expired keys, and the keys of slots that this shard does not own.
    return keys?.filter(
      (key) => this.pages.ownership?.excludes(key.slot) !== true && this.isUnexpired(key.expiresAtMs, slot),
    );
  }

  keyPage(from: Slot, count: number): KeyPage | undefined {
    const page = this.storedPage(from, Math.max(count, this.limits.pageKeysMin ?? PAGE_KEYS_MIN));
    if (page === null) this.abortWith(SLOT_TOO_LARGE);
    if (!page) return undefined;
    this.chargeBuffered(page.bytes);
    return this.charge(page.keys.length * LISTED_KEY_WORK_BYTES + page.bytes) ? page : undefined;
  }

  /** Returns null if a slot is too large. */
  protected storedPage(from: Slot, count: number): StoredPage | null | undefined {
    const keyCount = this.endsBoundedRead() ? undefined : this.keyCount(from);
    if (keyCount === undefined) return undefined;
    const page = (this.#listedSlots ?? new ListedSlots()).page(from, count, keyCount, this.usedWorkBytes);
    if (page === null || "keys" in page) return page;
    this.keysToList ??= page;
    return undefined;
  }

  /** Lists slots for the coordinator. Returns undefined on a cache miss. */
  listSlots(wanted: SlotsToList): SlotListing | undefined {
    if (this.counts.keysIn(wanted.database) === 0) return new Array(wanted.end - wanted.from).fill(NO_SLOT_KEYS);
    const listing = this.#listedSlots?.listing(wanted) ?? wanted;
    if ("length" in listing) return listing;
    this.keysToList = listing;
    return undefined;
  }

  addKeyList(list: KeyList): void {
    if ("keys" in list) return void this.#keyLists.set(list.database, list.keys);
    const { slots, listing } = list;
    const owned = listing.map((keys, at) =>
      keys === NO_SLOT_KEYS || this.pages.ownership?.excludes((slots.from + at) as Slot) === true ? NO_SLOT_KEYS : keys,
    );
    this.#listedSlots ??= new ListedSlots();
    this.#listedSlots.add(slots, owned);
  }

  /** Call this when a logged command is done. */
  dropKeyLists(): void {
    if (this.#keyLists.size > 0) this.#keyLists.clear();
    this.#listedSlots = undefined;
  }

  keyCount(slot: Slot): number | undefined {
    if (this.locks?.blocksKeyspace() === true && this.escalateForLock()) return undefined;
    return this.counts.keysIn(databaseOf(slot));
  }

  // --- Expiry

  /** Whether nothing expires in the slot's database. */
  abstract isExpirySuspended(slot: Slot): boolean;

  expiryCutoffMs(slot: Slot): number {
    return this.isExpirySuspended(slot) && !this.isStandbyRead ? 0 : this.nowMs;
  }

  /**
   * Checks an expiry time on which the command's reply depends. 0 means no TTL. If `nowMs` has reached the expiry time,
   * this sets `hasSeenExpiry`. If log time has not reached it yet, this sets `awaitsLogTime` too.
   */
  isUnexpired(expiresAtMs: number, slot: Slot): boolean {
    if (expiresAtMs === 0 || expiresAtMs > this.nowMs) return true;
    // A key that a standby hides may return with a new TTL, so there is no reason to wait for log time.
    if (this.isExpirySuspended(slot)) return !this.isStandbyRead;
    this.hasSeenExpiry = true;
    if (expiresAtMs > this.logTimeMs) this.awaitsLogTime = true;
    return false;
  }

  /** Checks an expiry time for bookkeeping. Unlike `isUnexpired`, it records nothing. */
  protected hasExpired(expiresAtMs: number, slot: Slot): boolean {
    return expiresAtMs > 0 && expiresAtMs <= this.expiryCutoffMs(slot);
  }

  // --- What a later `put` or `delete` of the key needs

  /** Returns the stored metadata, even of an expired key, or undefined if `delete` needs something that is not in memory. */
  metadataToDelete(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const row = this.keyspace.metadata(slot, key);
    if (row === undefined) this.recordMissingMetadata(slot, key);
    return row && this.#missesRowToReplace(slot, key, row.expiresAtMs) ? undefined : row;
  }

  /** Returns true, and records a cache miss, if replacing the key needs its whole row and that is not in memory. */
  #missesRowToReplace(slot: Slot, key: Uint8Array, storedExpiryMs: number): boolean {
    // A key without an expiry time (0) has no pages or field TTLs, and neither has a missing key (NO_ROW, below 0).
    return storedExpiryMs > 0 && !this.isReadyToReplace(slot, key);
  }

  /**
   * Whether all that `put` or `delete` needs is in memory: the metadata if `isSelfContained` holds, or the whole row of
   * any other value. If not, this method records a cache miss.
   */
  protected isReadyToReplace(slot: Slot, key: Uint8Array): boolean {
    const kind = this.keyspace.kindOf(slot, key);
    if (kind === undefined || isSelfContained(this.keyspace, slot, key, kind)) return true;
    if (this.keyspace.get(slot, key, false) !== undefined) return true;
    this.missingRows.push({ slot, key: this.latin1(key) });
    return false;
  }

  /** Returns the key's stored expiry time, like `Keyspace.expiryOf`. Reuses the last lookup if it was for this key. */
  protected storedExpiryOf(slot: Slot, key: Uint8Array): number | undefined {
    if (key !== this.#lastKey || slot !== this.#lastSlot) return this.keyspace.expiryOf(slot, key);
    if (this.#lastRow === null) return NO_ROW;
    return this.#lastRow?.expiresAtMs ?? this.#lastExpiresAtMs ?? this.keyspace.expiryOf(slot, key);
  }

  /**
   * If the last lookup was a `get` of this key, returns the stored row that it found, or null if it found none.
   * Otherwise returns undefined. In both cases, the last lookup is then forgotten.
   */
  protected takeLastLookup(slot: Slot, key: Uint8Array): Row | null | undefined {
    const isSameKey = key === this.#lastKey && slot === this.#lastSlot;
    this.#lastKey = undefined;
    return isSameKey ? this.#lastRow : undefined;
  }

  /** Every method that changes a row must call this or `takeLastLookup`, because the remembered row may be outdated. */
  forgetLastLookup(): void {
    this.#lastKey = undefined;
  }

  // --- The causes of an abort

  /**
   * The command needs something that is not in memory. This takes precedence over `abortError`, for this reason: a
   * handler may go on after a miss, to find more missing rows. It could then hit an error that does not occur on a
   * replica that has all the rows in memory.
   */
  get hasCacheMiss(): boolean {
    return this.missCount > 0;
  }

  get missCount(): number {
    return this.missingRows.length + (this.keysToList === undefined ? 0 : 1);
  }

  /** Every method that changes a row or page calls this first. It aborts a command that has had a cache miss. */
  beforeWrite(): void {
    if (this.hasCacheMiss) abortCommand();
    this.#hasWritten = true;
  }

  /**
   * Returns ABORTED if the aborted command must run again after a fetch. An abort without a cache miss, for example at
   * a limit, would only repeat itself, so it becomes an error reply.
   */
  resultOfAbort(): RunResult {
    if (!this.hasCacheMiss) return this.abortError();
    // Another run would repeat the write, and only on this replica.
    assert(!this.#hasWritten, "a command looks up all its rows before its first write");
    return ABORTED;
  }

  speculativeWorkLeft(): number {
    return this.hasCacheMiss ? this.speculativeBudget(1) : Number.POSITIVE_INFINITY;
  }

  protected recordMissingMetadata(slot: Slot, key: Uint8Array): void {
    this.missingRows.push({ slot, key: this.latin1(key), metadataOnly: true });
  }

  recordMissingPage(page: RowToFetch): void {
    this.missingRows.push(page);
  }

  /** Call this if a head row or page refers to a page that does not exist. */
  failOnLostPage(): void {
    this.abortWith(LOST_PAGE);
  }

  protected failOnLongKeys(): undefined {
    this.abortWith(TOO_MANY_LONG_KEYS);
    return undefined;
  }

  /**
   * Aborts the command with NEEDS_COORDINATOR, which makes the client's node send it to the cross-shard coordinator.
   * Below level 3 there is no coordinator, so this method does nothing and returns false. It checks the shard's level,
   * not `level`, because a read follows the newest rules even on a shard that has not reached level 3.
   */
  escalate(reply: Reply = NEEDS_COORDINATOR): boolean {
    if (rulesAt(this.shardLevel).hasCoordinator) this.abortWith(reply);
    return rulesAt(this.shardLevel).hasCoordinator;
  }

  /** Works like `escalate`, for a command that has met a lock. */
  escalateForLock(): boolean {
    return this.escalate(conflictAt(this.shardLevel));
  }

  /** Escalates the command, and returns true, if the key is locked or its slot has moved to another shard. */
  #escalateIfUnavailable(slot: Slot, key: Uint8Array): boolean {
    if (this.pages.ownership?.excludes(slot) === true) return this.escalate();
    return this.locks?.blocksKey(slot, key) === true && this.escalateForLock();
  }
}
