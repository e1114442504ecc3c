import { LEVEL_3, type Slot } from "../../../base/index.ts";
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
} from "../../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../../storage/store/index.ts";
import type { CommandContext } from "../types.ts";
import { allPages, copyValue } from "./copy.ts";

// Level 3 makes sure that no value overwrites the pages of another one with the same legacy id (`btree/value-id.ts`).

/** A collection as it was before the command. */
interface Original {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly row: Row | null;
}

/**
 * Ends the command with an error if another value has overwritten a root page. The tree code could loop or throw on
 * such a value.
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
 * Returns what to store so that the value has an unshared id. Only a value that really shares its id is copied to a
 * new one, and replacing its head row then frees the old pages. The function has no effect on the store. It throws
 * CommandAborted if it needs pages that are not in memory, or if the copy exceeds the command's limits. `earlier` are the
 * values that the same command saves first, whose claims are not stored yet.
 */
export function withUnsharedId(value: Original, saved: EncodedChanges, earlier: readonly Original[]): EncodedChanges {
  if (saved.id === 0) return saved;
  const { context, slot, key, row } = value;
  if (row === null || !hasLegacyId(row.payload)) {
    markIdUnshared(saved.payload, row !== null && hasClaimPage(row.payload));
    return saved;
  }
  const isContested = earlier.some(
    (other) => other.slot === slot && other.row !== null && idOf(other.row.payload) === saved.id,
  );
  if (isContested || !(mayClaim(context, slot, row.payload) ?? abortCommand())) return underNewId(value, saved);
  markIdUnshared(saved.payload, true);
  return { ...saved, pages: new Map(saved.pages).set(CLAIM_PAGE, claimOf(key)) };
}

/**
 * Returns the head row for another key of the same slot, under the same rules as `copyValue`. A legacy id never moves
 * to another key.
 */
export function moveValue(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): Row | undefined {
  if (context.level < LEVEL_3 || row.kind === RowKind.string || !hasLegacyId(row.payload)) return row;
  const isClaimable = mayClaim(context, slot, row.payload);
  if (isClaimable === undefined) return undefined;
  if (!isClaimable) return copyValue(context, slot, row, slot);
  context.pages.putPage(slot, idOf(row.payload), CLAIM_PAGE, claimOf(key));
  const payload = withNextPage(row.payload, FIRST_UNSHARED_PAGE);
  markIdUnshared(payload, true);
  return newRow(row.kind, row.expiresAtMs, row.version, payload);
}

/**
 * The claim page names the key that had the legacy id, so that the state machine does not free its pages with its old
 * head row.
 */
function claimOf(key: Uint8Array): Uint8Array {
  const page = new Uint8Array(1 + key.length);
  page.set(key, 1);
  return page;
}

/**
 * Whether the claim page is free, and each root page is the value's own or free. Returns undefined if that is not in
 * memory.
 */
function mayClaim({ pages }: CommandContext, slot: Slot, payload: Uint8Array): boolean | undefined {
  const own = topPagesOf(payload).map(({ page }) => page);
  // A value without pages may have an id that was never consumed, and moving it costs nothing.
  if (own.length === 0) return false;
  const others = [CLAIM_PAGE, rootNumber(0), rootNumber(1)].filter((page) => !own.includes(page));
  const exist = others.map((page) => pages.hasPage(slot, idOf(payload), page));
  return exist.includes(undefined) ? undefined : !exist.includes(true);
}

function underNewId({ context, slot }: Original, { id, payload, pages, edits }: EncodedChanges): EncodedChanges {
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
  const head = withId(payload, newId);
  markIdUnshared(head, false);
  return { id: newId, payload: head, pages: all, edits: [], unlinked: [] };
}
