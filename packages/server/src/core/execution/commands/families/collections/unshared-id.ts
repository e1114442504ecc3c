/**
 * Format level 2 could give several collections the same value id. From level 3 on, these functions keep such a
 * collection from overwriting the pages of another one. An id from level 2 is a *legacy id*. A collection *claims* it
 * by storing a claim page, which makes the id *unshared*: it then belongs to that collection alone. `btree/value-id.ts`
 * has the details.
 */

import { rulesAt, runToEnd, type Slot } from "../../../../base/index.ts";
import {
  abortCommand,
  CLAIM_PAGE,
  type EncodedChanges,
  FIRST_UNSHARED_PAGE,
  hasClaimPage,
  hasLegacyId,
  idOf,
  isRootOf,
  markIdUnshared,
  rootNumber,
  rootsOf,
  type Shape,
  topPagesOf,
  withId,
  withNextPage,
} from "../../../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../../../storage/store/index.ts";
import type { CommandContext } from "../../types.ts";
import { allPages, prepareCopy, writeCopy } from "./copy.ts";

/** A collection as it was before the command. */
interface Original {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly row: Row | null;
}

/**
 * Makes the command fail if another collection has overwritten one of this collection's root pages. The tree code could
 * otherwise loop or throw.
 */
export function checkRoots({ context, slot }: Original, payload: Uint8Array, shapes: readonly Shape[]): void {
  for (const [tree, { page, leaf, elementCount }] of rootsOf(payload).entries()) {
    if (leaf !== undefined) continue;
    const root = context.pages.page(slot, idOf(payload), page) ?? abortCommand();
    if (isRootOf(root, (shapes[tree] as Shape).keyBytes, elementCount)) continue;
    context.pages.failOnLostPage(idOf(payload));
    abortCommand();
  }
}

/**
 * Extends a collection's changes so that they leave it with an unshared id. A legacy id is claimed if possible.
 * Otherwise the pages are copied to a new id, and replacing the head row later frees the old pages.
 *
 * This function does not change the store. It aborts the command if pages are not in memory, or if the copy exceeds the
 * command's limits. `earlier` are the collections that the same command saves first, whose claims are not stored yet.
 */
export function withUnsharedId(value: Original, changes: EncodedChanges, earlier: readonly Original[]): EncodedChanges {
  if (changes.id === 0) return changes;
  const { context, slot, key, row } = value;
  if (row === null || !hasLegacyId(row.payload)) {
    markIdUnshared(changes.payload, row !== null && hasClaimPage(row.payload));
    return changes;
  }
  const isContested = earlier.some(
    (other) => other.slot === slot && other.row !== null && idOf(other.row.payload) === changes.id,
  );
  if (isContested || !(mayClaim(context, slot, row.payload) ?? abortCommand())) return copyToNewId(value, changes);
  markIdUnshared(changes.payload, true);
  return { ...changes, pages: new Map(changes.pages).set(CLAIM_PAGE, claimPageOf(key)) };
}

/**
 * For RENAME within a slot: returns the head row for the new key. The pages normally stay where they are, but a legacy
 * id must be claimed or replaced first. If this returns undefined, the handler must abort. This may be the
 * command's first write, so the caller must already have looked up all other rows.
 */
export function moveValue(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): Row | undefined {
  if (!rulesAt(context.level).hasUnsharedValueIds || row.kind === RowKind.string || !hasLegacyId(row.payload))
    return row;
  const isClaimable = mayClaim(context, slot, row.payload);
  if (isClaimable === undefined) return undefined;
  if (!isClaimable) return writeCopy(context, runToEnd(prepareCopy(context, slot, row, slot)));
  context.pages.putPage(slot, idOf(row.payload), CLAIM_PAGE, claimPageOf(key));
  const payload = withNextPage(row.payload, FIRST_UNSHARED_PAGE);
  markIdUnshared(payload, true);
  return newRow(row.kind, row.expiresAtMs, row.version, payload);
}

/**
 * The claim page holds the key that had the legacy id. From that, the state machine knows that it must not free the
 * pages when the key's old head row is replaced.
 */
function claimPageOf(key: Uint8Array): Uint8Array {
  const page = new Uint8Array(1 + key.length);
  page.set(key, 1);
  return page;
}

/**
 * Returns true if the id is not claimed yet, and no other collection has a root page under it. Returns undefined if the
 * answer needs pages that are not in memory.
 */
function mayClaim({ pages }: CommandContext, slot: Slot, payload: Uint8Array): boolean | undefined {
  const own = topPagesOf(payload).map(({ page }) => page);
  // If the collection has no pages, its id may be allocated again later. It therefore gets a new id, for which nothing
  // has to be copied.
  if (own.length === 0) return false;
  const others = [CLAIM_PAGE, rootNumber(0), rootNumber(1)].filter((page) => !own.includes(page));
  const exist = others.map((page) => pages.hasPage(slot, idOf(payload), page));
  return exist.includes(undefined) ? undefined : !exist.includes(true);
}

function copyToNewId({ context, slot }: Original, { id, payload, pages, edits }: EncodedChanges): EncodedChanges {
  const all =
    allPages(payload, (number) => {
      let page = pages.get(number) ?? context.pages.page(slot, id, number);
      for (const edit of edits) if (page !== undefined && edit.number === number) page = edit.applyToCopy(page);
      return page;
    }) ?? abortCommand();
  let bytes = 0;
  for (const page of all.values()) bytes += page.length;
  if (!context.charge(bytes)) abortCommand();
  const newId = context.pages.allocateValueId();
  const newPayload = withId(payload, newId);
  markIdUnshared(newPayload, false);
  return { id: newId, payload: newPayload, pages: all, edits: [], unlinked: [] };
}
