import {
  DATABASES,
  databaseOf,
  hashSlotOf,
  type Slot,
  type SlotRange,
  slot as toSlot,
  withDatabaseNumber,
} from "../../base/index.ts";
import { PAGE_NAME_BYTES } from "../../execution/state-machine/index.ts";
import type { KeyCursor, Keyspace, Row, RowMetadata, RowToFetch, Store } from "../../storage/store/index.ts";

/** The engine serves no other read during a step of a scan. */
const STEP_BYTES_MAX = 4 * 1024 * 1024;

/** Names a key's row or a page: one character for the database and the kind, one for the slot, and then the name. */
export type RowName = string;

export const nameOf = (slot: Slot, name: string, isPage: boolean): RowName =>
  String.fromCharCode(databaseOf(slot) + (isPage ? DATABASES : 0), hashSlotOf(slot)) + name;

export const needOf = (name: RowName): RowToFetch => ({
  slot: withDatabaseNumber(name.charCodeAt(0) % DATABASES, toSlot(name.charCodeAt(1))),
  key: name.slice(2),
  isPage: name.charCodeAt(0) >= DATABASES,
});

/** The items of the garbage collection queues are stored like pages of slot 0, but belong to no slot. */
export const isMovedPage = (nameBytes: number): boolean => nameBytes === PAGE_NAME_BYTES;

/**
 * Converts a slot of a physical database to the clients' numbering. `numbers` has the physical number of each database.
 */
export const slotForClients = (stored: Slot, numbers: readonly number[]): Slot =>
  withDatabaseNumber(numbers.indexOf(databaseOf(stored)), stored);

const hasValue = (row: RowMetadata | undefined): row is Row => row?.payload instanceof Uint8Array;

/**
 * Finds the keys and pages of a range of slots, in all databases. It misses no row that exists throughout the scan.
 */
export class RangeScan {
  readonly #found: Map<RowName, Row | undefined> = new Map();
  #foundBytes = 0;
  readonly #withValues: boolean;
  readonly #store: Store;
  readonly #keyspace: Keyspace;
  readonly #range: SlotRange;
  readonly #stepRows: number;
  /** Counts the parts that are done: the keys of database 0, its pages, the keys of database 1, and so on. */
  #part = 0;
  #after: KeyCursor | undefined;

  constructor(store: Store, keyspace: Keyspace, range: SlotRange, stepRows: number, withValues: boolean) {
    this.#withValues = withValues;
    this.#stepRows = stepRows;
    this.#store = store;
    this.#keyspace = keyspace;
    this.#range = range;
  }

  /**
   * The rows that have been found and not removed. A row that was read from the engine comes with its value, which may
   * have changed since then.
   */
  get found(): ReadonlyMap<RowName, Row | undefined> {
    return this.#found;
  }

  remove(name: RowName): void {
    this.#foundBytes -= this.#found.get(name)?.payload.length ?? 0;
    this.#found.delete(name);
  }

  get isOver(): boolean {
    return this.#part === 2 * DATABASES && this.#found.size === 0;
  }

  /**
   * Scans until there are `wanted` rows, or until a size limit is reached and there is at least one.
   * Afterwards there are rows, or the scan is over. `done` gets false if the keyspace has been dropped.
   */
  fill(wanted: number, done: (isReadable: boolean) => void): void {
    const hasEnough = this.#found.size >= wanted || this.#foundBytes >= STEP_BYTES_MAX;
    if (hasEnough || this.#part === 2 * DATABASES) return done(true);
    if (!this.#store.keyspaces.includes(this.#keyspace)) return done(false);
    const [number, ofPages] = [this.#part >> 1, this.#part % 2 === 1];
    const database = this.#keyspace.database(number);
    if (database === undefined) {
      this.#part += 1;
      return this.fill(wanted, done);
    }
    const after = this.#after ?? { slot: toSlot(this.#range.from), key: undefined };
    const range = { after, toSlot: toSlot(this.#range.to), keysMax: this.#stepRows, ofPages };
    const values = { withExpiries: this.#withValues, withRows: this.#withValues, valueBytesMax: STEP_BYTES_MAX };
    this.#store.scanKeys(database, { ...range, ...values }, (scanned) => {
      if (scanned === undefined) return done(false);
      for (const { slot, key, row } of scanned.keys) {
        if (ofPages && !isMovedPage(key.length)) continue;
        const value = hasValue(row) ? row : undefined;
        this.#found.set(nameOf(withDatabaseNumber(number, slot), key, ofPages), value);
        this.#foundBytes += value?.payload.length ?? 0;
      }
      this.#after = scanned.complete ? undefined : scanned.upTo;
      if (scanned.complete) this.#part += 1;
      this.fill(scanned.complete ? wanted : 1, done);
    });
  }
}
