import { LEVEL_3, type Slot } from "../../base/index.ts";
import { newRow, type Row, RowKind } from "../../store/index.ts";
import { identifyingIdOf, idOf, markIdExclusive, pagesBelow, valuePages, withId } from "../../tree/index.ts";
import type { CommandContext } from "../types.ts";

/**
 * Reads every page of a collection. If `read` returns undefined for any page, so does this function, but only after it
 * has tried all reachable pages.
 */
export function allPages(
  payload: Uint8Array,
  read: (page: number) => Uint8Array | undefined,
): Map<number, Uint8Array> | undefined {
  const pages = new Map<number, Uint8Array>();
  let isComplete = true;
  for (const unread = valuePages(payload); unread.length > 0; ) {
    const { page, hasMore, hasRests } = unread.pop() as (typeof unread)[number];
    if (pages.has(page)) continue;
    const bytes = read(page);
    if (bytes === undefined) isComplete = false;
    else {
      pages.set(page, bytes);
      if (hasMore) unread.push(...pagesBelow(bytes, hasRests));
    }
  }
  return isComplete ? pages : undefined;
}

/** Reads a page without charging for it. A page that does not exist is reported like any other read of it. */
export function unmetered({ values }: CommandContext, slot: Slot, id: number, page: number): Uint8Array | undefined {
  const bytes = values.unmeteredPage(slot, id, page);
  return bytes === null ? values.page(slot, id, page) : bytes;
}

/**
 * Copies the pages of the row's collection into slot `to` under a new id, and returns the head row of the copy. Returns
 * undefined if pages are not in memory. This is the command's first effect, so the caller must already have read all
 * other rows.
 */
export function copied(context: CommandContext, from: Slot, row: Row, to: Slot): Row | undefined {
  const id = row.kind === RowKind.string ? 0 : idOf(row.payload);
  if (id === 0) return row;
  const pages = allPages(row.payload, (page) => context.values.page(from, id, page));
  if (pages === undefined) return undefined;
  let bytes = 0;
  for (const page of pages.values()) bytes += page.length;
  return context.walk(bytes) ? underNewId(context, row, to, pages) : undefined;
}

/**
 * Like `copyValue`, but for a move to another key in the same slot. The pages stay in place if their id is known to be
 * unique to the collection.
 */
export function renamed(context: CommandContext, slot: Slot, row: Row): Row | undefined {
  const id = row.kind === RowKind.string ? 0 : idOf(row.payload);
  if (id === 0 || context.level < LEVEL_3 || identifyingIdOf(row.payload) !== 0) return row;
  const pages = allPages(row.payload, (page) => unmetered(context, slot, id, page));
  return pages && underNewId(context, row, slot, pages);
}

function underNewId(context: CommandContext, row: Row, slot: Slot, pages: ReadonlyMap<number, Uint8Array>): Row {
  const id = context.values.newValue();
  for (const [page, bytes] of pages) context.values.putPage(slot, id, page, bytes);
  const payload = withId(row.payload, id);
  if (context.level >= LEVEL_3) markIdExclusive(payload);
  return newRow(row.kind, row.expiresAtMs, row.version, payload);
}
