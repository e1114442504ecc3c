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

/** A collection as it was before the command. */
interface Original {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly type: { readonly shapes: readonly Shape[] };
  readonly row: { readonly payload: Uint8Array } | null;
}

/**
 * Ensures that saving a collection at format level 3 cannot overwrite the pages of another one (see
 * `tree/value-id.ts`). A collection that cannot keep its legacy id is saved whole under a new one, and replacing its
 * head row then frees the old pages. This happens once per collection and is not charged to the command, so that every
 * write that format level 2 accepted still succeeds.
 *
 * The function does not write to the store. It throws PageMissing if it needs pages that are not in memory.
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
  // The collection may need the second root page later, and a stream with the same id may be using that page for its
  // consumer groups.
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
