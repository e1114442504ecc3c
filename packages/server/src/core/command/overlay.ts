import { assert, databaseOf, hashSlotOf, hasOwnBuffer, type Level, Pieces, type Slot } from "../base/index.ts";
import { type FoundKey, newRow, type Row, type RowHead } from "../store/index.ts";
import { OverlayValues } from "./overlay-values.ts";
import { slotFor } from "./slots.ts";
import type { CommandContext, RowChange, Scripts, TransactionRows } from "./types.ts";

/** Shorter values are copied sooner than they are asked for their buffer, which the engine then has to make. */
const COPIED_BYTES_MAX = 1_024;

/** Small, because each changed row may keep one until the command ends. */
const pieces = new Pieces(2_048);

interface Change extends RowChange {
  /** The key has had a value since the beginning, if only for a while. */
  readonly isPut: boolean;
}

/** The rows of a shard with changes that are not yet made: all or none of them will be. */
export class Overlay implements TransactionRows {
  readonly nowMs: number;
  readonly version: number;
  readonly level: Level;
  readonly values: OverlayValues;
  readonly #under: CommandContext;
  readonly own: Set<Uint8Array> = new Set();
  /** By `#nameOf`. */
  readonly #changes: Map<string, Change> = new Map();
  /** Who writes has looked for the key before. */
  #lastKey: Uint8Array | undefined;
  #lastSlot: Slot | undefined;
  #lastName = "";
  /** Of the values that the changed rows have. */
  bytes = 0;

  constructor(under: CommandContext) {
    this.#under = under;
    this.nowMs = under.nowMs;
    this.version = under.version;
    this.level = under.level;
    this.values = new OverlayValues(under);
  }

  /** Latin1 of the key; in another database than 0 behind a character that no key has. */
  #nameOf(slot: Slot, key: Uint8Array): string {
    if (key === this.#lastKey && slot === this.#lastSlot) return this.#lastName;
    const database = databaseOf(slot);
    this.#lastKey = key;
    this.#lastSlot = slot;
    this.#lastName = database === 0 ? this.latin1(key) : String.fromCharCode(0x100 + database) + this.latin1(key);
    return this.#lastName;
  }

  get(slot: Slot, key: Uint8Array, toChange = false): Row | null | undefined {
    const changed = this.#changes.get(this.#nameOf(slot, key));
    if (changed === undefined) return this.#under.get(slot, key);
    if (changed.row !== null && !toChange) this.own.delete(changed.row.payload);
    return changed.row;
  }

  head(slot: Slot, key: Uint8Array): RowHead | null | undefined {
    const changed = this.#changes.get(this.#nameOf(slot, key));
    return changed === undefined ? this.#under.head(slot, key) : changed.row;
  }

  usesOf(): undefined {
    return undefined;
  }

  exists(slot: Slot, key: Uint8Array): boolean | undefined {
    const changed = this.#changes.get(this.#nameOf(slot, key));
    return changed === undefined ? this.#under.exists(slot, key) : changed.row !== null;
  }

  put(slot: Slot, key: Uint8Array, row: Row): void {
    const { payload } = row;
    this.#under.walk(payload.length);
    // A later command may answer with these bytes, and the reply outlives the entry that they came with. A value that was
    // made by a command, or stands in a row, is no view of it.
    const isWhole = this.own.has(payload) || (payload.length >= COPIED_BYTES_MAX && hasOwnBuffer(payload));
    this.#change(slot, key, isWhole ? row : newRow(row.kind, row.expiresAtMs, row.version, pieces.copy(payload)));
  }

  #change(slot: Slot, key: Uint8Array, row: Row | null): void {
    const name = this.#nameOf(slot, key);
    const known = this.#changes.get(name);
    const before = known?.row?.payload;
    if (before !== undefined && before !== row?.payload) this.own.delete(before);
    this.bytes += (row?.payload.length ?? 0) - (before?.length ?? 0);
    const isPut = row !== null || known?.isPut === true;
    // Clients that wait for keys are served in the order in which these came to have something, not in that of earlier DELs.
    if (isPut && known?.isPut === false) this.#changes.delete(name);
    this.#changes.set(name, { slot, key, row, isPut });
  }

  delete(slot: Slot, key: Uint8Array): boolean {
    const before = this.exists(slot, key);
    // Who has met a limit has no effect, whatever it answers.
    assert(before !== undefined || !this.walk(0), "it is known whether a row exists when a command deletes it");
    this.#change(slot, key, null);
    return before === true;
  }

  change(changes: readonly RowChange[]): void {
    for (const { slot, key, row } of changes) this.#change(slot, key, row);
  }

  lives(endsAtMs: number): boolean {
    return this.#under.lives(endsAtMs);
  }

  slotIn(database: number, slot: Slot): Slot {
    return this.#under.slotIn(database, slot);
  }

  lastSwapOf(slot: Slot): number {
    return this.#under.lastSwapOf(slot);
  }

  latin1(bytes: Uint8Array): string {
    return this.#under.latin1(bytes);
  }

  lengthOf(slot: Slot, key: Uint8Array): number | undefined {
    const changed = this.#changes.get(this.#nameOf(slot, key));
    return changed === undefined ? this.#under.lengthOf(slot, key) : (changed.row?.payload.length ?? 0);
  }

  walk(bytes: number): boolean {
    return this.#under.walk(bytes);
  }

  get workLeft(): number {
    return this.#under.workLeft;
  }

  #changesIn(database: number): readonly RowChange[] {
    return [...this.#changes.values()].filter(({ slot }) => databaseOf(slot) === database);
  }

  keysOf(slot: Slot): readonly FoundKey[] | undefined {
    const under = this.#under.keysOf(slot);
    const changes = this.#changesIn(databaseOf(slot));
    if (under === undefined || changes.length === 0) return under;
    const changed = new Set(changes.map(({ key }) => this.latin1(key)));
    const keys = under.filter(({ key }) => !changed.has(key));
    for (const { slot: given, key, row } of changes) {
      if (row === null) continue;
      keys.push({ slot: hashSlotOf(slotFor(given, key)), key: this.latin1(key), expiresAtMs: row.expiresAtMs });
    }
    return keys;
  }

  keyCount(slot: Slot): number | undefined {
    let count = this.#under.keyCount(slot);
    for (const { slot: at, key, row } of this.#changesIn(databaseOf(slot))) {
      const before = this.#under.exists(at, key);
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
    this.values.commit(changes);
    this.#under.change(changes);
  }
}
