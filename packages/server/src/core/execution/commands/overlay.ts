import {
  assert,
  BumpAllocator,
  canRetainWithoutCopy,
  databaseOf,
  hashSlotOf,
  LEVEL_3,
  type Level,
  mapKeyOf,
  type Slot,
} from "../../base/index.ts";
import { newRow, type Row, type RowMetadata, type ScannedKey } from "../../storage/store/index.ts";
import type { EventRecorder, Presence } from "./events/types.ts";
import { OverlayDatabases } from "./overlay-databases.ts";
import { OverlayPages } from "./overlay-pages.ts";
import { slotFor } from "./slots.ts";
import type { CommandContext, RowChange, Scripts, TransactionRows } from "./types.ts";

/**
 * Shorter payloads are always copied. That is faster than inspecting their `buffer`, which V8 would first have to
 * allocate.
 */
const COPIED_BYTES_MAX = 1_024;

/** The memory that a buffered change takes, in addition to its payload and two copies of its key. */
const CHANGE_BYTES = 256;
/** The work of visiting one buffered change. */
const CHANGE_VISIT_WORK_BYTES = 64;

/** The chunks are small, because each changed row may keep one alive until the command ends. */
const pieces = new BumpAllocator(2_048);

interface Change extends RowChange {
  /** True if the transaction has written a value to the key, even if it deleted the key afterwards. */
  readonly isPut: boolean;
}

/** Buffers the writes of a transaction or script on top of another context, so that all or none of them are applied. */
export class Overlay implements TransactionRows {
  readonly nowMs: number;
  readonly version: number;
  readonly level: Level;
  readonly pages: OverlayPages;
  readonly databases: OverlayDatabases | undefined;
  readonly events: EventRecorder | undefined;
  readonly #under: CommandContext;
  readonly mutablePayloads: Set<Uint8Array> = new Set();
  /** Indexed by `#nameOf`. */
  readonly #changes: Map<string, Change> = new Map();
  /** Caches the last result of `#nameOf`, because a write usually follows a lookup of the same key. */
  #lastKey: Uint8Array | undefined;
  #lastSlot: Slot | undefined;
  #lastMapKey = "";
  /** The total length of the buffered payloads. */
  bytes = 0;
  /** The memory that the command has been charged for the buffered rows. */
  #chargedBytes = 0;

  constructor(under: CommandContext) {
    this.#under = under;
    this.nowMs = under.nowMs;
    this.version = under.version;
    this.level = under.level;
    this.events = under.events?.nested();
    this.pages = new OverlayPages(under);
    this.databases = under.databases && new OverlayDatabases(under, (database) => this.#discard(database));
  }

  /** DBSIZE, KEYS and FLUSHDB visit all changes, and a script can call them in a loop. */
  #chargeForAllChanges(): void {
    if (this.level >= LEVEL_3) this.charge(this.#changes.size * CHANGE_VISIT_WORK_BYTES);
  }

  #discard(database: number): void {
    this.#chargeForAllChanges();
    for (const [name, { slot }] of this.#changes) if (databaseOf(slot) === database) this.#changes.delete(name);
  }

  #isCleared(slot: Slot): boolean {
    return this.databases?.isCleared(slot) === true;
  }

  escalate(): boolean {
    return this.#under.escalate?.() === true;
  }

  /**
   * Returns the key as Latin-1 text. Outside database 0, a character above 0xff is prepended to identify the database.
   */
  #mapKeyOf(slot: Slot, key: Uint8Array): string {
    if (key === this.#lastKey && slot === this.#lastSlot) return this.#lastMapKey;
    const database = databaseOf(slot);
    this.#lastKey = key;
    this.#lastSlot = slot;
    const name = mapKeyOf(this.latin1(key));
    this.#lastMapKey = database === 0 ? name : String.fromCharCode(0x100 + database) + name;
    return this.#lastMapKey;
  }

  get(slot: Slot, key: Uint8Array, isForUpdate = false): Row | null | undefined {
    const changed = this.#changes.get(this.#mapKeyOf(slot, key));
    if (changed === undefined) return this.#isCleared(slot) ? null : this.#under.get(slot, key);
    if (changed.row !== null && !isForUpdate) this.mutablePayloads.delete(changed.row.payload);
    return changed.row;
  }

  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined {
    const changed = this.#changes.get(this.#mapKeyOf(slot, key));
    if (changed !== undefined) return changed.row;
    return this.#isCleared(slot) ? null : this.#under.metadata(slot, key);
  }

  accessCountOf(): undefined {
    return undefined;
  }

  exists(slot: Slot, key: Uint8Array): boolean | undefined {
    const changed = this.#changes.get(this.#mapKeyOf(slot, key));
    return changed === undefined ? !this.#isCleared(slot) && this.#under.exists(slot, key) : changed.row !== null;
  }

  put(slot: Slot, key: Uint8Array, row: Row): void {
    const { payload } = row;
    this.#under.charge(payload.length);
    // A payload that is a view of the log entry must be copied, because a later command may put it into a reply, which
    // outlives the entry. A payload with a buffer of its own is not such a view.
    const isWhole =
      this.mutablePayloads.has(payload) || (payload.length >= COPIED_BYTES_MAX && canRetainWithoutCopy(payload));
    this.#buffer(slot, key, isWhole ? row : newRow(row.kind, row.expiresAtMs, row.version, pieces.copy(payload)));
  }

  #buffer(slot: Slot, key: Uint8Array, row: Row | null): void {
    this.events?.changing(slot, key, row !== null);
    const name = this.#mapKeyOf(slot, key);
    const known = this.#changes.get(name);
    const before = known?.row?.payload;
    if (before !== undefined && before !== row?.payload) this.mutablePayloads.delete(before);
    const growth = (row?.payload.length ?? 0) - (before?.length ?? 0);
    this.bytes += growth;
    const charged = known === undefined ? growth + CHANGE_BYTES + 2 * key.length : growth;
    this.#chargedBytes += charged;
    this.chargeBuffered(charged);
    const isPut = row !== null || known?.isPut === true;
    // Blocked clients are served in the order in which keys received data, so an earlier DEL must not fix the key's
    // position.
    if (isPut && known?.isPut === false) this.#changes.delete(name);
    this.#changes.set(name, { slot, key, row, isPut });
  }

  delete(slot: Slot, key: Uint8Array): boolean {
    const before = this.exists(slot, key);
    // A command that has exceeded its work limit is discarded, so the result does not matter in that case.
    assert(before !== undefined || !this.charge(0), "a command looks up a key before it deletes the key");
    this.#buffer(slot, key, null);
    return before === true;
  }

  change(changes: readonly RowChange[]): void {
    for (const { slot, key, row } of changes) this.#buffer(slot, key, row);
  }

  isUnexpired(expiresAtMs: number): boolean {
    return this.#under.isUnexpired(expiresAtMs);
  }

  slotIn(database: number, slot: Slot): Slot {
    return (this.databases ?? this.#under).slotIn(database, slot);
  }

  lastSwapOf(slot: Slot): number {
    return this.#under.lastSwapOf(slot);
  }

  latin1(bytes: Uint8Array): string {
    return this.#under.latin1(bytes);
  }

  lengthOf(slot: Slot, key: Uint8Array): number | undefined {
    const changed = this.#changes.get(this.#mapKeyOf(slot, key));
    if (changed !== undefined) return changed.row?.payload.length ?? 0;
    return this.#isCleared(slot) ? 0 : this.#under.lengthOf(slot, key);
  }

  presenceOf(slot: Slot, key: Uint8Array): Presence | undefined {
    const changed = this.#changes.get(this.#mapKeyOf(slot, key));
    if (changed !== undefined) return changed.row === null ? "absent" : "present";
    return this.#isCleared(slot) ? "absent" : this.#under.presenceOf?.(slot, key);
  }

  charge(bytes: number): boolean {
    return this.#under.charge(bytes);
  }

  chargeBuffered(bytes: number): void {
    this.#under.chargeBuffered?.(bytes);
  }

  get replyBytesMax(): number {
    return this.#under.replyBytesMax;
  }

  get workLeft(): number {
    return this.#under.workLeft;
  }

  #changesIn(database: number): readonly RowChange[] {
    this.#chargeForAllChanges();
    return [...this.#changes.values()].filter(({ slot }) => databaseOf(slot) === database);
  }

  keysOf(slot: Slot): readonly ScannedKey[] | undefined {
    const under = this.#isCleared(slot) ? [] : this.#under.keysOf(slot);
    const changes = this.#changesIn(databaseOf(slot));
    if (under === undefined || changes.length === 0) return under;
    const changed = new Set(changes.map(({ key }) => mapKeyOf(this.latin1(key))));
    const keys = under.filter(({ key }) => !changed.has(mapKeyOf(key)));
    for (const { slot: given, key, row } of changes) {
      if (row === null) continue;
      keys.push({ slot: hashSlotOf(slotFor(given, key)), key: this.latin1(key), expiresAtMs: row.expiresAtMs });
    }
    return keys;
  }

  keyCount(slot: Slot): number | undefined {
    const isCleared = this.#isCleared(slot);
    let count = isCleared ? 0 : this.#under.keyCount(slot);
    for (const { slot: at, key, row } of this.#changesIn(databaseOf(slot))) {
      const before = !isCleared && this.#under.exists(at, key);
      if (count === undefined || before === undefined) return undefined;
      count += (row === null ? 0 : 1) - (before ? 1 : 0);
    }
    return count;
  }

  get scripts(): Scripts {
    return this.#under.scripts;
  }

  get changes(): Iterable<RowChange> {
    return this.#changes.values();
  }

  commit(): void {
    const changes = [...this.#changes.values()];
    // The overlay of an enclosing transaction charges the changes again.
    this.chargeBuffered(-this.#chargedBytes - this.pages.bytes);
    if (this.#under.databases !== undefined) this.databases?.commit(this.#under.databases);
    this.pages.commit(changes);
    this.#under.change(changes);
    if (this.events !== undefined) this.#under.events?.append(this.events);
  }
}
