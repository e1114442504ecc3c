/**
 * A blob is a byte array that holds a JSON document or a Bloom filter (docs/formats/values.md). Its row is always a
 * head row (`head-row.ts`), so the code that copies, moves and frees pages needs to know nothing about blobs.
 * - An inline blob has no flags and no trees, and its bytes are the type-specific data.
 * - A large document is in chunks from format level 5 on (`chunked-head.ts`).
 * - Any other blob has the head row and the pages of a large string (`paged-string.ts`).
 */

import { allocatePage } from "./page-allocator.ts";
import { pagedStringLength } from "./paged-string.ts";

/** The flags and the number of trees, which are both 0. */
export const INLINE_BLOB_HEADER_BYTES = 2;

export const isInlineBlob = (head: Uint8Array): boolean => head[0] === 0;

/** Returns a view of a blob's bytes, or undefined if they are in pages. */
export const inlineBlobOf = (head: Uint8Array): Uint8Array | undefined =>
  isInlineBlob(head) ? head.subarray(INLINE_BLOB_HEADER_BYTES) : undefined;

export const blobLengthOf = (head: Uint8Array): number =>
  isInlineBlob(head) ? head.length - INLINE_BLOB_HEADER_BYTES : pagedStringLength(head);

/** Returns the head row of an inline blob with these bytes, padded with zeros to `length`. */
export function inlineBlobHead(bytes: Uint8Array, length: number = bytes.length): Uint8Array {
  const head = allocatePage(INLINE_BLOB_HEADER_BYTES + length);
  head.set(bytes, INLINE_BLOB_HEADER_BYTES);
  return head;
}
