import { coverageProbe, type Slot } from "../../base/index.ts";
import {
  type EncodedChanges,
  type Extent,
  PagedString,
  pagedStringLength,
  type StringPages,
} from "../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../storage/store/index.ts";
import { slotFor } from "./slots.ts";
import type { CommandContext } from "./types.ts";

/*
 * A string is one row of the kind `string`, or a head row of the kind `pagedString` with pages. These functions hide
 * the difference from commands. Where one returns undefined or false, pages are missing or the command has exceeded its
 * limits, and the handler must return ABORTED.
 */

/** The pages of one slot, charged to a command. */
class ChargedPages implements StringPages {
  readonly #context: CommandContext;
  readonly slot: Slot;

  constructor(context: CommandContext, slot: Slot) {
    this.#context = context;
    this.slot = slot;
  }

  page(valueId: number, number: number): Uint8Array | undefined {
    const context = this.#context;
    const before = context.workLeft;
    const page = context.pages.page(this.slot, valueId, number);
    // A transaction reads the pages that it has written for free, but scanning or copying them is work.
    return page === undefined || context.workLeft !== before || context.charge(page.length) ? page : undefined;
  }

  charge(bytes: number): boolean {
    return this.#context.charge(bytes);
  }

  allocateValueId(): number {
    return this.#context.pages.allocateValueId();
  }
}

/** Opens the string with this head row, or a new one. `slot` must be that of its key. */
const open = (context: CommandContext, slot: Slot, head: Uint8Array | undefined): PagedString =>
  new PagedString(new ChargedPages(context, slot), head, context.pages.paging.stringPageBytes);

/** Opens a row of the kind `pagedString`. */
export const openPaged = (context: CommandContext, slot: Slot, key: Uint8Array, row: Row): PagedString =>
  open(context, slotFor(slot, key), row.payload);

/** Returns the length of a string. A missing key counts as an empty string. */
export function stringLength(row: Row | null): number {
  if (row === null) return 0;
  return row.kind === RowKind.string ? row.payload.length : pagedStringLength(row.payload);
}

/** Returns a whole string, in bytes that a reply may refer to. */
export const readString = (context: CommandContext, slot: Slot, key: Uint8Array, row: Row): Uint8Array | undefined =>
  row.kind === RowKind.string ? row.payload : readRange(context, slot, key, row, 0, stringLength(row));

/** Works like `readString` for the range `[from, to)`, which must lie within the string. */
export function readRange(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row,
  from: number,
  to: number,
): Uint8Array | undefined {
  if (row.kind === RowKind.string) return row.payload.subarray(from, to);
  return openPaged(context, slot, key, row).read(from, to);
}

/** Returns the stored parts of a string. All bytes between and after them are zeros. */
export function extentsOf(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null): Extent[] | undefined {
  if (row === null) return [];
  if (row.kind === RowKind.string) return [{ offset: 0, bytes: row.payload }];
  return openPaged(context, slot, key, row).extents(0, stringLength(row));
}

/** Returns true if a change that ends at offset `end` must use `openToChange`, and false if it may replace the row. */
export function changesPages(context: CommandContext, row: Row | null, end: number): boolean {
  return row?.kind === RowKind.pagedString || Math.max(stringLength(row), end) > context.pages.paging.editedRowBytesMax;
}

/** Opens a string for changes, and converts it if it is still one row. Nothing changes before `saveChanges`. */
export function openToChange(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null): PagedString {
  if (row?.kind === RowKind.pagedString) return openPaged(context, slot, key, row);
  coverageProbe("strings: converted to pages");
  const string = open(context, slotFor(slot, key), undefined);
  if (row !== null) string.write(0, row.payload);
  return string;
}

/** Stores the changes to a string and keeps its TTL. This must be the command's first effect. */
export function saveChanges(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  string: PagedString,
): boolean {
  const saved = save(context, string);
  if (!context.charge(writtenBytes(saved))) return false;
  putPages(context, slotFor(slot, key), saved);
  const { payload } = saved;
  // The head row changes with every write, because WATCH depends on its version.
  if (row?.kind === RowKind.pagedString && context.editRow !== undefined) {
    const [lengthBefore, lengthAfter] = [row.payload.length, payload.length];
    context.editRow(slot, key, {
      lengthBefore,
      lengthAfter,
      chargedBytes: lengthAfter,
      applyInPlace: (buffer) => buffer.set(payload),
    });
  } else context.put(slot, key, newRow(RowKind.pagedString, row?.expiresAtMs ?? 0, context.version, payload));
  return true;
}

/** Overwrites a range of a string that `changesPages`. This must be the command's first effect. */
export function writeRange(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  offset: number,
  bytes: Uint8Array,
): boolean {
  const string = openToChange(context, slot, key, row);
  return string.write(offset, bytes) && saveChanges(context, slot, key, row, string);
}

/**
 * Returns the row itself, unless it is a string that is too long for one row. It then writes the string's pages, and
 * returns a head row that the caller must put under `key`. As with `put`, all reads must have succeeded first.
 */
export function pagedIfLarge(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): Row {
  if (row.payload.length <= context.pages.paging.rowBytesMax || row.kind !== RowKind.string) return row;
  coverageProbe("strings: written as pages");
  const at = slotFor(slot, key);
  const string = open(context, at, undefined);
  string.write(0, row.payload);
  const saved = save(context, string);
  context.charge(writtenBytes(saved));
  putPages(context, at, saved);
  return newRow(RowKind.pagedString, row.expiresAtMs, row.version, saved.payload);
}

/** The store copies a page at once, but a transaction or script keeps it for longer than arguments are valid. */
const save = (context: CommandContext, string: PagedString): EncodedChanges =>
  string.encodeChanges(context.mutablePayloads !== undefined);

function writtenBytes({ pages, edits }: EncodedChanges): number {
  let bytes = 0;
  for (const page of pages.values()) bytes += page?.length ?? 0;
  for (const edit of edits) bytes += edit.chargedBytes;
  return bytes;
}

function putPages(context: CommandContext, slot: Slot, { id, pages, edits }: EncodedChanges): void {
  for (const edit of edits) context.pages.editPage(slot, id, edit);
  for (const [page, bytes] of pages) context.pages.putPage(slot, id, page, bytes);
}
