import type { Slot } from "../../base/index.ts";
import { newRow, type Row, RowKind } from "../../store/index.ts";
import { idOf, pagesBelow, valuePages, withId } from "../../tree/index.ts";
import type { CommandContext } from "../types.ts";

/**
 * A row for a key in a slot, with the value of another row that stays as it is: pages belong to one value. Undefined: some are not in
 * memory. Behind it nothing may be missing.
 */
export function copied(context: CommandContext, from: Slot, row: Row, to: Slot): Row | undefined {
  const id = row.kind === RowKind.string ? 0 : idOf(row.payload);
  if (id === 0) return row;
  const pages: (readonly [number, Uint8Array])[] = [];
  let bytes = 0;
  let isComplete = true;
  for (const waiting = valuePages(row.payload); waiting.length > 0; ) {
    const { page, hasMore, hasRests } = waiting.pop() as (typeof waiting)[number];
    const found = context.values.page(from, id, page);
    if (found === undefined) isComplete = false;
    else {
      pages.push([page, found]);
      bytes += found.length;
      if (hasMore) waiting.push(...pagesBelow(found, hasRests));
    }
  }
  if (!isComplete || !context.walk(bytes)) return undefined;
  const copy = context.values.newValue();
  for (const [page, found] of pages) context.values.putPage(to, copy, page, found);
  return newRow(row.kind, row.expiresAtMs, row.version, withId(row.payload, copy));
}
