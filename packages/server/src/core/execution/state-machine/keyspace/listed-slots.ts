/** Holds the key names from which SCAN makes its pages within a transaction or script. */

import { databaseOf, hashSlotOf, SLOT_COUNT, type Slot } from "../../../base/index.ts";
import type { ScannedKey } from "../../../storage/store/index.ts";
import { err, type KeyPage, LISTED_KEY_WORK_BYTES, LISTED_KEYS_MAX, type Reply } from "../../commands/index.ts";
import { LISTED_LONG_KEYS_BYTES_MAX } from "./listed-keys.ts";

/** A page examines at least this many keys. With Redis' default of 10, a loop would need a call for each slot. */
export const PAGE_KEYS_MIN = 1_000;
/** A page, and a listing of slots, end with the slot in which they reach this size. */
export const LISTING_BYTES_TARGET: number = 32 * 1024 * 1024;
/** The memory of a listed key, in addition to its name. */
const KEY_OVERHEAD_BYTES = 16;
/**
 * Each miss restarts the command. To keep it linear, a listing has this many times the slots of the earlier ones, but
 * costs at most this many times the work of the aborted run.
 */
const READ_AHEAD_FACTOR = 7;
const READ_AHEAD_KEYS_MAX = 1_000_000;
/** Reading ahead stops while this much memory is taken by slots that no page has used, and that are thus not charged. */
const UNUSED_BYTES_MAX: number = 8 * LISTING_BYTES_TARGET;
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
  /** 1 for each slot that a page has used. */
  readonly isUsed: Uint8Array;
  listedSlots: number;
  listedBytes: number;
}

/** The slots that have been listed for one command or cross-shard batch. Pages do not depend on how they arrived. */
export class ListedSlots {
  readonly #databases: ListedDatabase[] = [];
  #unusedBytes = 0;

  #database(number: number): ListedDatabase {
    this.#databases[number] ??= {
      slots: new Array(SLOT_COUNT),
      isUsed: new Uint8Array(SLOT_COUNT),
      listedSlots: 0,
      listedBytes: 0,
    };
    return this.#databases[number];
  }

  add({ database, from }: SlotsToList, listing: SlotListing): void {
    const listed = this.#database(database);
    for (const [at, keys] of listing.entries()) {
      if (listed.slots[from + at] !== undefined) continue;
      listed.slots[from + at] = keys;
      const bytes = keys === null ? 0 : slotKeysBytes(keys);
      listed.listedSlots += 1;
      listed.listedBytes += bytes;
      this.#unusedBytes += bytes;
    }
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
   * number of stored keys in the database, and `workBytes` the work of the command's run so far.
   */
  page(from: Slot, count: number, keyCount: number, workBytes: number): StoredPage | SlotsToList | null {
    if (keyCount === 0) return { keys: [], end: SLOT_COUNT, bytes: 0 };
    const database = databaseOf(from);
    const { slots, isUsed } = this.#database(database);
    const keys: ScannedKey[] = [];
    let bytes = 0;
    let end: number = hashSlotOf(from);
    for (; end < SLOT_COUNT && keys.length < count && bytes < LISTING_BYTES_TARGET; end += 1) {
      const slotKeys = slots[end];
      if (slotKeys === null) return null;
      if (slotKeys === undefined) return this.#slotsToList(database, end, count, keyCount, workBytes);
      if (isUsed[end] === 0) this.#unusedBytes -= slotKeysBytes(slotKeys);
      isUsed[end] = 1;
      unpack(slotKeys, end as Slot, keys);
      bytes += slotKeysBytes(slotKeys);
    }
    return { keys, end, bytes };
  }

  /**
   * Chooses the slots to list when `missing` is not listed. The cursors of a script may come in any order. Slots that
   * cannot follow `missing`, because those are listed or do not exist, are therefore taken from before it.
   */
  #slotsToList(database: number, missing: number, count: number, keyCount: number, workBytes: number): SlotsToList {
    const { slots, listedSlots, listedBytes } = this.#database(database);
    const slotsPerKey = SLOT_COUNT / keyCount;
    const keysAhead = Math.min((READ_AHEAD_FACTOR * workBytes) / LISTED_KEY_WORK_BYTES, READ_AHEAD_KEYS_MAX);
    const mayReadAhead = this.#unusedBytes < UNUSED_BYTES_MAX;
    const ahead = mayReadAhead ? Math.ceil(Math.min(READ_AHEAD_FACTOR * listedSlots, keysAhead * slotsPerKey)) : 0;
    const ofPage = Math.ceil(count * PAGE_MARGIN * slotsPerKey);
    let end = Math.min(missing + Math.max(ofPage, ahead), SLOT_COUNT);
    while (slots[end - 1] !== undefined) end -= 1;
    // A listing ends early at its target size, and should have reached `missing` by then.
    const beforeMax = Math.floor((LISTING_BYTES_TARGET * listedSlots) / (PAGE_MARGIN * listedBytes + 1));
    let from = missing - Math.min(Math.max(0, ahead - (end - missing)), beforeMax, missing);
    while (slots[from] !== undefined) from += 1;
    return { database, from, end };
  }
}

function unpack({ names, lengths, expiries }: SlotKeys, slot: Slot, into: ScannedKey[]): void {
  for (let at = 0, start = 0; at < lengths.length; at += 1) {
    const end = start + (lengths[at] as number);
    into.push({ slot, key: names.slice(start, end), expiresAtMs: expiries[at] ?? 0 });
    start = end;
  }
}
