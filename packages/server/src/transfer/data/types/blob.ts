import { isDeepStrictEqual } from "node:util";
import { InvalidFilter } from "../../../core/bloom/index.ts";
import { Summarizer } from "../../../core/json/index.ts";
import { InvalidRdb, type ValueType } from "../../../core/rdb/index.ts";
import { blobLengthOf, chunksOf, inlineBlobOf, isChunkedBlob, topPagesOf } from "../../../core/storage/btree/index.ts";
import { UnreadableKey } from "../reading/source.ts";
import { ChunkedValue } from "../values/value.ts";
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

/** Verifies that a document's head row describes its chunks, and returns its text. */
async function checkChunks(value: ValueCheck): Promise<Uint8Array> {
  const chunks = chunksOf(value.head);
  const numbers = chunks.map(({ page }) => page);
  const mapped = topPagesOf(value.head).map(({ page }) => page);
  const sorted = numbers.toSorted((one, other) => one - other);
  if (!isDeepStrictEqual(sorted, mapped)) value.reject("its page map does not list exactly its chunks");
  const pages = await value.pagesOf(numbers);
  const summarizer = new Summarizer();
  for (const [at, { page, summary }] of chunks.entries()) {
    if (!isDeepStrictEqual(summarizer.next(pages[at] as Uint8Array), summary))
      value.reject(`its page ${page} does not match its summary`);
  }
  const [text, length] = [Buffer.concat(pages), blobLengthOf(value.head)];
  if (text.length !== length) value.reject(`its length is ${length}, but its chunks have ${text.length} bytes`);
  return text;
}

/** Verifies a blob's pages, and passes at least its last `tailBytes` bytes to `validate`. */
export async function checkBlob(
  value: ValueCheck,
  tailBytes: number,
  validate: (tail: Uint8Array, length: number) => void,
): Promise<void> {
  const length = blobLengthOf(value.head);
  const whole = isChunkedBlob(value.head) ? await checkChunks(value) : inlineBlobOf(value.head);
  if (whole === undefined) await value.stringPages();
  const tail = whole ?? (await value.stringRange(Math.max(0, length - tailBytes), length));
  try {
    validate(tail, length);
  } catch (error) {
    value.reject(problemOf(error));
  }
}
