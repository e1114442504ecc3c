/** The items of the queue of unlinked pages, and the limits of one garbage collection step. */

import { ByteReader, ByteWriter, putU32BigEndian, type Slot } from "../../base/index.ts";
import type { UnlinkedPage } from "../../storage/btree/index.ts";

/** An item of a garbage collection queue is named by its number. */
const ITEM_NAME_BYTES = 8;
/** One garbage collection step reads at most this many pages. */
const GC_STEP_READS_MAX = 512;
/** A step reads no further page once it has found this many to delete. One page has up to 454 children. */
const GC_STEP_PAGES_MAX = 4_096;

export function itemName(number: number): Uint8Array {
  const name = new Uint8Array(ITEM_NAME_BYTES);
  putU32BigEndian(name, 0, Math.floor(number / 2 ** 32));
  putU32BigEndian(name, 4, number % 2 ** 32);
  return name;
}

export interface Cut {
  readonly slot: Slot;
  readonly valueId: number;
  readonly pages: readonly UnlinkedPage[];
}

/** What remains of a queue item after a step, and the pages that the step deletes. */
export interface Cleared {
  readonly cut: Cut;
  readonly gone: readonly number[];
}

export interface GcWork {
  reads: number;
  pages: number;
  isMissing: boolean;
}

export const isEnough = ({ reads, pages }: GcWork): boolean => reads >= GC_STEP_READS_MAX || pages >= GC_STEP_PAGES_MAX;

const HAS_MORE = 1;
const HAS_OVERFLOW_PAGES = 2;

/** The format is u32 slot · u64 value id · (u32 page · u8 flags) for each page. */
export function encodeCut({ slot, valueId, pages }: Cut): Uint8Array {
  const out = new ByteWriter(12 + pages.length * 5);
  out.u32(slot);
  out.u64(valueId);
  for (const { page, mayHaveLinks, hasOverflowPages } of pages) {
    out.u32(page);
    out.u8((mayHaveLinks ? HAS_MORE : 0) | (hasOverflowPages ? HAS_OVERFLOW_PAGES : 0));
  }
  return out.copy();
}

export function decodeCut(bytes: Uint8Array): Cut {
  const input = new ByteReader(bytes);
  const slot = input.u32() as Slot;
  const valueId = input.u64();
  const pages: UnlinkedPage[] = [];
  while (input.remaining > 0) {
    const page = input.u32();
    const flags = input.u8();
    pages.push({ page, mayHaveLinks: (flags & HAS_MORE) !== 0, hasOverflowPages: (flags & HAS_OVERFLOW_PAGES) !== 0 });
  }
  return { slot, valueId, pages };
}
