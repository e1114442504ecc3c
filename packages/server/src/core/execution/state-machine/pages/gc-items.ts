/** The format of the items in the garbage collection queues (`page-garbage.ts`). Each item is stored like a page. */

import {
  ByteReader,
  ByteWriter,
  putU32BigEndian,
  type Slot,
  slot as toSlot,
  withDatabaseNumber,
} from "../../../base/index.ts";
import type { UnlinkedPage } from "../../../storage/btree/index.ts";

/** An item is named by its number in the queue. The name is shorter than that of a page, so the two cannot collide. */
const ITEM_NAME_BYTES = 8;

/** The items of a database's queue are stored in its hash slot 0, whichever slots their pages are in. */
export const gcItemSlot = (database: number): Slot => withDatabaseNumber(database, toSlot(0));

export function gcItemName(number: number): Uint8Array {
  const name = new Uint8Array(ITEM_NAME_BYTES);
  putU32BigEndian(name, 0, Math.floor(number / 2 ** 32));
  putU32BigEndian(name, 4, number % 2 ** 32);
  return name;
}

/** Subtrees of one value that are no longer in use, given by their root pages. */
export interface GcItem {
  readonly slot: Slot;
  readonly valueId: number;
  readonly pages: readonly UnlinkedPage[];
}

const MAY_HAVE_LINKS = 1;
const HAS_OVERFLOW_PAGES = 2;

/** The format is u32 slot · u64 value id · (u32 page · u8 flags) for each page. */
export function encodeGcItem({ slot, valueId, pages }: GcItem): Uint8Array {
  const out = new ByteWriter(12 + pages.length * 5);
  out.u32(slot);
  out.u64(valueId);
  for (const { page, mayHaveLinks, hasOverflowPages } of pages) {
    out.u32(page);
    out.u8((mayHaveLinks ? MAY_HAVE_LINKS : 0) | (hasOverflowPages ? HAS_OVERFLOW_PAGES : 0));
  }
  return out.copy();
}

export function decodeGcItem(bytes: Uint8Array): GcItem {
  const input = new ByteReader(bytes);
  const slot = input.u32() as Slot;
  const valueId = input.u64();
  const pages: UnlinkedPage[] = [];
  while (input.remaining > 0) {
    const page = input.u32();
    const flags = input.u8();
    pages.push({
      page,
      mayHaveLinks: (flags & MAY_HAVE_LINKS) !== 0,
      hasOverflowPages: (flags & HAS_OVERFLOW_PAGES) !== 0,
    });
  }
  return { slot, valueId, pages };
}
