import {
  BumpAllocator,
  canRetainWithoutCopy,
  databaseOf,
  hashSlotOf,
  type Level,
  mapKeyOf,
  rulesAt,
  type Slot,
  type Steps,
  smallCopy,
} from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { newRow, type Row, type RowMetadata, type ScannedKey } from "../../../../storage/store/index.ts";
import type {
  CommandContext,
  PopObserver,
  RowChange,
  Scripts,
  TransactionRows,
  TransactionSlices,
} from "../../types.ts";
import { slotFor } from "../arguments/slots.ts";
import type { EventRecorder, Presence } from "../events/types.ts";
import { EMPTY_LAST_PAGE, type KeyPage, LISTED_KEY_WORK_BYTES, pageAfterWrites } from "./key-page.ts";
import { OverlayChanges } from "./overlay-changes.ts";
import { OverlayDatabases } from "./overlay-databases.ts";
import { OverlayPages } from "./overlay-pages.ts";
import { stepBytesOf } from "./page-writes.ts";

/**
 * Shorter payloads are always copied. That is faster than inspecting their `buffer`, which V8 would first have to
 * allocate.
 */
const COPIED_BYTES_MAX = 1_024;

/** The memory that a buffered change takes, in addition to its payload and two copies of its key. */
const CHANGE_BYTES = 256;
/** The work of visiting one buffered change. */
const CHANGE_VISIT_WORK_BYTES = 64;

/** Its buffers are small, because one changed row can keep a whole buffer alive until the command ends. */
const payloadCopies = new BumpAllocator(2_048);

/** The first changes of a command are few enough to share larger buffers, which are cheaper. */
const FIRST_CHANGES = 64;

/**
 * The context of a transaction or script. It buffers the writes on top of a base context, so that later commands see
 * them, and so that all or none of them are applied.
 */
export class Overlay implements TransactionRows {
  readonly nowMs: number;
  readonly version: number;
  readonly level: Level;
  readonly pages: OverlayPages;
  readonly databases: OverlayDatabases | undefined;
  readonly events: EventRecorder | undefined;
  readonly pops: PopObserver | undefined;
  readonly isScript: boolean;
  readonly #base: CommandContext;
  readonly mutablePayloads: Set<Uint8Array> = new Set();
  readonly #changes: OverlayChanges;
  /** The number of changes in the overlay of the enclosing transaction. */
  readonly #outerChanges: number;
  /** The total length of the buffered payloads. */
  bytes = 0;
  /** The memory that the command has been charged for the buffered rows. */
  #chargedBytes = 0;
  countsLookups = false;
  slices: TransactionSlices | undefined = undefined;
  #hits = 0;
  #misses = 0;

  constructor(base: CommandContext, owner: "transaction" | "script" = "transaction") {
    this.isScript = owner === "script";
    this.#base = base;
    this.#changes = new OverlayChanges(base);
    this.#outerChanges = base instanceof Overlay ? base.#changes.size : 0;
    this.nowMs = base.nowMs;
    this.version = base.version;
    this.level = base.level;
    this.events = base.events?.nested();
    this.pops = base.pops;
    this.pages = new OverlayPages(base);
    this.databases = base.databases && new OverlayDatabases(base, (database) => this.#discard(database));
  }

  /** DBSIZE, KEYS and FLUSHDB visit all changes, and a script can call them in a loop. */
  #chargeForAllChanges(): void {
    if (rulesAt(this.level).chargesForVisitedChanges) this.charge(this.#changes.size * CHANGE_VISIT_WORK_BYTES);
  }

  #discard(database: number): void {
    this.#chargeForAllChanges();
    this.#changes.retain((change) => {
      if (databaseOf(change.slot) !== database) return true;
      change.row = null;
      change.isPut = false;
      // WATCH must still learn that the key has existed.
      return change.hasExisted;
    });
  }

  #isCleared(slot: Slot): boolean {
    return this.databases?.isCleared(slot) === true;
  }

  get subscribers(): CommandContext["subscribers"] {
    return this.#base.subscribers;
  }

  escalate(): boolean {
    return this.#base.escalate?.() === true;
  }

  speculativeWorkLeft(): number {
    return this.#base.speculativeWorkLeft?.() ?? Number.POSITIVE_INFINITY;
  }

  abandonSpeculation(): void {
    this.#base.abandonSpeculation?.();
  }

  noteBufferedKey(): void {
    this.#base.noteBufferedKey?.();
  }

  get isOverCeiling(): boolean {
    return this.#base.isOverCeiling === true;
  }

  requireDiskSpace(): boolean {
    return this.#base.requireDiskSpace?.() !== false;
  }

  get(slot: Slot, key: Uint8Array, isForUpdate = false): Row | null | undefined {
    const changed = this.#changes.find(slot, key);
    if (changed === undefined) return this.#counted(this.#isCleared(slot) ? null : this.#base.get(slot, key));
    if (changed.row !== null && !isForUpdate) this.#makeImmutable(changed.row.payload);
    return this.#counted(changed.row);
  }

  #counted<Found>(found: Found): Found {
    if (!this.countsLookups || found === undefined) return found;
    if (found === null || found === false) this.#misses += 1;
    else this.#hits += 1;
    return found;
  }

  #makeImmutable(payload: Uint8Array): void {
    if (this.mutablePayloads.size > 0) this.mutablePayloads.delete(payload);
  }

  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const changed = this.#changes.find(slot, key);
    if (changed !== undefined) return this.#counted(changed.row);
    return this.#counted(this.#isCleared(slot) ? null : this.#base.metadata(slot, key));
  }

  accessCountOf(): undefined {
    return undefined;
  }

  idleSecondsOf(key: Uint8Array): number | undefined {
    return this.#base.idleSecondsOf?.(key);
  }

  setTouchesKeys(touches: boolean): void {
    this.#base.setTouchesKeys?.(touches);
  }

  exists(slot: Slot, key: Uint8Array): boolean | undefined {
    const changed = this.#changes.find(slot, key);
    return this.#counted(
      changed === undefined ? !this.#isCleared(slot) && this.#base.exists(slot, key) : changed.row !== null,
    );
  }

  put(slot: Slot, key: Uint8Array, row: Row): void {
    const { payload } = row;
    this.#base.charge(payload.length);
    // A payload that is a view of the log entry must be copied, because a later command may put it into a reply, which
    // outlives the entry. A payload with a buffer of its own is not such a view.
    const needsNoCopy =
      (this.mutablePayloads.size > 0 && this.mutablePayloads.has(payload)) ||
      (payload.length >= COPIED_BYTES_MAX && canRetainWithoutCopy(payload));
    this.#buffer(slot, key, needsNoCopy ? row : newRow(row.kind, row.expiresAtMs, row.version, this.#copyOf(payload)));
  }

  #copyOf(payload: Uint8Array): Uint8Array {
    return this.#outerChanges + this.#changes.size < FIRST_CHANGES ? smallCopy(payload) : payloadCopies.copy(payload);
  }

  #buffer(slot: Slot, key: Uint8Array, row: Row | null, wasPut = false): void {
    this.events?.changing(slot, key, row !== null);
    const known = this.#changes.find(slot, key);
    const before = known?.row?.payload;
    if (before !== undefined && before !== row?.payload) this.#makeImmutable(before);
    const growth = (row?.payload.length ?? 0) - (before?.length ?? 0);
    this.bytes += growth;
    const charged = known === undefined ? growth + CHANGE_BYTES + 2 * key.length : growth;
    this.#chargedBytes += charged;
    this.chargeBuffered(charged);
    if (known === undefined) this.noteBufferedKey();
    // Blocked clients are served in the order in which keys received data, so an earlier DEL must not fix the key's
    // position.
    if (row !== null && known?.isPut === false) this.#changes.moveToEnd(known);
    const change = known ?? this.#changes.add(slot, key);
    change.slot = slot;
    change.row = row;
    change.isPut ||= row !== null;
    change.hasExisted ||= change.isPut || wasPut;
  }

  delete(slot: Slot, key: Uint8Array): boolean {
    const before = this.exists(slot, key);
    // A command that has exceeded its work limit is discarded, so the result does not matter in that case.
    if (before === undefined && this.charge(0)) abortCommand();
    this.#buffer(slot, key, null);
    return before === true;
  }

  change(changes: readonly RowChange[]): void {
    for (const { slot, key, row, hasExisted } of changes) this.#buffer(slot, key, row, hasExisted);
  }

  expiryCutoffMs(slot: Slot): number {
    return this.#base.expiryCutoffMs(slot);
  }

  isUnexpired(expiresAtMs: number, slot: Slot): boolean {
    return this.#base.isUnexpired(expiresAtMs, slot);
  }

  slotIn(database: number, slot: Slot): Slot {
    return (this.databases ?? this.#base).slotIn(database, slot);
  }

  lastSwapOf(slot: Slot): number {
    return this.#base.lastSwapOf(slot);
  }

  latin1(bytes: Uint8Array): string {
    return this.#base.latin1(bytes);
  }

  lengthOf(slot: Slot, key: Uint8Array): number | undefined {
    const changed = this.#changes.find(slot, key);
    if (changed !== undefined) return changed.row?.payload.length ?? 0;
    return this.#isCleared(slot) ? 0 : this.#base.lengthOf(slot, key);
  }

  presenceOf(slot: Slot, key: Uint8Array): Presence | undefined {
    const changed = this.#changes.find(slot, key);
    if (changed !== undefined) return changed.row === null ? "absent" : "present";
    return this.#isCleared(slot) ? "absent" : this.#base.presenceOf?.(slot, key);
  }

  charge(bytes: number): boolean {
    return this.#base.charge(bytes);
  }

  withinWork<Result>(workMax: number, run: () => Result): Result | undefined {
    return this.#base.withinWork?.(workMax, run);
  }

  chargeBuffered(bytes: number): void {
    this.#base.chargeBuffered?.(bytes);
  }

  get replyBytesMax(): number {
    return this.#base.replyBytesMax;
  }

  get missCount(): number {
    return this.#base.missCount;
  }

  get workLeft(): number {
    return this.#base.workLeft;
  }

  #changesIn(database: number): readonly RowChange[] {
    this.#chargeForAllChanges();
    return this.#changes.toArray().filter(({ slot }) => databaseOf(slot) === database);
  }

  keysOf(slot: Slot): readonly ScannedKey[] | undefined {
    const base = this.#isCleared(slot) ? [] : this.#base.keysOf(slot);
    const changes = this.#changesIn(databaseOf(slot));
    if (base === undefined || changes.length === 0) return base;
    const changed = new Set(changes.map(({ key }) => mapKeyOf(this.latin1(key))));
    const keys = base.filter(({ key }) => !changed.has(mapKeyOf(key)));
    for (const { slot: changeSlot, key, row } of changes) {
      if (row === null) continue;
      keys.push({ slot: hashSlotOf(slotFor(changeSlot, key)), key: this.latin1(key), expiresAtMs: row.expiresAtMs });
    }
    return keys;
  }

  keyPage(from: Slot, count: number): KeyPage | undefined {
    const page = this.#isCleared(from) ? EMPTY_LAST_PAGE : this.#base.keyPage(from, count);
    if (page === undefined) return undefined;
    const writes = this.#changes.between(from, page.end).map(({ slot, key, row }) => {
      this.charge(LISTED_KEY_WORK_BYTES + key.length);
      return { slot: hashSlotOf(slotFor(slot, key)), key: this.latin1(key), expiresAtMs: row?.expiresAtMs };
    });
    return pageAfterWrites(page, writes);
  }

  storedKeyCount(slot: Slot): number | undefined {
    if (this.#isCleared(slot)) return 0;
    return this.#base.storedKeyCount?.(slot) ?? this.#base.keyCount(slot);
  }

  keyCount(slot: Slot): number | undefined {
    const isCleared = this.#isCleared(slot);
    let count = isCleared ? 0 : this.#base.keyCount(slot);
    for (const { slot: at, key, row } of this.#changesIn(databaseOf(slot))) {
      const existed = !isCleared && this.#base.exists(at, key);
      if (count === undefined || existed === undefined) return undefined;
      // The base's count includes expired keys. Below format level 3, such a key stays counted when it is replaced.
      const wasCounted =
        existed ||
        (!isCleared &&
          rulesAt(this.level).countsReplacedExpiredKeyOnce &&
          this.#base.presenceOf?.(at, key) === "expired");
      count += (row === null ? 0 : 1) - (wasCounted ? 1 : 0);
    }
    return count;
  }

  get scripts(): Scripts {
    return this.#base.scripts;
  }

  get changes(): Iterable<RowChange> {
    return this.#changes.toArray();
  }

  prepareCommit(): Steps | undefined {
    return this.pages.bytes > stepBytesOf(this.pages.paging) ? this.pages.stage(this.#changes.toArray()) : undefined;
  }

  commit(): void {
    const changes = this.#changes.toArray();
    // The overlay of an enclosing transaction charges the changes again.
    this.chargeBuffered(-this.#chargedBytes - this.pages.bytes);
    if (this.#base.databases !== undefined) this.databases?.commit(this.#base.databases);
    this.pages.commit(changes);
    this.#base.change(changes);
    if (this.events !== undefined) this.#base.events?.append(this.events);
    if (!this.isScript) this.#base.setLookupCounts?.(this.#hits, this.#misses);
  }
}
