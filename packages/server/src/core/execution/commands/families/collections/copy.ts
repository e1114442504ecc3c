import { rulesAt, type Slot } from "../../../../base/index.ts";
import { idOf, markIdUnshared, pagesBelow, topPagesOf, withId } from "../../../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../../../storage/store/index.ts";
import type { CommandContext } from "../../types.ts";

/**
 * Reads every page of a value. Returns undefined if `read` does so for any page, but only after trying all pages that
 * can be reached, so that the missing ones are fetched together.
 */
export function allPages(
  payload: Uint8Array,
  read: (page: number) => Uint8Array | undefined,
): Map<number, Uint8Array> | undefined {
  const pages = new Map<number, Uint8Array>();
  let isComplete = true;
  for (const unread = topPagesOf(payload); unread.length > 0; ) {
    const { page, mayHaveLinks, hasOverflowPages } = unread.pop() as (typeof unread)[number];
    if (pages.has(page)) continue;
    const bytes = read(page);
    if (bytes === undefined) isComplete = false;
    else {
      pages.set(page, bytes);
      if (mayHaveLinks) unread.push(...pagesBelow(bytes, hasOverflowPages));
    }
  }
  return isComplete ? pages : undefined;
}

/**
 * Copies the pages of the row's value into slot `to` under a new value id, and returns the head row of the copy. If
 * this returns undefined, the handler must abort. This is the command's first write, so the caller must
 * already have looked up all other rows.
 */
export function copyValue(context: CommandContext, from: Slot, row: Row, to: Slot): Row | undefined {
  const id = row.kind === RowKind.string ? 0 : idOf(row.payload);
  if (id === 0) return row;
  const pages = allPages(row.payload, (page) => context.pages.page(from, id, page));
  if (pages === undefined) return undefined;
  let bytes = 0;
  for (const page of pages.values()) bytes += page.length;
  if (!context.charge(bytes)) return undefined;
  const copy = context.pages.allocateValueId();
  for (const [page, found] of pages) context.pages.putPage(to, copy, page, found);
  const payload = withId(row.payload, copy);
  if (rulesAt(context.level).hasUnsharedValueIds) markIdUnshared(payload, false);
  return newRow(row.kind, row.expiresAtMs, row.version, payload);
}
