import type { Slot } from "../../base/index.ts";
import {
  hasLegacyId,
  hasRootPage,
  markIdExclusive,
  missPage,
  rootNumber,
  type Saved,
  type Shape,
  withId,
} from "../../tree/index.ts";
import type { CommandContext } from "../types.ts";
import { allPages, unmetered } from "./copied.ts";

/** A value as it was before the command. */
interface Original {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly type: { readonly shapes: readonly Shape[] };
  readonly row: { readonly payload: Uint8Array } | null;
}

/**
 * Makes sure that saving a value at level 3 cannot overwrite the pages of another value (`tree/value-id.ts`). A value that cannot
 * keep its legacy id is saved whole under a new one; replacing its head row then frees the old pages. This happens once per value and
 * is not charged to the command, so that no write that level 2 accepted is refused.
 *
 * The function has no effect on the store. It throws PageMissing if it needs pages that are not in memory.
 */
export function withExclusiveId(value: Original, saved: Saved): Saved {
  if (saved.id === 0) return saved;
  const { row } = value;
  const result = row === null || keepsId(value, row.payload, saved.id) ? saved : underNewId(value, saved);
  markIdExclusive(result.payload);
  return result;
}

function keepsId({ context, slot, type }: Original, payload: Uint8Array, id: number): boolean {
  if (!hasLegacyId(payload)) return true;
  if (!hasRootPage(payload, 0)) return false;
  if (type.shapes.length === 1 || hasRootPage(payload, 1)) return true;
  // The value may need the second root later, and a stream with the same id may have that page for its consumer groups.
  const secondRoot = context.values.unmeteredPage(slot, id, rootNumber(1));
  return secondRoot === undefined ? missPage() : secondRoot === null;
}

function underNewId({ context, slot }: Original, { id, payload, pages, edits }: Saved): Saved {
  const all = allPages(payload, (number) => {
    let page = pages.get(number) ?? unmetered(context, slot, id, number);
    for (const edit of edits) if (page !== undefined && edit.number === number) page = edit.madeOf(page);
    return page;
  });
  if (all === undefined) missPage();
  const newId = context.values.newValue();
  return { id: newId, payload: withId(payload, newId), pages: all, edits: [], cut: [] };
}
