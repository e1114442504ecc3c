import { assert, coverageProbe, databaseOf, type Level, rulesAt, type Slot } from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import { idOf, nextExpiryOf, topPagesOf } from "../../../storage/btree/index.ts";
import { NO_ROW, newRow, type Row, RowKind } from "../../../storage/store/index.ts";
import { ROW_WORK_BYTES, WorkMeter } from "../../admission/index.ts";
import {
  type CommandContext,
  type DatabaseChanges,
  diskFullError,
  type KeyEvents,
  type PopObserver,
  type RowChange,
  type RowEdit,
  type Scripts,
  slotFor,
} from "../../commands/index.ts";
import type { Databases } from "../keyspace/databases.ts";
import type { ShardKeyHistory } from "../keyspace/key-history.ts";
import type { CommandLimits } from "../limits/command-limits.ts";
import { versionOffsetOfEpoch } from "../moves/format.ts";
import { NO_WRITER } from "../notifications/change-observer.ts";
import { KeyNotifier } from "../notifications/key-notifier.ts";
import type { ReadyKeyTracker } from "../notifications/ready-keys.ts";
import { type CommandKeyspace, type PageBudget, ShardPages } from "../pages/shard-pages.ts";
import { isStillReferenced, RetainedValues } from "../pages/value-references.ts";
import type { SlicedContext, SlicedTransaction } from "../running/sliced-transaction.ts";
import { isTtl, withPlaceholderExpiry } from "./placeholder-expiry.ts";
import { type Counts, RowLookups } from "./row-lookups.ts";
import { assertNotSelfContained, isSelfContained } from "./self-contained.ts";

/**
 * The `CommandContext` of a shard, through which command handlers read and write rows. A shard has one instance, and
 * `begin` resets it for each command. It has three layers:
 * - `CommandBudget` counts the command's work against its limits.
 * - `RowLookups` reads rows, and records cache misses.
 * - This class writes rows. It also maintains the key counts, frees the pages of replaced values, and reports each
 *   write to observers, such as keyspace notifications.
 *
 * The layers are base classes and not separate objects, so that a command pays for no forwarding calls.
 *
 * `put`, `editRow` and `delete` cannot be undone and never wait for the disk. The handler must therefore look up all
 * its keys before it changes the first one. If one of those lookups has missed, the first write aborts the command.
 */
export class RowContext extends RowLookups implements CommandContext, SlicedContext {
  /** The version that is stored in the rows that the command writes. WATCH compares versions to detect a write. */
  version = 0;
  /** The number of expired keys that have been deleted or replaced since `setClock`. */
  expiredRemoved = 0;
  readonly scripts: Scripts;
  /** Clears or swaps whole databases. Undefined on a shard: only the coordinator's subclass of this class sets it. */
  readonly databases: DatabaseChanges | undefined;
  /** Set while the command runs in time slices. */
  slices: SlicedTransaction | undefined;

  // The observers of writes. None of them affects the replicated state.
  /** Records the command's keyspace notifications, if this replica sends them. */
  events: KeyEvents | undefined;
  /** Sends those notifications, and the invalidations of client-side caching. */
  notifier: KeyNotifier = new KeyNotifier();
  /** Learns of writes to keys on which clients are blocked, as in BLPOP. Undefined while no client is blocked. */
  readyKeys: ReadyKeyTracker | undefined;
  pops: PopObserver | undefined = undefined;
  /** Remembers when keys were created or deleted. WATCH needs this for a missing key, which has no row version. */
  history: ShardKeyHistory | undefined;

  readonly #databases: Databases;
  /** Set while `change` runs. It names the values that the new rows refer to, whose pages must not be freed. */
  #retainedValues: RetainedValues | undefined;
  #isApplyingRemoteChanges = false;
  /** See `DecodedCommand.isDiskFull`. The caller sets this field after `begin`. */
  isDiskFull = false;
  /** The caller sets this field after `begin` too. */
  isOverCeiling = false;

  constructor(
    env: Env,
    keyspace: CommandKeyspace,
    counts: Counts,
    databases: Databases,
    scripts: Scripts,
    meter: WorkMeter = new WorkMeter(),
    createPages: (budget: PageBudget) => ShardPages = (budget) => new ShardPages(keyspace, budget),
  ) {
    super(env, keyspace, counts, meter, createPages);
    this.#databases = databases;
    this.scripts = scripts;
  }

  setClock(logTimeMs: number, nowMs: number): void {
    this.logTimeMs = logTimeMs;
    this.nowMs = nowMs;
    this.expiredRemoved = 0;
  }

  /**
   * Resets the context before each run of a command, including a run after a cache miss.
   *
   * `shardLevel` is the shard's format level, which selects the limits. `this.level` is the level whose rules the
   * command follows. The two differ only for a read. A read is not logged, so it can follow the newest rules even on a
   * shard with an older level.
   */
  begin(limits: CommandLimits, shardLevel: Level = this.level): void {
    this.resetBudget(limits, shardLevel);
    this.resetLookups();
    this.isDiskFull = false;
    this.isOverCeiling = false;
    this.slices = undefined;
    this.events = undefined;
    this.pages.begin();
  }

  requireDiskSpace(): boolean {
    // Every replica must give the same reply, so the error does not name the node.
    if (this.isDiskFull) this.abortWith(diskFullError("the shard's leader"));
    return !this.isDiskFull;
  }

  /** Returns the same hash slot in another database. `database` is the client's number for it. */
  slotIn(database: number, slot: Slot): Slot {
    return this.#databases.slotIn(database, slot);
  }

  isExpirySuspended(slot: Slot): boolean {
    return this.#databases.isExpirySuspended(databaseOf(slot));
  }

  /** The version of the last SWAPDB of the slot's database. WATCH treats that SWAPDB as a write of every key. */
  lastSwapOf(slot: Slot): number {
    return this.#databases.lastSwapOf(databaseOf(slot));
  }

  /**
   * WATCH adds this offset to row versions. Versions belong to one shard, so after its slot has moved, a key could
   * get the same version again in the new shard. The offset therefore depends on the slot's epoch, a counter that
   * starts at 1 and increases with each move.
   */
  versionOffsetOf(slot: Slot): number {
    return versionOffsetOfEpoch(this.pages.ownership?.epochOf(slot) ?? 1);
  }

  // --- Writes of one key

  put(commandSlot: Slot, key: Uint8Array, row: Row): void {
    this.beforeWrite();
    const slot = slotFor(commandSlot, key);
    this.#announceChange(slot, key, true);
    // Charge the written bytes, without checking the limit, because `put` cannot abort.
    this.workLeft -= row.payload.length;
    this.meter.add(ROW_WORK_BYTES);

    const oldExpiresAtMs = this.storedExpiryOf(slot, key);
    // `oldRow` is undefined unless the command has just read the row with `get`. A plain SET calls only `exists`.
    const oldRow = this.takeLastLookup(slot, key);
    assert(oldExpiresAtMs !== undefined, "the expiry of a row that a command replaces is known");
    if (oldExpiresAtMs === NO_ROW) this.counts.change(slot, 1);
    else if (this.hasExpired(oldExpiresAtMs, slot)) this.expiredRemoved += 1;
    this.#countExpiring(slot, oldExpiresAtMs, row.expiresAtMs);

    // A value with pages or field TTLs is always stored with an expiry time, which is NEVER_MS if its key has no TTL
    // (see `placeholder-expiry.ts`). So an old row without an expiry time needs no cleanup.
    const oldFieldExpiryMs = oldExpiresAtMs > 0 ? this.#releaseOldValue(slot, key, oldRow, row) : 0;
    if (row.kind === RowKind.string) {
      this.#updateFieldExpiry(slot, key, oldFieldExpiryMs, 0);
      this.keyspace.put(slot, key, row);
    } else this.#putHeadRow(slot, key, row, oldFieldExpiryMs);
    this.history?.stored(slot, key);
    this.readyKeys?.written(slot, key);
  }

  /** Stores the row of a collection, or of a string that has pages. */
  #putHeadRow(slot: Slot, key: Uint8Array, row: Row, oldFieldExpiryMs: number): void {
    // The pages of a value are stored under its value id. The id is 0 if the value has never had pages.
    const valueId = idOf(row.payload);
    // Make sure that no later value gets the same id. Format level 2 has a bug here, and omits this step. The bug is
    // kept, because old entries must have the same effect when they are replayed.
    if (valueId !== 0 && rulesAt(this.level).hasUnsharedValueIds) this.pages.markIdUsed(valueId);
    const fieldExpiryMs = nextExpiryOf(row.payload);
    this.#updateFieldExpiry(slot, key, oldFieldExpiryMs, fieldExpiryMs);
    const needsCleanup = valueId !== 0 || fieldExpiryMs !== 0;
    if (needsCleanup) assertNotSelfContained(row);
    this.keyspace.put(slot, key, needsCleanup ? withPlaceholderExpiry(row) : row);
  }

  /**
   * Edits a head row in place, which is how HSET usually writes. The edit must not change the key's TTL, the value id
   * or the earliest field expiry, so none of the bookkeeping of `put` is needed.
   */
  editRow(commandSlot: Slot, key: Uint8Array, edit: RowEdit): void {
    this.beforeWrite();
    const slot = slotFor(commandSlot, key);
    this.#announceChange(slot, key, true);
    this.workLeft -= edit.chargedBytes;
    // If the command has just read the row, its address saves the store a second lookup. 0 means that it is unknown.
    const address = this.takeLastLookup(slot, key) === undefined ? 0 : this.lastRowAddress;
    this.readyKeys?.written(slot, key);
    this.pages.borrowed.beforeEdit();
    const buffer = this.keyspace.editRowInPlace(slot, key, edit.lengthAfter, this.version, address);
    if (buffer === undefined) this.#editCopy(slot, key, edit);
    else edit.applyInPlace(buffer);
  }

  /** Edits a copy of the row. The store refuses to edit a large payload in place, since rows may share its buffer. */
  #editCopy(slot: Slot, key: Uint8Array, edit: RowEdit): void {
    const row = this.keyspace.get(slot, key, false);
    assert(row !== undefined && row !== null, "a row is read before it is edited");
    const buffer = new Uint8Array(Math.max(edit.lengthBefore, edit.lengthAfter));
    buffer.set(row.payload);
    edit.applyInPlace(buffer);
    const payload = buffer.subarray(0, edit.lengthAfter);
    this.keyspace.put(slot, key, newRow(row.kind, row.expiresAtMs, this.version, payload));
  }

  /** Returns whether the key existed. An expired key does not count, although its row is deleted too. */
  delete(commandSlot: Slot, key: Uint8Array): boolean {
    this.beforeWrite();
    const slot = slotFor(commandSlot, key);
    const oldExpiresAtMs = this.keyspace.expiryOf(slot, key);
    assert(oldExpiresAtMs !== undefined, "the expiry of a row that a command deletes is known");
    if (oldExpiresAtMs === NO_ROW) return false;
    this.#announceChange(slot, key, false);
    this.meter.add(ROW_WORK_BYTES);
    this.forgetLastLookup();
    const oldFieldExpiryMs = oldExpiresAtMs > 0 ? this.#releaseOldValue(slot, key) : 0;
    this.#updateFieldExpiry(slot, key, oldFieldExpiryMs, 0);
    this.counts.change(slot, -1);
    this.#countExpiring(slot, oldExpiresAtMs, 0);
    const hasExpired = this.hasExpired(oldExpiresAtMs, slot);
    if (hasExpired) this.expiredRemoved += 1;
    this.history?.deleting(slot, key, hasExpired);
    this.keyspace.delete(slot, key);
    this.readyKeys?.written(slot, key);
    return !hasExpired;
  }

  /** Deletes the key if it has expired. This is for active expiry. Returns false, without effect, on a cache miss. */
  deleteIfExpired(slot: Slot, key: Uint8Array): boolean {
    const row = this.keyspace.metadata(slot, key);
    if (row === undefined) {
      this.recordMissingMetadata(slot, key);
      return false;
    }
    if (row === null || !this.hasExpired(row.expiresAtMs, slot)) return true;
    if (!this.isReadyToReplace(slot, key)) return false;
    this.delete(slot, key);
    return true;
  }

  // --- Writes of several keys

  /** Applies puts and deletes together, so that a value that moves to another key (RENAME) keeps its pages. */
  change(changes: readonly RowChange[]): void {
    this.beforeWrite();
    this.#retainedValues = new RetainedValues(changes);
    for (const { slot, key, row, hasExisted } of changes) {
      if (row !== null) this.put(slot, key, row);
      else if (!this.delete(slot, key) && hasExisted === true) this.reportTemporaryKey(slotFor(slot, key), key);
    }
    this.#retainedValues = undefined;
  }

  setLookupCounts(hits: number, misses: number): void {
    this.keyHits = hits;
    this.keyMisses = misses;
  }

  /** Tells WATCH and client-side caching of a key that was created and deleted without ever being stored. */
  protected reportTemporaryKey(slot: Slot, key: Uint8Array): void {
    this.history?.stored(slot, key);
    this.keyspace.observer?.temporary?.(slot, key);
    this.notifier.observer?.changed(this.#databases.logicalNumberOf(slot), key, this.notifier.writer);
  }

  /**
   * Applies changes that come from outside the shard: from a cross-shard commit, or from a shard whose slots are moving
   * here. It differs from `change` in two ways:
   * - It frees no pages of replaced values. The changes come with a list of the pages to free, which the caller has
   *   already queued for garbage collection.
   * - It sends no invalidations for client-side caching. A cross-shard commit has sent them in its prepare phase, and
   *   a key does not change when its slot moves.
   */
  applyRemoteChanges(changes: readonly RowChange[]): void {
    this.#isApplyingRemoteChanges = true;
    this.change(changes);
    this.#isApplyingRemoteChanges = false;
  }

  /**
   * Returns true if everything that is needed to write these keys is in memory. If not, it records the cache misses.
   * For example, a transaction that has run in several time slices calls this, because rows may have been evicted
   * between the slices.
   *
   * The check is not charged. All replicas must charge the same amount, and another replica may run the transaction in
   * one time slice, without this check.
   */
  areCached(changes: Iterable<RowChange>): boolean {
    let areCached = true;
    for (const { slot: commandSlot, key } of changes) {
      const slot = slotFor(commandSlot, key);
      const expiresAtMs = this.keyspace.expiryOf(slot, key);
      if (expiresAtMs === undefined) this.recordMissingMetadata(slot, key);
      if (expiresAtMs === undefined || (expiresAtMs > 0 && !this.isReadyToReplace(slot, key))) areCached = false;
    }
    if (!areCached) coverageProbe("state machine: rows of a transaction were evicted");
    return areCached;
  }

  // --- Bookkeeping

  /** Tells keyspace notifications and client-side caching that the key is about to change. */
  #announceChange(slot: Slot, key: Uint8Array, willExist: boolean): void {
    this.events?.changing(slot, key, willExist);
    if (this.#isApplyingRemoteChanges) return;
    // With CLIENT TRACKING NOLOOP, a client gets no invalidation for its own write. But the write may replace an
    // expired value, and the client must hear of that expiry. So a command that has seen an expiry names no writer.
    this.notifier.observer?.changed(
      this.#databases.logicalNumberOf(slot),
      key,
      this.hasSeenExpiry ? NO_WRITER : this.notifier.writer,
    );
  }

  /**
   * Queues the pages of the key's old value for garbage collection, unless the key's new row or another key still uses
   * them. `oldRow` is undefined if the caller does not have the row at hand.
   *
   * Returns the earliest expiry time of the old value's hash fields, or 0 if there is none.
   */
  #releaseOldValue(slot: Slot, key: Uint8Array, oldRow?: Row | null, nextRow?: Row): number {
    if (isSelfContained(this.keyspace, slot, key, oldRow?.kind ?? this.keyspace.kindOf(slot, key))) return 0;
    const payload = (oldRow ?? this.keyspace.get(slot, key, false))?.payload;
    assert(payload !== undefined, "a collection's head row is in memory when it is replaced or deleted");
    const valueId = idOf(payload);
    const mayFreePages = valueId !== 0 && !this.#isApplyingRemoteChanges;
    // `unlink` queues only the pages that the head row points to. Garbage collection finds the others through them.
    if (mayFreePages && !isStillReferenced(this, slot, key, payload, nextRow, this.#retainedValues))
      this.pages.unlink(slot, valueId, topPagesOf(payload));
    return nextExpiryOf(payload);
  }

  /**
   * Updates the store's field expiry index, through which a background job finds expired fields. It lists each hash
   * under the earliest expiry time of its fields. A time of 0 means that no field has a TTL.
   */
  #updateFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void {
    if (beforeMs === afterMs) return;
    this.keyspace.setFieldExpiry(slot, key, beforeMs, afterMs);
    if (beforeMs === 0) this.counts.changeHashesWithTtls(slot, 1);
    else if (afterMs === 0) this.counts.changeHashesWithTtls(slot, -1);
  }

  /** Maintains the number of keys that have a TTL. */
  #countExpiring(slot: Slot, beforeMs: number, afterMs: number): void {
    const hadTtl = isTtl(beforeMs);
    if (hadTtl !== (afterMs !== 0)) this.counts.changeExpiring(slot, hadTtl ? -1 : 1);
  }
}
