import { rulesAt, runToEnd, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand, idOf, markIdUnshared, pagesBelow, topPagesOf, withId } from "../../../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../../../storage/store/index.ts";
import { type PageWrites, putPages, stagePages } from "../../machinery/runtime/page-writes.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import type { CommandContext } from "../../types.ts";

type PageReader = (page: number) => Uint8Array | undefined;
type AllPages = Map<number, Uint8Array> | undefined;

/**
 * Reads every page of a value. Returns undefined if `read` does so for any page, but only after trying all pages that
 * can be reached, so that the missing ones are fetched together.
 */
export const allPages = (payload: Uint8Array, read: PageReader): AllPages =>
  runToEnd(allPagesInSteps(payload, read, Number.POSITIVE_INFINITY));

function* allPagesInSteps(payload: Uint8Array, read: PageReader, stepPages: number): Steps<AllPages> {
  const pages = new Map<number, Uint8Array>();
  let isComplete = true;
  for (let [unread, visits] = [topPagesOf(payload), 1]; unread.length > 0; visits += 1) {
    if (visits % stepPages === 0) yield;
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

/** The copy of a value, of which nothing is written yet. */
interface ValueCopy {
  readonly row: Row;
  readonly writes: PageWrites | undefined;
}

/** Prepares a copy of the row's value in slot `to`, under a new value id. This charges the command, and may abort it. */
export function* prepareCopy(context: CommandContext, from: Slot, row: Row, to: Slot): Steps<ValueCopy> {
  const id = row.kind === RowKind.string ? 0 : idOf(row.payload);
  if (id === 0) return { row, writes: undefined };
  const read = (page: number): Uint8Array | undefined => context.pages.page(from, id, page);
  const pages = (yield* allPagesInSteps(row.payload, read, stepElementsOf(context))) ?? abortCommand();
  let bytes = 0;
  for (const page of pages.values()) bytes += page.length;
  if (!context.charge(bytes)) abortCommand();
  const writes = { slot: to, valueId: context.pages.allocateValueId(), pages, staged: undefined };
  const payload = withId(row.payload, writes.valueId);
  if (rulesAt(context.level).hasUnsharedValueIds) markIdUnshared(payload, false);
  if (context.slices !== undefined) yield* stagePages(context.pages, writes);
  return { row: newRow(row.kind, row.expiresAtMs, row.version, payload), writes };
}

/** Writes the pages of a copy, and returns its head row. All lookups of the command must have succeeded. */
export function writeCopy(context: CommandContext, { row, writes }: ValueCopy): Row {
  if (writes !== undefined) putPages(context.pages, writes);
  return row;
}
