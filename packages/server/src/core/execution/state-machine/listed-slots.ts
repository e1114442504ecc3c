/** Holds the key names from which SCAN makes its pages within a transaction or script. */

import { databaseOf, hashSlotOf, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { ScannedKey } from "../../storage/store/index.ts";
import { err, type KeyPage, LISTED_KEYS_MAX, type Reply } from "../commands/index.ts";
import { LISTED_LONG_KEYS_BYTES_MAX } from "./listed-keys.ts";

/** A page examines at least this many keys. With Redis' default of 10, a loop would need a call for each slot. */
export const PAGE_KEYS_MIN = 1_000;
/** A page, and a listing of slots, end with the slot in which they reach this size. */
export const LISTING_BYTES_TARGET: number = 32 * 1024 * 1024;
/** The memory of a listed key, in addition to its name. */
const KEY_OVERHEAD_BYTES = 16;
/** Each miss restarts the command. To keep a loop linear, a listing has this many times the slots that it has passed. */
const READ_AHEAD_FACTOR = 7;
const READ_AHEAD_KEYS_MAX = 1_000_000;
/** Slots differ in size, so a listing has this many times the slots that a page needs on average. */
const PAGE_MARGIN = 1.25;

export const SLOT_TOO_LARGE: Reply = err(
  `SCAN works in a transaction or script only if each hash slot has at most ${LISTED_KEYS_MAX} keys, and at most ${LISTED_LONG_KEYS_BYTES_MAX} bytes of keys that are longer than 1 KiB; nothing was done. Find the keys with SCAN beforehand, or use more hash tags.`,
);

/** The stored keys of one hash slot. They are packed, because a loop holds those of the whole database. */
export interface SlotKeys {
  /** All names, concatenated. */
  readonly names: string;
  readonly lengths: readonly number[];
  /** It is empty if no key has an expiry time. */
  readonly expiries: readonly number[];
}

/** Every empty slot is this object. */
export const NO_SLOT_KEYS: SlotKeys = { names: "", lengths: [], expiries: [] };

export const packSlotKeys = (keys: readonly ScannedKey[]): SlotKeys =>
  keys.length === 0
    ? NO_SLOT_KEYS
    : {
        names: keys.map(({ key }) => key).join(""),
        lengths: keys.map(({ key }) => key.length),
        expiries: keys.some(({ expiresAtMs }) => expiresAtMs > 0) ? keys.map(({ expiresAtMs }) => expiresAtMs) : [],
      };

/** A slot that exceeds the limits is null, and ends its listing. */
export const slotKeysBytes = (keys: SlotKeys | null): number =>
  keys === null ? LISTING_BYTES_TARGET : keys.names.length + keys.lengths.length * KEY_OVERHEAD_BYTES;

/** Asks for the hash slots from `from` up to, but excluding, `end`. */
export interface SlotsToList {
  readonly database: number;
  readonly from: number;
  readonly end: number;
}

/** The keys of at least the first of the wanted slots. */
export type SlotListing = readonly (SlotKeys | null)[];

/** The number of a physical database, for all its keys, or some of its slots. */
export type KeysToList = number | SlotsToList;

/** The answer to `KeysToList`. */
export type KeyList =
  | { readonly database: number; readonly keys: readonly ScannedKey[] }
  | { readonly slots: SlotsToList; readonly listing: SlotListing };

export interface StoredPage extends KeyPage {
  /** The memory that the page's slots take until the command is done. */
  readonly bytes: number;
}

/** Both arrays are indexed by hash slot. */
interface ListedDatabase {
  readonly slots: (SlotKeys | null | undefined)[];
  /** For each slot that a page has used, the number of consecutive used slots that end with it. */
  readonly runLengths: Uint16Array;
}

/** The slots that have been listed for one command or cross-shard batch. Pages do not depend on how they arrived. */
export class ListedSlots {
  readonly #databases: ListedDatabase[] = [];

  #database(number: number): ListedDatabase {
    this.#databases[number] ??= { slots: new Array(SLOT_COUNT), runLengths: new Uint16Array(SLOT_COUNT) };
    return this.#databases[number];
  }

  add({ database, from }: SlotsToList, listing: SlotListing): void {
    const { slots } = this.#database(database);
    for (let at = 0; at < listing.length; at += 1) slots[from + at] = listing[at];
  }

  /** Returns the slots up to the target size, or the slots that must be listed first. */
  listing(wanted: SlotsToList): SlotListing | SlotsToList {
    const { slots } = this.#database(wanted.database);
    const listing: (SlotKeys | null)[] = [];
    for (let at = wanted.from, bytes = 0; at < wanted.end && bytes < LISTING_BYTES_TARGET; at += 1) {
      const keys = slots[at];
      if (keys === undefined) return { ...wanted, from: at };
      listing.push(keys);
      bytes += slotKeysBytes(keys);
    }
    return listing;
  }

  /**
   * Returns a page, null if one of its slots is too large, or the slots that must be listed first. `keyCount` is the
   * number of stored keys in the database.
   */
  page(from: Slot, count: number, keyCount: number): StoredPage | SlotsToList | null {
    if (keyCount === 0) return { keys: [], end: SLOT_COUNT, bytes: 0 };
    const database = databaseOf(from);
    const { slots, runLengths } = this.#database(database);
    const keys: ScannedKey[] = [];
    let bytes = 0;
    let end: number = hashSlotOf(from);
    for (; end < SLOT_COUNT && keys.length < count && bytes < LISTING_BYTES_TARGET; end += 1) {
      const slotKeys = slots[end];
      if (slotKeys === null) return null;
      const passed = end === 0 ? 0 : (runLengths[end - 1] ?? 0);
      if (slotKeys === undefined)
        return { database, from: end, end: Math.min(end + slotsToRead(count, keyCount, passed), SLOT_COUNT) };
      runLengths[end] = passed + 1;
      unpack(slotKeys, end as Slot, keys);
      bytes += slotKeysBytes(slotKeys);
    }
    return { keys, end, bytes };
  }
}

function slotsToRead(count: number, keyCount: number, passedSlots: number): number {
  const slotsPerKey = SLOT_COUNT / keyCount;
  const ahead = Math.min(passedSlots * READ_AHEAD_FACTOR, READ_AHEAD_KEYS_MAX * slotsPerKey);
  return Math.ceil(Math.max(count * PAGE_MARGIN * slotsPerKey, ahead));
}

function unpack({ names, lengths, expiries }: SlotKeys, slot: Slot, into: ScannedKey[]): void {
  for (let at = 0, start = 0; at < lengths.length; at += 1) {
    const end = start + (lengths[at] as number);
    into.push({ slot, key: names.slice(start, end), expiresAtMs: expiries[at] ?? 0 });
    start = end;
  }
}
