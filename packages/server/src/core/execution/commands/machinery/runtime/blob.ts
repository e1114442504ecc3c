/**
 * How commands read and write blobs, the byte arrays that hold JSON documents and Bloom filters (`btree/blob-head.ts`).
 * A blob moves into pages at the same sizes as a string. Documents may be in chunks instead
 * (`families/json/stored-document.ts`).
 *
 * All work is charged. Unless stated otherwise, the command aborts if a page is not in memory or a limit is exceeded.
 * Later writes never change returned bytes, so a reply may refer to them. The caller must not change them either.
 */

import { assert, EMPTY_BYTES, type Slot, STRING_BYTES_MAX, smallCopy } from "../../../../base/index.ts";
import {
  abortCommand,
  blobLengthOf,
  changedStringPages,
  INLINE_BLOB_HEADER_BYTES,
  inlineBlobHead,
  inlineBlobOf,
  isChunkedBlob,
  isInlineBlob,
  type PagedString,
} from "../../../../storage/btree/index.ts";
import { newRow, type Row, type RowKind } from "../../../../storage/store/index.ts";
import type { CommandContext } from "../../types.ts";
import { orAbort } from "./abort.ts";
import { encodeChanges, newPaged, openPaged, saveChanges, storePages } from "./string-pages.ts";

export type BlobKind = typeof RowKind.json | typeof RowKind.bloom;

/** Commands must refuse to create a longer blob. */
export const BLOB_BYTES_MAX: number = STRING_BYTES_MAX;
/** The work of one call of a `BlobEditor`, in addition to the bytes and pages that it touches. */
const ACCESS_WORK_BYTES = 32;
/** A `PagedString` keeps the bytes that are written to it, so each value has an array that never changes. */
const SINGLE_BYTES: readonly Uint8Array[] = Array.from({ length: 256 }, (_, byte) => Uint8Array.of(byte));

export const blobLength = (row: Row): number => blobLengthOf(row.payload);

/** Returns the range `[from, to)`, which must lie within the blob. */
export function readBlob(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row,
  from = 0,
  to: number = blobLength(row),
): Uint8Array {
  if (!context.charge(to - from)) abortCommand();
  if (!isInlineBlob(row.payload)) return orAbort(openPaged(context, slot, key, row).read(from, to));
  return row.payload.subarray(INLINE_BLOB_HEADER_BYTES + from, INLINE_BLOB_HEADER_BYTES + to);
}

/**
 * Aborts unless the pages of the keys' blobs are in memory, but only after it has queued all missing ones. A command
 * would otherwise restart for each blob. It skips null rows, and stops once the blobs exceed BLOB_BYTES_MAX together.
 */
export function prefetchBlobs(
  context: CommandContext,
  slot: Slot,
  keys: readonly Uint8Array[],
  rows: readonly (Row | null)[],
): void {
  let bytes = 0;
  let isComplete = true;
  for (const [at, row] of rows.entries()) {
    if (row === null || isInlineBlob(row.payload) || isChunkedBlob(row.payload)) continue;
    const blob = openPaged(context, slot, keys[at] as Uint8Array, row);
    bytes += blob.length;
    if (bytes > BLOB_BYTES_MAX) break;
    if (blob.extents(0, blob.length) === undefined) isComplete = false;
  }
  if (!isComplete) abortCommand();
}

/**
 * Replaces a key's value, or deletes the key if the expiry time has passed. It reads nothing and does not abort, so a
 * command can call it for several keys. If `oldBytes` is given, it must be the whole blob of `oldRow`, which must be
 * the key's current row. Pages that stay the same are then usually not written.
 */
export function putBlob(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  kind: BlobKind,
  oldRow: Row | null,
  bytes: Uint8Array,
  expiresAtMs: number,
  oldBytes?: Uint8Array,
): void {
  assert(bytes.length <= BLOB_BYTES_MAX, "a command refuses a blob that is too long");
  if (expiresAtMs !== 0 && expiresAtMs <= context.expiryCutoffMs(slot)) {
    context.delete(slot, key);
    return;
  }
  let head: Uint8Array;
  if (bytes.length <= context.pages.paging.rowBytesMax) head = inlineBlobHead(bytes);
  else {
    context.charge(bytes.length);
    const canCompare = oldRow !== null && oldBytes !== undefined && !isInlineBlob(oldRow.payload);
    const changes =
      (canCompare ? changedStringPages(oldRow.payload, oldBytes, bytes) : undefined) ??
      encodeChanges(context, newPaged(context, slot, key, bytes));
    head = storePages(context, slot, key, changes);
  }
  context.put(slot, key, newRow(kind, expiresAtMs, context.version, head));
}

/** Opens the blob of `row`, or an empty one if that is null. */
export const openBlob = (
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  kind: BlobKind,
  row: Row | null,
): BlobEditor => new BlobEditor(context, slot, key, kind, row);

/** Reads and changes parts of a blob, at the cost of the pages that it touches. Nothing is stored before `save`. */
export class BlobEditor {
  readonly #context: CommandContext;
  readonly #slot: Slot;
  readonly #key: Uint8Array;
  readonly #kind: BlobKind;
  readonly #row: Row | null;
  #paged: PagedString | undefined;
  /** The bytes, unless `#paged` has them. They are a view of the stored row, or after a change, of `#newHead`. */
  #inline: Uint8Array;
  #newHead: Uint8Array | undefined;
  #isChanged = false;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, kind: BlobKind, row: Row | null) {
    this.#context = context;
    this.#slot = slot;
    this.#key = key;
    this.#kind = kind;
    this.#row = row;
    this.#inline = (row && inlineBlobOf(row.payload)) ?? EMPTY_BYTES;
    if (row !== null && !isInlineBlob(row.payload)) this.#paged = openPaged(context, slot, key, row);
  }

  get length(): number {
    return this.#paged?.length ?? this.#inline.length;
  }

  read(offset: number, length: number): Uint8Array {
    assert(offset + length <= this.length, "a read lies within its blob");
    this.#charge(length);
    if (this.#paged !== undefined) return orAbort(this.#paged.read(offset, offset + length));
    return smallCopy(this.#inline.subarray(offset, offset + length));
  }

  /**
   * Returns undefined if the page is not in memory. The caller must then abort, but may first peek at other bytes, so
   * that their pages are fetched together.
   */
  peekByte(offset: number): number | undefined {
    assert(offset < this.length, "a read lies within its blob");
    this.#charge(0);
    return this.#paged === undefined ? this.#inline[offset] : this.#paged.byteAt(offset);
  }

  /** Overwrites a range, and extends the blob if needed. The caller may reuse `bytes` afterwards. */
  write(offset: number, bytes: Uint8Array): void {
    this.#charge(bytes.length);
    this.#prepareChange(Math.max(this.length, offset + bytes.length));
    if (this.#paged === undefined) this.#inline.set(bytes, offset);
    else if (!this.#paged.write(offset, smallCopy(bytes))) abortCommand();
  }

  /** Works like `write` for one byte, without a copy. */
  writeByte(offset: number, byte: number): void {
    this.#charge(1);
    this.#prepareChange(Math.max(this.length, offset + 1));
    if (this.#paged === undefined) this.#inline[offset] = byte;
    else if (!this.#paged.write(offset, SINGLE_BYTES[byte] as Uint8Array)) abortCommand();
  }

  /** Pads the blob with zeros to `length` bytes. These take no pages. */
  grow(length: number): void {
    if (length > this.length) this.#prepareChange(length);
  }

  /** Stores the changes, if any, and keeps the TTL. This must be the command's first write and the editor's last use. */
  save(): void {
    if (!this.#isChanged) return;
    const context = this.#context;
    if (this.#paged === undefined) {
      const row = newRow(this.#kind, this.#row?.expiresAtMs ?? 0, context.version, this.#newHead as Uint8Array);
      context.put(this.#slot, this.#key, row);
    } else if (!saveChanges(context, this.#slot, this.#key, this.#row, this.#paged, this.#kind)) abortCommand();
  }

  /** Makes the blob writable, with this length. */
  #prepareChange(length: number): void {
    assert(length <= BLOB_BYTES_MAX, "a command refuses a blob that is too long");
    this.#isChanged = true;
    if (length > this.#context.pages.paging.editedRowBytesMax)
      this.#paged ??= newPaged(this.#context, this.#slot, this.#key, this.#inline);
    if (this.#paged !== undefined) this.#paged.length = length;
    else if (this.#newHead === undefined || length > this.#inline.length) {
      this.#charge(length);
      this.#newHead = inlineBlobHead(this.#inline, length);
      this.#inline = this.#newHead.subarray(INLINE_BLOB_HEADER_BYTES);
    }
  }

  #charge(bytes: number): void {
    if (!this.#context.charge(ACCESS_WORK_BYTES + bytes)) abortCommand();
  }
}
