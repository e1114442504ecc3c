import { databaseOf, hashSlotOf, mapKeyOf, SLOT_COUNT, type Slot } from "../../../../base/index.ts";
import type { ScannedKey } from "../../../../storage/store/index.ts";

/**
 * In a transaction or script, KEYS and RANDOMKEY work only if the database has at most this many keys, and SCAN only if
 * each slot has. No writes are applied while the keys are read.
 */
export const LISTED_KEYS_MAX = 100_000;
/** The cost that these commands are charged per key, in addition to pattern matching. */
export const LISTED_KEY_WORK_BYTES = 256;

/** The keys of consecutive hash slots, including expired keys that have not been deleted yet. */
export interface KeyPage {
  readonly keys: readonly ScannedKey[];
  /** The first hash slot after the page. */
  readonly end: number;
}

export const EMPTY_LAST_PAGE: KeyPage = { keys: [], end: SLOT_COUNT };

/** A write that the store does not have yet. A deletion has no expiry time. */
export interface KeyWrite extends Omit<ScannedKey, "expiresAtMs"> {
  readonly expiresAtMs: number | undefined;
}

/** Returns the page as it is after the writes to its slots. They do not move its end. */
export function pageAfterWrites(page: KeyPage, writes: readonly KeyWrite[]): KeyPage {
  if (writes.length === 0) return page;
  const written = new Set(writes.map(({ key }) => mapKeyOf(key)));
  const keys = page.keys.filter(({ key }) => !written.has(mapKeyOf(key)));
  for (const { slot, key, expiresAtMs } of writes) if (expiresAtMs !== undefined) keys.push({ slot, key, expiresAtMs });
  return { keys, end: page.end };
}

/** Groups items by database and hash slot, so that a page visits only its own. */
export class SlotIndex<Item> {
  readonly #items: Map<number, Item[]> = new Map();

  add(slot: Slot, item: Item): void {
    const at = databaseOf(slot) * SLOT_COUNT + hashSlotOf(slot);
    const items = this.#items.get(at);
    if (items === undefined) this.#items.set(at, [item]);
    else items.push(item);
  }

  /** Returns the items from the slot `from` up to, but excluding, the hash slot `end` of the same database. */
  between(from: Slot, end: number): Item[] {
    const found: Item[] = [];
    const base = databaseOf(from) * SLOT_COUNT;
    for (let at: number = hashSlotOf(from); at < end; at += 1) {
      const items = this.#items.get(base + at);
      if (items !== undefined) for (const item of items) found.push(item);
    }
    return found;
  }
}
