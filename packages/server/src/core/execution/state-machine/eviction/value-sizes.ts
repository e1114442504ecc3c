import { latin1Bytes, SMALL_VALUE_BYTES_MAX } from "../../../base/index.ts";
import { blobLengthOf, entryCountOf, idOf, overflowOf, rootsOf } from "../../../storage/btree/index.ts";
import { logicalBytesOf, RowKind, type RowMetadata, type RowToFetch } from "../../../storage/store/index.ts";
import { OK, runHandler, storedTypeOf } from "../../commands/index.ts";
import type { CommandState } from "../command-state.ts";
import type { Candidate } from "./types.ts";

/** The assumed size of an element of a tree whose leaves have not been read. */
const ELEMENT_BYTES = 100;
/** The leaves of each tree that `measure` reads. */
const LEAF_SAMPLES = 5;

/** Returns the size of a key as far as its row shows it. */
export function sizeOf(key: string, { kind, payload }: RowMetadata): Pick<Candidate, "bytes" | "isSizeGuessed"> {
  let [bytes, isSizeGuessed] = [logicalBytesOf(key.length, payload.length), false];
  if (kind === RowKind.string) return { bytes, isSizeGuessed };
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

/** Replaces a guessed size with the estimate of MEMORY USAGE, or adds the rows that this needs to `missing`. */
export function measure({ keyspace, context, limits }: CommandState, one: Candidate, missing: RowToFetch[]): Candidate {
  const [slot, key] = [one.slot, latin1Bytes(one.key)];
  const row = keyspace.get(slot, key, false);
  if (row === undefined) missing.push({ slot, key: one.key });
  if (row?.version !== one.version) return one;
  let pagesBytes = 0;
  const run = () => {
    pagesBytes = storedTypeOf(row.kind).pagesBytes({ context, slot, key, row }, LEAF_SAMPLES);
    return OK;
  };
  context.begin(limits);
  if (runHandler(run, context, slot, []) === OK)
    return { ...one, bytes: logicalBytesOf(key.length, row.payload.length) + pagesBytes, isSizeGuessed: false };
  missing.push(...context.missingRows);
  return one;
}
