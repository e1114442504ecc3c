import { InvalidFilter } from "../../../core/bloom/index.ts";
import { InvalidRdb, type ValueType } from "../../../core/rdb/index.ts";
import { blobLengthOf, inlineBlobOf } from "../../../core/storage/btree/index.ts";
import { UnreadableKey } from "../source.ts";
import { ChunkedValue } from "../value.ts";
import type { ValueCheck } from "./transfer-type.ts";

/* What JSON documents and Bloom filters have in common. */

/** Returns the message of an error that says why bytes are not a document or a filter. Throws any other error. */
export function problemOf(error: unknown): string {
  if (error instanceof InvalidRdb || error instanceof InvalidFilter) return error.message;
  throw error;
}

/** Decodes what a server has sent. If that is invalid, only its key is left out. */
export function orUnreadable<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw new UnreadableKey(problemOf(error));
  }
}

export function inlineValueOf(type: ValueType, head: Uint8Array): ChunkedValue | undefined {
  const bytes = inlineBlobOf(head);
  return bytes && new ChunkedValue(type, [[bytes]]);
}

/** Verifies a blob's pages, and passes at least its last `tailBytes` bytes to `validate`. */
export async function checkBlob(
  value: ValueCheck,
  tailBytes: number,
  validate: (tail: Uint8Array, length: number) => void,
): Promise<void> {
  const [length, inline] = [blobLengthOf(value.head), inlineBlobOf(value.head)];
  if (inline === undefined) await value.stringPages();
  const tail = inline ?? (await value.stringRange(Math.max(0, length - tailBytes), length));
  try {
    validate(tail, length);
  } catch (error) {
    value.reject(problemOf(error));
  }
}
