/**
 * A string is stored in one of two forms. A short one is the payload of its key's row, which has the kind `string`. A
 * long one is split into pages, and its key has a head row of the kind `pagedString` that lists them. These functions
 * hide the difference from commands.
 *
 * Unless a function's comment says otherwise, the result undefined or false means that pages are not in memory, or that
 * the command has exceeded a limit. The handler must then abort.
 */

import { coverageProbe, EMPTY_BYTES, type Slot } from "../../../../base/index.ts";
import {
  type EncodedChanges,
  type Extent,
  PagedString,
  pagedStringLength,
  type StringPages,
} from "../../../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../../../storage/store/index.ts";
import type { CommandContext } from "../../types.ts";
import { slotFor } from "../arguments/slots.ts";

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
    // The context charges nothing for a page that the same transaction has written. Scanning or copying that page is
    // still work, so it is charged here.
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

/** Opens a row of the kind `pagedString`, or that of a blob in pages. */
export const openPaged = (context: CommandContext, slot: Slot, key: Uint8Array, row: Row): PagedString =>
  open(context, slotFor(slot, key), row.payload);

/** Creates a string in pages that is not stored yet. `bytes` must stay unchanged until it is. */
export function newPaged(context: CommandContext, slot: Slot, key: Uint8Array, bytes: Uint8Array): PagedString {
  const string = open(context, slotFor(slot, key), undefined);
  string.write(0, bytes);
  return string;
}

/** Returns the length of a string. A missing key counts as an empty string. */
export function stringLength(row: Row | null): number {
  if (row === null) return 0;
  return row.kind === RowKind.string ? row.payload.length : pagedStringLength(row.payload);
}

/** Returns a whole string. Later writes do not change the returned bytes, so a reply may refer to them. */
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
  if (row.kind === RowKind.string)
    return to - from === row.payload.length ? row.payload : row.payload.subarray(from, to);
  return openPaged(context, slot, key, row).read(from, to);
}

/** Returns the stored parts of a string. All bytes between and after them are zeros. */
export function extentsOf(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null): Extent[] | undefined {
  if (row === null) return [];
  if (row.kind === RowKind.string) return [{ offset: 0, bytes: row.payload }];
  return openPaged(context, slot, key, row).extents(0, stringLength(row));
}

/** Returns true if a change that ends at offset `end` must use `openForUpdate`, and false if it may replace the row. */
export function mustUsePages(context: CommandContext, row: Row | null, end: number): boolean {
  return row?.kind === RowKind.pagedString || Math.max(stringLength(row), end) > context.pages.paging.editedRowBytesMax;
}

/** Opens a string for changes, and converts it if it is still one row. Nothing changes before `saveChanges`. */
export function openForUpdate(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null): PagedString {
  if (row?.kind === RowKind.pagedString) return openPaged(context, slot, key, row);
  coverageProbe("strings: converted to pages");
  return newPaged(context, slot, key, row?.payload ?? EMPTY_BYTES);
}

/** Stores the changes to a string and keeps its TTL. This must be the command's first write. */
export function saveChanges(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  string: PagedString,
  kind: RowKind = RowKind.pagedString,
): boolean {
  const changes = encodeChanges(context, string);
  if (!context.charge(writtenBytes(changes))) return false;
  putPages(context, slotFor(slot, key), changes);
  const { payload } = changes;
  // The head row changes with every write, because WATCH depends on its version.
  if (row !== null && !string.isNew && context.editRow !== undefined) {
    const [lengthBefore, lengthAfter] = [row.payload.length, payload.length];
    context.editRow(slot, key, {
      lengthBefore,
      lengthAfter,
      chargedBytes: lengthAfter,
      applyInPlace: (buffer) => buffer.set(payload),
    });
  } else context.put(slot, key, newRow(kind, row?.expiresAtMs ?? 0, context.version, payload));
  return true;
}

/** Overwrites a range of a string for which `mustUsePages` is true. This must be the command's first write. */
export function writeRange(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  offset: number,
  bytes: Uint8Array,
): boolean {
  const string = openForUpdate(context, slot, key, row);
  return string.write(offset, bytes) && saveChanges(context, slot, key, row, string);
}

/**
 * Returns the row that the caller must put under `key`. That is `row` itself, unless it is a string that is too long
 * for one row. In that case this writes the string's pages and returns their head row. As with `put`, all lookups must
 * have succeeded first.
 */
export function pagedIfLarge(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): Row {
  if (row.payload.length <= context.pages.paging.rowBytesMax || row.kind !== RowKind.string) return row;
  coverageProbe("strings: written as pages");
  const changes = encodeChanges(context, newPaged(context, slot, key, row.payload));
  return newRow(RowKind.pagedString, row.expiresAtMs, row.version, storePages(context, slot, key, changes));
}

/** Writes the pages and returns their head row. Like `put`, it charges for them without checking the limits. */
export function storePages(context: CommandContext, slot: Slot, key: Uint8Array, changes: EncodedChanges): Uint8Array {
  context.charge(writtenBytes(changes));
  putPages(context, slotFor(slot, key), changes);
  return changes.payload;
}

/**
 * New pages may be views of the command's arguments, because the store copies them at once. A transaction or script,
 * which is a context with `mutablePayloads`, keeps its pages longer than the arguments are valid, and so needs copies.
 */
export const encodeChanges = (context: CommandContext, string: PagedString): EncodedChanges =>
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
