import { latin1Bytes, SMALL_VALUE_BYTES_MAX } from "../../../base/index.ts";
import { blobLengthOf, entryCountOf, idOf, mappedPages, overflowOf, rootsOf } from "../../../storage/btree/index.ts";
import { logicalBytesOf, RowKind, type RowMetadata, type RowToFetch } from "../../../storage/store/index.ts";
import { abortCommand, OK, runHandler, storedTypeOf } from "../../commands/index.ts";
import { PAGE_NAME_BYTES } from "../pages/page-names.ts";
import type { CommandState } from "../running/command-state.ts";
import type { Candidate } from "./types.ts";

/** The assumed size of an element of a tree whose leaves have not been read. */
const ELEMENT_BYTES = 100;
/** The leaves of each tree that `measure` reads. */
const LEAF_SAMPLES = 5;
/** The data pages that it reads of a value that may be sparse. A page ends with the last byte that was written to it. */
const PAGE_SAMPLES = 3;

export const mayBeSparse = ({ kind, payload }: RowMetadata): boolean =>
  (kind === RowKind.pagedString || kind === RowKind.bloom) && payload instanceof Uint8Array && idOf(payload) !== 0;

/** Returns the size of a key as far as its row shows it. */
export function sizeOf(key: string, row: RowMetadata): Pick<Candidate, "bytes" | "isSizeGuessed"> {
  const { kind, payload } = row;
  let [bytes, isSizeGuessed] = [logicalBytesOf(key.length, payload.length), false];
  if (kind === RowKind.string) return { bytes, isSizeGuessed };
  if (mayBeSparse(row)) return { bytes, isSizeGuessed: true };
  const isBlob = kind === RowKind.pagedString || kind === RowKind.json || kind === RowKind.bloom;
  if (!(payload instanceof Uint8Array))
    return { bytes, isSizeGuessed: !isBlob && payload.length > SMALL_VALUE_BYTES_MAX };
  if (idOf(payload) === 0) return { bytes, isSizeGuessed };
  if (isBlob) return { bytes: bytes + blobLengthOf(payload), isSizeGuessed };
  for (const { leaf, elementCount } of rootsOf(payload)) {
    isSizeGuessed ||= leaf === undefined;
    if (leaf === undefined) bytes += elementCount * ELEMENT_BYTES;
    else for (let at = 0; at < entryCountOf(leaf); at += 1) bytes += overflowOf(leaf, at)?.bytes ?? 0;
  }
  return { bytes, isSizeGuessed };
}

/** Counts the pages that exist, and extrapolates from some of them. Aborts if `pageOf` lacks a page. */
function sparsePagesBytes(head: Uint8Array, pageOf: (number: number) => Uint8Array | undefined): number {
  const read = (numbers: readonly number[]): Uint8Array[] => numbers.map(pageOf).map((page) => page ?? abortCommand());
  const bytesOf = (pages: readonly Uint8Array[]): number =>
    pages.reduce((sum, { length }) => sum + logicalBytesOf(PAGE_NAME_BYTES, length), 0);
  const maps = read(mappedPages(rootsOf(head)[0]?.leaf as Uint8Array));
  const numbers = ([] as number[]).concat(...maps.map(mappedPages));
  const length = Math.min(PAGE_SAMPLES, numbers.length);
  const stride = numbers.length / Math.max(1, length);
  const samples = read(Array.from({ length }, (_, at) => numbers[Math.floor((at + 0.5) * stride)] as number));
  return bytesOf(maps) + Math.ceil(bytesOf(samples) * stride);
}

/** Replaces a guessed size with an estimate from some pages, or adds the rows that this needs to `missing`. */
export function measure({ keyspace, context, limits }: CommandState, one: Candidate, missing: RowToFetch[]): Candidate {
  const [slot, key] = [one.slot, latin1Bytes(one.key)];
  const row = keyspace.get(slot, key, false);
  if (row === undefined) missing.push({ slot, key: one.key });
  // A sparse value that is written all the time must count in the histogram too.
  if (!row || (row.version !== one.version && !mayBeSparse(row))) return one;
  let pagesBytes = 0;
  const run = () => {
    pagesBytes = mayBeSparse(row)
      ? sparsePagesBytes(row.payload, (number) => context.pages.page(slot, idOf(row.payload), number))
      : storedTypeOf(row.kind).pagesBytes({ context, slot, key, row }, LEAF_SAMPLES);
    return OK;
  };
  context.begin(limits);
  if (runHandler(run, context, slot, []) === OK)
    return { ...one, bytes: logicalBytesOf(key.length, row.payload.length) + pagesBytes, isSizeGuessed: false };
  missing.push(...context.missingRows);
  return one;
}
