import {
  assert,
  COMMAND_VALUES_BYTES_MAX,
  coverageProbe,
  databaseOf,
  LEVEL_1,
  LEVEL_3,
  type Level,
  type Slot,
  VALUE_BYTES_MAX,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { idOf, nextExpiryOf, topPagesOf } from "../../storage/btree/index.ts";
import {
  NEVER_MS,
  NO_ROW,
  newRow,
  type Row,
  RowKind,
  type RowMetadata,
  type RowToFetch,
  type ScannedKey,
} from "../../storage/store/index.ts";
import { ROW_WORK_BYTES, WorkMeter } from "../admission/index.ts";
import {
  ABORTED,
  type CommandContext,
  type DatabaseChanges,
  err,
  type KeyEvents,
  NEEDS_COORDINATOR,
  type Presence,
  type Reply,
  type RowChange,
  type RowEdit,
  type Scripts,
  slotFor,
} from "../commands/index.ts";
import { NO_WRITER } from "./change-observer.ts";
import { CommandBudget } from "./command-budget.ts";
import type { CommandLimits } from "./command-limits.ts";
import type { Databases } from "./databases.ts";
import type { KeyCounts } from "./key-counts.ts";
import type { ShardKeyHistory } from "./key-history.ts";
import { KeyNotifier } from "./key-notifier.ts";
import { LISTED_LONG_KEYS_BYTES_MAX, longKeyBytesOf, TOO_MANY_LONG_KEYS } from "./listed-keys.ts";
import { versionOffsetOfEpoch } from "./moves/format.ts";
import type { ReadyKeyTracker } from "./ready-keys.ts";
import { type CommandKeyspace, type PageBudget, ShardPages } from "./shard-pages.ts";
import type { SlicedContext, SlicedTransaction } from "./sliced-transaction.ts";
import { type LockCheck } from "./two-phase/locking-batch.ts";
import { isStillReferenced, valuesIn } from "./value-references.ts";

/**
 * A command fetches the values of at most this many rows of unknown size, because more could exceed its limit on value
 * bytes. For further rows, the command first fetches only `RowMetadata`, which includes the value's length.
 */
const FULL_ROW_FETCHES_MAX: number = COMMAND_VALUES_BYTES_MAX / VALUE_BYTES_MAX;

const LOST_PAGE = err(
  "a key of this command has lost data, because release 0.2.0 let it share pages with another key; nothing was done. Delete the key or restore it from a backup. `sherd check --data` lists such keys.",
);

type Counts = Pick<KeyCounts, "change" | "changeExpiring" | "changeHashesWithTtls" | "keysIn">;

/**
 * A command's view of the rows (the storage engine's records) in one replica's `Keyspace`. It hides expired keys,
 * maintains the key counts, records cache misses, and *charges* work, that is, counts it against the command's limits.
 * Once a limit is exceeded, every lookup acts as a cache miss, so the command ends without effect.
 *
 * Keys expire by *log time*, the highest leader timestamp applied so far. A read also uses the leader's clock. A large
 * value is stored in pages. The row under its key, the *head row*, holds the value id that identifies those pages.
 */
export class RowContext extends CommandBudget implements CommandContext, PageBudget, SlicedContext {
  nowMs = 0;
  version = 0;
  level: Level = LEVEL_1;
  /** The read saw a key that has expired by the leader's clock only. Its reply must wait for log time to catch up. */
  awaitsLogTime = false;
  /** The command's look-ups that found a key, and those that did not. */
  keyHits = 0;
  keyMisses = 0;
  /** The expired rows that have been deleted or replaced since `setClock`. */
  expiredRemoved = 0;
  /** The rows that the command needs and that are not in memory. */
  missingRows: RowToFetch[] = [];
  /** Maps a database's number in the store to all keys of that database, for commands such as KEYS. */
  readonly keyLists: Map<number, readonly ScannedKey[]> = new Map();
  /** Set to a database's number in the store if the command needs all of its keys and `keyLists` lacks them. */
  missingKeyList: number | undefined;
  readonly scripts: Scripts;
  readonly pages: ShardPages;
  /** The seed of the command's random numbers: a write's position in the log, or a number from a read's request. */
  seed = 0;
  readonly #keyspace: CommandKeyspace;
  readonly #counts: Counts;
  readonly #databases: Databases;
  readonly databases: DatabaseChanges | undefined;
  /** The locks that the coordinator holds here for cross-shard requests. The caller sets them after `begin`. */
  locks: LockCheck | undefined;
  /** The command has seen a key or a field as expired. */
  hasSeenExpiry = false;
  readyKeys: ReadyKeyTracker | undefined;
  notifier: KeyNotifier = new KeyNotifier();
  events: KeyEvents | undefined;
  history: ShardKeyHistory | undefined;
  slices: SlicedTransaction | undefined;
  #logTimeMs = 0;
  /** The error of a command that was aborted for a reason other than a limit. */
  #failure: Reply | undefined;
  /** During `install`, replaced values keep their pages. */
  #isApplyingRemoteChanges = false;
  /** The result of the last `get`. A command that changes a row has nearly always just read it. */
  #lastKey: Uint8Array | undefined = undefined;
  #lastSlot: Slot = 0 as Slot;
  #lastRow: Row | null | undefined = undefined;
  #lastAddress = 0;
  /** While `change` runs, this holds the value ids in the new rows. The pages of those values must not be freed. */
  #retainedIds: ReadonlySet<string> | undefined;

  constructor(
    env: Env,
    keyspace: CommandKeyspace,
    counts: Counts,
    databases: Databases,
    scripts: Scripts,
    meter: WorkMeter = new WorkMeter(),
    createPages: (budget: PageBudget) => ShardPages = (budget) => new ShardPages(keyspace, budget),
  ) {
    super((bytes) => env.latin1(bytes), meter);
    this.#databases = databases;
    this.scripts = scripts;
    this.#keyspace = keyspace;
    this.#counts = counts;
    this.pages = createPages(this);
  }

  slotIn(database: number, slot: Slot): Slot {
    return this.#databases.slotIn(database, slot);
  }

  lastSwapOf(slot: Slot): number {
    return this.#databases.lastSwapOf(databaseOf(slot));
  }

  versionOffsetOf(slot: Slot): number {
    return versionOffsetOfEpoch(this.pages.ownership?.historyOf(slot)?.epoch ?? 1);
  }

  setClock(logTimeMs: number, nowMs: number): void {
    this.#logTimeMs = logTimeMs;
    this.nowMs = nowMs;
    this.expiredRemoved = 0;
  }

  /** Resets the context for the first or a repeated run of a command, which gets the limits of the shard's `level`. */
  begin(limits: CommandLimits, level: Level = this.level): void {
    this.resetBudget(limits, level);
    this.awaitsLogTime = false;
    this.#failure = undefined;
    this.locks = undefined;
    this.hasSeenExpiry = false;
    this.keyHits = 0;
    this.keyMisses = 0;
    this.#lastKey = undefined;
    this.missingKeyList = undefined;
    if (this.missingRows.length > 0) this.missingRows = [];
    this.slices = undefined;
    this.events = undefined;
    this.pages.begin();
  }

  /** The result of a command that has returned ABORTED. If no row is missing, the command has failed for good. */
  outcomeOfAbort(): Reply | typeof ABORTED {
    if (this.missingRows.length > 0 || this.missingKeyList !== undefined) return ABORTED;
    if (this.#failure !== undefined) return this.#failure;
    coverageProbe("state machine: command exceeds its limits");
    assert(!this.isWithinLimits, "a command whose rows are in memory completes or reaches a limit");
    return this.limitError;
  }

  get(commandSlot: Slot, key: Uint8Array): Row | null | undefined {
    const slot = slotFor(commandSlot, key);
    if (!this.chargeRow() || this.#escalateIfUnavailable(slot, key)) return undefined;
    const row = this.#keyspace.get(slot, key, !this.pages.isReplySelfContained);
    this.#lastKey = key;
    this.#lastSlot = slot;
    this.#lastRow = row;
    this.#lastAddress = this.#keyspace.lastAddress;
    if (row === undefined) return this.#getUncached(slot, key);
    if (row === null || !this.isUnexpired(row.expiresAtMs)) {
      this.keyMisses += 1;
      return null;
    }
    this.keyHits += 1;
    if (!this.chargeValue(key, row.payload.length, databaseOf(slot))) return undefined;
    return row.expiresAtMs === NEVER_MS ? withExpiry(row, 0) : row;
  }

  /** The row of the last look-up, if that was for this key and nothing has changed since. */
  #lastLookupOf(slot: Slot, key: Uint8Array): Row | null | undefined {
    return key === this.#lastKey && slot === this.#lastSlot ? this.#lastRow : undefined;
  }

  recordMissingPage(need: RowToFetch): void {
    this.missingRows.push(need);
  }

  failOnLostPage(): void {
    this.#fail(LOST_PAGE);
  }

  protected failOnLongKeys(): undefined {
    this.#fail(TOO_MANY_LONG_KEYS);
    return undefined;
  }

  escalate(): boolean {
    if (this.shardLevel >= LEVEL_3) this.#fail(NEEDS_COORDINATOR);
    return this.shardLevel >= LEVEL_3;
  }

  /** Ends the command without effect. As after an exceeded limit, every further look-up fails. */
  #fail(reply: Reply): void {
    this.#failure ??= reply;
    this.valuesLeft = -1;
  }

  /** The key is locked, or its slot has moved away. */
  #escalateIfUnavailable(slot: Slot, key: Uint8Array): boolean {
    const isElsewhere = this.pages.ownership?.excludes(slot) === true;
    return (isElsewhere || this.locks?.blocksKey(slot, key) === true) && this.escalate();
  }

  /** Handles a row whose value is not in memory: queues a fetch, unless the key is known to be absent or expired. */
  #getUncached(slot: Slot, key: Uint8Array): null | undefined {
    const metadata = this.#keyspace.metadata(slot, key);
    if (metadata === null || (metadata !== undefined && !this.isUnexpired(metadata.expiresAtMs))) {
      this.keyMisses += 1;
      return metadata === null || this.#isReadyToReplace(slot, key) ? null : undefined;
    }
    if (metadata !== undefined) {
      if (this.chargeValue(key, metadata.payload.length, databaseOf(slot)))
        this.missingRows.push({ slot, key: this.latin1(key) });
    } else {
      // The row's length is unknown. Only the first few such rows are fetched whole (see FULL_ROW_FETCHES_MAX).
      const need = { slot, key: this.latin1(key) };
      this.missingRows.push(this.missingRows.length < FULL_ROW_FETCHES_MAX ? need : { ...need, metadataOnly: true });
    }
    return undefined;
  }

  metadata(commandSlot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const slot = slotFor(commandSlot, key);
    if (!this.chargeRow() || this.#escalateIfUnavailable(slot, key)) return undefined;
    const row = this.#keyspace.metadata(slot, key);
    if (row === undefined) {
      this.#missMetadata(slot, key);
      return undefined;
    }
    if (row !== null && row.expiresAtMs > 0 && !this.#isReadyToReplace(slot, key)) return undefined;
    if (row !== null && this.isUnexpired(row.expiresAtMs)) {
      this.keyHits += 1;
      return row.expiresAtMs === NEVER_MS ? withExpiry(row, 0) : row;
    }
    this.keyMisses += 1;
    return null;
  }

  #missMetadata(slot: Slot, key: Uint8Array): void {
    this.missingRows.push({ slot, key: this.latin1(key), metadataOnly: true });
  }

  keysOf(slot: Slot): readonly ScannedKey[] | undefined {
    if (this.locks?.blocksKeyspace() === true && this.escalate()) return undefined;
    const database = databaseOf(slot);
    const keys = this.#counts.keysIn(database) === 0 ? [] : this.keyLists.get(database);
    if (keys === undefined) this.missingKeyList = database;
    else if (longKeyBytesOf(keys) > LISTED_LONG_KEYS_BYTES_MAX) return this.failOnLongKeys();
    return keys?.filter(
      (key) => this.pages.ownership?.excludes(key.slot) !== true && this.isUnexpired(key.expiresAtMs),
    );
  }

  keyCount(slot: Slot): number | undefined {
    if (this.locks?.blocksKeyspace() === true && this.escalate()) return undefined;
    return this.#counts.keysIn(databaseOf(slot));
  }

  accessCountOf(key: Uint8Array): number {
    return this.#keyspace.accessCountOf(key);
  }

  exists(commandSlot: Slot, key: Uint8Array): boolean | undefined {
    const slot = slotFor(commandSlot, key);
    if (!this.chargeRow() || this.#escalateIfUnavailable(slot, key)) return undefined;
    const expiresAtMs = this.#keyspace.expiryOf(slot, key);
    if (expiresAtMs === undefined) {
      this.#missMetadata(slot, key);
      return undefined;
    }
    if (expiresAtMs > 0 && !this.#isReadyToReplace(slot, key)) return undefined;
    const exists = expiresAtMs !== NO_ROW && this.isUnexpired(expiresAtMs);
    if (exists) this.keyHits += 1;
    else this.keyMisses += 1;
    return exists;
  }

  isUnexpired(expiresAtMs: number): boolean {
    if (expiresAtMs === 0 || expiresAtMs > this.nowMs) return true;
    this.hasSeenExpiry = true;
    if (expiresAtMs > this.#logTimeMs) this.awaitsLogTime = true;
    return false;
  }

  lengthOf(commandSlot: Slot, key: Uint8Array): number | undefined {
    const row = this.#keyspace.metadata(slotFor(commandSlot, key), key);
    if (row === undefined) return undefined;
    return row !== null && this.isUnexpired(row.expiresAtMs) ? row.payload.length : 0;
  }

  presenceOf(commandSlot: Slot, key: Uint8Array): Presence | undefined {
    const expiresAtMs = this.#keyspace.expiryOf(slotFor(commandSlot, key), key);
    if (expiresAtMs === undefined) return undefined;
    if (expiresAtMs === NO_ROW) return "absent";
    return this.#hasExpired(expiresAtMs) ? "expired" : "present";
  }

  /**
   * Reports a change that is about to happen. Rows from `install` invalidate no client caches: either the prepare phase
   * of their two-phase commit has reported them, or they are unchanged copies from a slot migration.
   */
  #announceChange(slot: Slot, key: Uint8Array, exists: boolean): void {
    this.events?.changing(slot, key, exists);
    // A write may remove an expired value, and then even the writer's own cache must be invalidated.
    if (!this.#isApplyingRemoteChanges)
      this.notifier.observer?.changed(key, this.hasSeenExpiry ? NO_WRITER : this.notifier.writer);
  }

  put(commandSlot: Slot, key: Uint8Array, row: Row): void {
    const slot = slotFor(commandSlot, key);
    this.#announceChange(slot, key, true);
    this.workLeft -= row.payload.length;
    this.meter.add(ROW_WORK_BYTES);
    const before = this.#lastLookupOf(slot, key);
    this.#lastKey = undefined;
    let oldExpiresAtMs: number | undefined;
    if (before === undefined) oldExpiresAtMs = this.#keyspace.expiryOf(slot, key);
    else oldExpiresAtMs = before === null ? NO_ROW : before.expiresAtMs;
    assert(oldExpiresAtMs !== undefined, "the expiry of a row that a command replaces is known");
    if (oldExpiresAtMs === NO_ROW) this.#counts.change(slot, 1);
    else if (this.#hasExpired(oldExpiresAtMs)) this.expiredRemoved += 1;
    this.#countExpiring(slot, oldExpiresAtMs, row.expiresAtMs);
    const isString = row.kind === RowKind.string;
    const id = isString ? 0 : idOf(row.payload);
    const nextExpiryMs = isString ? 0 : nextExpiryOf(row.payload);
    // A row without an expiry time has neither pages nor fields with a TTL, so its value need not be read.
    const beforeMs =
      oldExpiresAtMs > 0 ? this.#releaseOldValue(slot, key, id === 0 ? undefined : row.payload, before) : 0;
    // Reserve the value id, because a copied collection has one even without pages. Format level 2 wrongly reuses it.
    if (id !== 0 && this.level >= LEVEL_3) this.pages.markIdUsed(id);
    if (beforeMs !== nextExpiryMs) this.#setFieldExpiry(slot, key, beforeMs, nextExpiryMs);
    // SET and DEL read the old row only if the in-memory key index says that the key has a TTL. They also need the old
    // row to free pages and field TTLs, so a value that has either gets the placeholder expiry time NEVER_MS.
    const needsReadBeforeReplace = row.expiresAtMs === 0 && (id !== 0 || nextExpiryMs !== 0);
    this.#keyspace.put(slot, key, needsReadBeforeReplace ? withExpiry(row, NEVER_MS) : row);
    this.history?.stored(slot, key);
    this.readyKeys?.written(slot, key);
  }

  /** Edits the row in place. Its TTL, its value id and its next field expiry stay the same. */
  editRow(commandSlot: Slot, key: Uint8Array, edit: RowEdit): void {
    const slot = slotFor(commandSlot, key);
    this.#announceChange(slot, key, true);
    this.workLeft -= edit.chargedBytes;
    const address = this.#lastLookupOf(slot, key) === undefined ? 0 : this.#lastAddress;
    this.#lastKey = undefined;
    this.readyKeys?.written(slot, key);
    const buffer = this.#keyspace.editInPlace(slot, key, edit.lengthAfter, this.version, address);
    if (buffer !== undefined) return edit.applyInPlace(buffer);
    const row = this.#keyspace.get(slot, key, false);
    assert(row !== undefined && row !== null, "a row is read before it is edited");
    const payload = new Uint8Array(Math.max(edit.lengthBefore, edit.lengthAfter));
    payload.set(row.payload);
    edit.applyInPlace(payload);
    this.#keyspace.put(
      slot,
      key,
      newRow(row.kind, row.expiresAtMs, this.version, payload.subarray(0, edit.lengthAfter)),
    );
  }

  /**
   * Frees the pages of the key's present value, unless the new head row `next` or another key still refers to them.
   * Returns the earliest expiry time among the old value's hash fields, or 0 if there is none.
   */
  #releaseOldValue(slot: Slot, key: Uint8Array, next: Uint8Array | undefined, before?: Row | null): number {
    if ((before?.kind ?? this.#keyspace.kindOf(slot, key)) === RowKind.string) return 0;
    const payload = (before ?? this.#keyspace.get(slot, key, false))?.payload;
    assert(payload !== undefined, "a collection's head row is in memory when it is replaced or deleted");
    const id = idOf(payload);
    if (
      id !== 0 &&
      !this.#isApplyingRemoteChanges &&
      !isStillReferenced(this, slot, key, payload, next, this.#retainedIds)
    )
      this.pages.unlink(slot, id, topPagesOf(payload));
    return nextExpiryOf(payload);
  }

  #setFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void {
    this.#keyspace.setFieldExpiry(slot, key, beforeMs, afterMs);
    if (beforeMs === 0) this.#counts.changeHashesWithTtls(slot, 1);
    else if (afterMs === 0) this.#counts.changeHashesWithTtls(slot, -1);
  }

  /**
   * Call this before overwriting or deleting a row whose expiry field is set. If the row is a collection that is not in
   * memory, it queues a fetch and returns false, because the head row is needed to free the pages.
   */
  #isReadyToReplace(slot: Slot, key: Uint8Array): boolean {
    const kind = this.#keyspace.kindOf(slot, key);
    if (kind === undefined || kind === RowKind.string || this.#keyspace.get(slot, key, false) !== undefined)
      return true;
    this.missingRows.push({ slot, key: this.latin1(key) });
    return false;
  }

  #countExpiring(slot: Slot, beforeMs: number, afterMs: number): void {
    const hadTtl = beforeMs > 0 && beforeMs !== NEVER_MS;
    if (hadTtl !== (afterMs !== 0)) this.#counts.changeExpiring(slot, hadTtl ? -1 : 1);
  }

  /** Deletes the key if it has expired, which no client can observe. Returns false if the row is not in memory. */
  deleteIfExpired(slot: Slot, key: Uint8Array): boolean {
    const row = this.#keyspace.metadata(slot, key);
    if (row === undefined) {
      this.#missMetadata(slot, key);
      return false;
    }
    if (row === null || !this.#hasExpired(row.expiresAtMs)) return true;
    if (!this.#isReadyToReplace(slot, key)) return false;
    this.delete(slot, key);
    return true;
  }

  delete(commandSlot: Slot, key: Uint8Array): boolean {
    const slot = slotFor(commandSlot, key);
    const oldExpiresAtMs = this.#keyspace.expiryOf(slot, key);
    assert(oldExpiresAtMs !== undefined, "the expiry of a row that a command deletes is known");
    if (oldExpiresAtMs === NO_ROW) return false;
    this.#announceChange(slot, key, false);
    this.meter.add(ROW_WORK_BYTES);
    const beforeMs = oldExpiresAtMs > 0 ? this.#releaseOldValue(slot, key, undefined) : 0;
    if (beforeMs !== 0) this.#setFieldExpiry(slot, key, beforeMs, 0);
    this.#counts.change(slot, -1);
    this.#countExpiring(slot, oldExpiresAtMs, 0);
    this.#lastKey = undefined;
    this.history?.deleting(slot, key, this.#hasExpired(oldExpiresAtMs));
    this.#keyspace.delete(slot, key);
    this.readyKeys?.written(slot, key);
    if (!this.#hasExpired(oldExpiresAtMs)) return true;
    this.expiredRemoved += 1;
    return false;
  }

  change(changes: readonly RowChange[]): void {
    this.#retainedIds = valuesIn(this.level, changes);
    for (const { slot, key, row } of changes) {
      if (row === null) this.delete(slot, key);
      else this.put(slot, key, row);
    }
    this.#retainedIds = undefined;
  }

  /** Like `change`, for a cross-shard commit. The caller has already released the pages of the replaced values. */
  applyRemoteChanges(changes: readonly RowChange[]): void {
    this.#isApplyingRemoteChanges = true;
    this.change(changes);
    this.#isApplyingRemoteChanges = false;
  }

  /**
   * Whether the rows to change are in memory. This method charges no work, because all replicas must charge the same,
   * and a replica that runs a whole transaction in one time slice never calls it.
   */
  areCached(changes: Iterable<RowChange>): boolean {
    let areCached = true;
    for (const { slot: commandSlot, key } of changes) {
      const slot = slotFor(commandSlot, key);
      const expiresAtMs = this.#keyspace.expiryOf(slot, key);
      if (expiresAtMs === undefined) this.#missMetadata(slot, key);
      if (expiresAtMs === undefined || (expiresAtMs > 0 && !this.#isReadyToReplace(slot, key))) areCached = false;
    }
    if (!areCached) coverageProbe("state machine: rows of a transaction were evicted");
    return areCached;
  }

  #hasExpired(expiresAtMs: number): boolean {
    return expiresAtMs > 0 && expiresAtMs <= this.nowMs;
  }
}

const withExpiry = <Bytes extends RowMetadata["payload"]>(
  row: RowMetadata & { readonly payload: Bytes },
  expiresAtMs: number,
) => newRow<Bytes>(row.kind, expiresAtMs, row.version, row.payload);
