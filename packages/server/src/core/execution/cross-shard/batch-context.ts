import {
  DATABASES,
  type DatabaseSet,
  databaseOf,
  databaseSetOf,
  type GroupId,
  hashSlotOf,
  type Level,
  type Slot,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { UnlinkedPage } from "../../storage/btree/index.ts";
import type { RowMetadata, ScannedKey } from "../../storage/store/index.ts";
import {
  abortCommand,
  type DatabaseChanges,
  type ExpirySuspension,
  type Fencing,
  type KeyWrite,
  pageAfterWrites,
  type Scripts,
  SlotIndex,
  type SubscriberCounts,
  type WriteFence,
} from "../commands/index.ts";
import type { ScriptDependencies } from "../scripting/index.ts";
import {
  type ChangedDatabases,
  Databases,
  NO_WRITER,
  type PageBudget,
  RowContext,
  ShardPages,
  type StoredPage,
  UNREPORTED_VERSION,
} from "../state-machine/index.ts";
import type { BatchLibraries } from "./batch-libraries.ts";
import { type BatchRows, TEMPORARY_ROW } from "./batch-rows.ts";
import { type BatchSubscribers, TOO_MANY_COUNTED_CHANNELS } from "./batch-subscribers.ts";
import type { RunningRequest, Shards } from "./types.ts";
import type { UndoLog } from "./undo-log.ts";
import type { WholeKeyspace } from "./whole-keyspace.ts";

interface Dependencies {
  readonly env: Env;
  readonly scripts: Pick<ScriptDependencies, "meter">;
  currentLevel(): Level;
  readonly shards: Shards;
  readonly running: RunningRequest;
  readonly undo: UndoLog;
  readonly rows: BatchRows;
  readonly wholeKeyspace: WholeKeyspace;
  readonly libraries: BatchLibraries;
  readonly subscribers: BatchSubscribers;
  /** The counter of the coordinator's own range of value ids. */
  readonly valueIds: { next: number };
}

/** The work that a command is charged for visiting one key that the batch has written. */
const WRITTEN_KEY_WORK_BYTES = 128;
/** A speculative run gets this many times the budget that it gets in a shard, because each run costs a round trip. */
const SPECULATION_FACTOR = 4;

/** The coordinator keeps no key counts. Each shard updates its own when it applies the changes. */
const NO_COUNTS = {
  change: (): void => undefined,
  changeExpiring: (): void => undefined,
  changeHashesWithTtls: (): void => undefined,
  keysIn: (): number => 0,
};

/**
 * Gives commands access to the pages of large values in any shard. Pages that a command unlinks are passed on to their
 * shard, which frees them in its garbage collection.
 */
class BatchPages extends ShardPages {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies, budget: PageBudget) {
    super(deps.rows, budget);
    this.#deps = deps;
  }

  override seedsOf(slot: Slot): readonly [number, number] {
    return this.#deps.shards.seedsOf(slot);
  }

  override allocateValueId(): number {
    const { valueIds } = this.#deps;
    valueIds.next += 1;
    return valueIds.next - 1;
  }

  override unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    this.#deps.rows.unlink(slot, valueId, pages);
  }
}

/**
 * The `CommandContext` of commands on the coordinator. It extends a shard's context, so commands run the same code
 * under the same limits, but on `BatchRows`.
 *
 * SWAPDB is recorded in a table of database numbers that starts as the identity in each batch. `BatchRows` therefore
 * always uses the database numbers that clients saw when the batch began.
 */
export class BatchContext extends RowContext implements DatabaseChanges, ExpirySuspension, Fencing {
  override readonly databases: DatabaseChanges = this;
  readonly suspension: ExpirySuspension = this;
  /** Set if the batch suspends or resumes expiry. */
  newSuspended: DatabaseSet | undefined;
  readonly fencing: Fencing = this;
  /** Set if the batch sets or lifts the write fence. */
  newFence: WriteFence | undefined;
  readonly subscribers: SubscriberCounts = {
    countOf: (query) => this.#deps.subscribers.countOf(query) ?? this.#failOnTooManyChannels(),
  };
  /** Set if the running request must be left to the next batch. The batch resets it. */
  needsNextBatch = false;
  readonly swaps: (readonly [number, number])[] = [];
  readonly #deps: Dependencies;
  readonly #databaseNumbers: Databases;
  /** The writes of the batch's earlier requests. Those of the running one stay in its overlay until it ends. */
  #earlierWrites: SlotIndex<KeyWrite> | undefined;

  constructor(deps: Dependencies, scripts: Scripts) {
    const databaseNumbers = new Databases();
    super(
      deps.env,
      deps.rows,
      NO_COUNTS,
      databaseNumbers,
      scripts,
      deps.scripts.meter,
      (budget) => new BatchPages(deps, budget),
    );
    this.#deps = deps;
    this.#databaseNumbers = databaseNumbers;
    databaseNumbers.setSuspended(deps.shards.suspended);
    this.level = deps.currentLevel();
  }

  /** Also records how the request's result depends on expiry. */
  override isUnexpired(expiresAtMs: number, slot: Slot): boolean {
    const isUnexpired = super.isUnexpired(expiresAtMs, slot);
    if (this.isExpirySuspended(slot)) return isUnexpired;
    const { running } = this.#deps;
    if (isUnexpired && expiresAtMs > 0) running.validUntilMs = Math.min(running.validUntilMs, expiresAtMs);
    if (!isUnexpired) running.writer = NO_WRITER;
    running.hasSeenExpiry ||= !isUnexpired;
    return isUnexpired;
  }

  /** A client may know the real version before the coordinator does, so the request runs again after a fetch. */
  noteVersionRead({ version }: RowMetadata): void {
    if (version === UNREPORTED_VERSION) this.#deps.running.hasMissed = true;
  }

  #failOnTooManyChannels(): never {
    this.abortWith(TOO_MANY_COUNTED_CHANNELS);
    abortCommand();
  }

  protected override reportTemporaryKey(slot: Slot, key: Uint8Array): void {
    this.#deps.rows.put(slot, key, TEMPORARY_ROW);
    this.#deps.rows.delete(slot, key);
  }

  override speculativeWorkLeft(): number {
    const { running, rows } = this.#deps;
    if (running.absentKeys.isExhausted) return 0;
    if (!this.#isSpeculative) return Number.POSITIVE_INFINITY;
    return rows.hasPassFilledCache ? 0 : this.speculativeBudget(SPECULATION_FACTOR);
  }

  get #isSpeculative(): boolean {
    const { hasMissed, isPassSpeculative } = this.#deps.running;
    return hasMissed || isPassSpeculative;
  }

  abandonSpeculation(): void {
    const { running } = this.#deps;
    // The budget sees a key only at its first use in the batch, so it is exact only for the first request.
    if (running.absentKeys.isExhausted && !this.#isSpeculative) {
      if (running.index === 0) running.hasTooManyAbsentKeys = true;
      else this.needsNextBatch = true;
    }
    running.hasMissed = true;
  }

  noteBufferedKey(): void {
    this.#deps.running.absentKeys.renew(0);
  }

  /** The batch checks the disks after the request has run, when it knows the shards that the request writes to. */
  override requireDiskSpace(): boolean {
    this.#deps.running.addsData = true;
    return true;
  }

  override keyCount(slot: Slot): number | undefined {
    return this.#deps.wholeKeyspace.keyCount(databaseOf(slot));
  }

  override keysOf(slot: Slot): readonly ScannedKey[] | undefined {
    if (!this.#chargeForWrittenKeys()) return undefined;
    const keys = this.#deps.wholeKeyspace.keysOf(databaseOf(slot));
    return keys === null
      ? this.failOnLongKeys()
      : keys?.filter(({ expiresAtMs }) => this.isUnexpired(expiresAtMs, slot));
  }

  protected override resetLookups(): void {
    super.resetLookups();
    this.#earlierWrites = undefined;
  }

  protected override storedPage(from: Slot, count: number): StoredPage | null | undefined {
    const page = this.#deps.wholeKeyspace.storedPage(from, count, this.usedWorkBytes);
    if (!page) return page;
    this.#earlierWrites ??= this.#indexWrites();
    return { ...page, ...pageAfterWrites(page, this.#earlierWrites.between(from, page.end)) };
  }

  #indexWrites(): SlotIndex<KeyWrite> {
    this.#chargeForWrittenKeys();
    const writes = new SlotIndex<KeyWrite>();
    for (const [{ slot, name }, row] of this.#deps.rows.written)
      writes.add(slot, { slot: hashSlotOf(slot), key: name, expiresAtMs: row?.expiresAtMs });
    return writes;
  }

  clear(database: number | undefined): void {
    if (!this.#beginDatabaseChange()) return;
    this.forgetLastLookup();
    for (let physical = 0; physical < DATABASES; physical += 1) {
      if (database !== undefined && physical !== this.#databaseNumbers.physicalNumberOf(database)) continue;
      this.#chargeForWrittenKeys();
      this.#deps.rows.clearDatabase(physical);
    }
  }

  dropIndexes(): void {
    this.#deps.libraries.dropIndexes();
  }

  #chargeForWrittenKeys(): boolean {
    return this.charge(this.#deps.rows.written.size * WRITTEN_KEY_WORK_BYTES);
  }

  swap(one: number, other: number): void {
    if (!this.#beginDatabaseChange()) return;
    const exchange = (): void => this.#databaseNumbers.swap(one, other, 0, this.level);
    exchange();
    this.#deps.undo.add(exchange);
    this.#deps.undo.push(this.swaps, [one, other]);
  }

  get suspended(): DatabaseSet {
    return this.#deps.shards.suspended;
  }

  setSuspended(databases: DatabaseSet): void {
    if (!this.#lockAllShardsForWrite()) return;
    this.newSuspended = databases;
    this.#deps.undo.add(() => {
      this.newSuspended = undefined;
    });
  }

  get fence(): WriteFence | undefined {
    return this.#deps.shards.fence;
  }

  /** The fence gets a batch of its own. Earlier writes in its batch would be applied after the fence's `prepare`. */
  setFence(fence: WriteFence): readonly GroupId[] {
    if (!this.#beginDatabaseChange()) return [];
    this.newFence = fence;
    this.#deps.undo.add(() => {
      this.newFence = undefined;
    });
    return this.#deps.shards.all;
  }

  /**
   * Whether later requests must wait for the next batch. WATCH can detect a SWAPDB only after the shards have applied
   * it, and all requests of a batch judge expiry and the fence alike.
   */
  get endsBatch(): boolean {
    return this.swaps.length > 0 || this.newSuspended !== undefined || this.newFence !== undefined;
  }

  /** The flushes and swaps that the commit record names. */
  get changedDatabases(): ChangedDatabases | undefined {
    const { clearedDatabases } = this.#deps.rows;
    if (clearedDatabases.length + this.swaps.length === 0) return undefined;
    return { cleared: databaseSetOf(clearedDatabases), swapped: databaseSetOf(this.swaps.flat()) };
  }

  /**
   * Only a batch's first request may flush or swap. The logs have only a batch's net changes, so a restore to just
   * before the flush would lack the writes of earlier requests.
   */
  mayChangeDatabases(): boolean {
    return this.#deps.running.index === 0;
  }

  #beginDatabaseChange(): boolean {
    if (this.mayChangeDatabases()) return this.#lockAllShardsForWrite();
    this.needsNextBatch = true;
    this.#deps.running.hasMissed = true;
    return false;
  }

  #lockAllShardsForWrite(): boolean {
    const { wholeKeyspace, shards, running } = this.#deps;
    for (const group of shards.all) running.writtenShards.add(group);
    return wholeKeyspace.requireLock();
  }
}
