import { databaseOf, mapKeyOf, type Slot } from "../../../../base/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import type { RowChange } from "../../types.ts";
import { slotFor } from "../arguments/slots.ts";
import { SlotIndex } from "./key-page.ts";

/**
 * Up to this many changes, a lookup compares the key with each of them. Most transactions and scripts stay below it,
 * and so never convert a key to a string.
 */
const SCANNED_CHANGES_MAX = 16;

/** The buffered write of one key. */
export class Change implements Required<RowChange> {
  slot: Slot;
  readonly key: Uint8Array;
  row: Row | null = null;
  hasExisted = false;
  /** Like `hasExisted`, but without the values that a nested script has deleted again. It orders the changes. */
  isPut = false;
  /** The change's index in the list of `OverlayChanges`. */
  position = 0;

  constructor(slot: Slot, key: Uint8Array) {
    this.slot = slot;
    this.key = key;
  }
}

/** The changes of an overlay, one per key, in the order in which they are applied. */
export class OverlayChanges {
  size = 0;
  readonly #strings: { latin1(bytes: Uint8Array): string };
  /** A change that has moved to the end leaves a gap. */
  #list: (Change | undefined)[] = [];
  /** Indexed by `#mapKeyOf`. It exists only while the list is too long to be scanned. */
  #index: Map<string, Change> | undefined = undefined;
  /** It exists only once a SCAN has needed it. */
  #bySlot: SlotIndex<Change> | undefined = undefined;
  /** The last lookup is remembered, because a write usually follows a lookup of the same key. */
  #lastKey: Uint8Array | undefined = undefined;
  #lastDatabase = 0;
  #lastFound: Change | undefined = undefined;
  #lastMapKey = "";

  constructor(strings: { latin1(bytes: Uint8Array): string }) {
    this.#strings = strings;
  }

  find(slot: Slot, key: Uint8Array): Change | undefined {
    if (this.size === 0) return undefined;
    const database = databaseOf(slot);
    if (key === this.#lastKey && database === this.#lastDatabase) return this.#lastFound;
    this.#lastKey = key;
    this.#lastDatabase = database;
    if (this.#index === undefined) this.#lastFound = this.#scan(database, key);
    else {
      this.#lastMapKey = this.#mapKeyOf(database, key);
      this.#lastFound = this.#index.get(this.#lastMapKey);
    }
    return this.#lastFound;
  }

  #scan(database: number, key: Uint8Array): Change | undefined {
    const list = this.#list;
    for (let i = 0; i < list.length; i += 1) {
      const change = list[i];
      if (change !== undefined && isSameKey(change.key, key) && databaseOf(change.slot) === database) return change;
    }
    return undefined;
  }

  /** Adds a change without a row. Call it directly after `find` has found none for this key. */
  add(slot: Slot, key: Uint8Array): Change {
    const change = new Change(slot, key);
    this.#append(change);
    this.size += 1;
    this.#bySlot?.add(slotFor(slot, key), change);
    this.#lastKey = key;
    this.#lastDatabase = databaseOf(slot);
    this.#lastFound = change;
    if (this.#index !== undefined) this.#index.set(this.#lastMapKey, change);
    else if (this.size > SCANNED_CHANGES_MAX) this.#buildIndex();
    return change;
  }

  moveToEnd(change: Change): void {
    this.#list[change.position] = undefined;
    this.#append(change);
  }

  #append(change: Change): void {
    change.position = this.#list.length;
    this.#list.push(change);
  }

  /** Removes the changes for which `isKept` returns false. */
  retain(isKept: (change: Change) => boolean): void {
    const all = this.toArray();
    this.#list = [];
    for (const change of all) {
      if (isKept(change)) this.#append(change);
      else this.#index?.delete(this.#mapKeyOf(databaseOf(change.slot), change.key));
    }
    this.size = this.#list.length;
    this.#bySlot = undefined;
    if (this.size === 0) this.#index = undefined;
    this.#lastKey = undefined;
  }

  toArray(): Change[] {
    return this.#list.filter((change) => change !== undefined);
  }

  /** See `SlotIndex.between`. */
  between(from: Slot, end: number): Change[] {
    if (this.size === 0) return [];
    if (this.#bySlot === undefined) {
      this.#bySlot = new SlotIndex();
      for (const change of this.toArray()) this.#bySlot.add(slotFor(change.slot, change.key), change);
    }
    return this.#bySlot.between(from, end);
  }

  #buildIndex(): void {
    this.#index = new Map(
      this.toArray().map((change) => [this.#mapKeyOf(databaseOf(change.slot), change.key), change]),
    );
  }

  /** The key's bytes as Latin-1 text. Outside database 0, a first character above 0xff identifies the database. */
  #mapKeyOf(database: number, key: Uint8Array): string {
    const name = mapKeyOf(this.#strings.latin1(key));
    return database === 0 ? name : String.fromCharCode(0x100 + database) + name;
  }
}

/** Compares from the last byte on, because the keys of one script often share a prefix. */
function isSameKey(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  for (let at = one.length - 1; at >= 0; at -= 1) if (one[at] !== other[at]) return false;
  return true;
}
