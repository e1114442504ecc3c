/* Reads a value for a line, unless it is large. That is decided early, because a large value may change in every round. */

import { Semaphore } from "async-mutex";
import { MIB } from "../../core/base/index.ts";
import { pagedStringLength, rootsOf } from "../../core/storage/btree/index.ts";
import { RowKind } from "../../core/storage/store/index.ts";
import { ValueWalk } from "../data/cluster-snapshot/value-walk.ts";
import { ChunkedValue, disposeValue, type PageLoader, type StoredKey, type Value } from "../data/index.ts";
import { IN_FLIGHT_BYTES_MAX } from "../data/limits.ts";
import type { TransferType } from "../data/types/transfer-type.ts";

/** A value beyond one of these limits is only named. The first is also the usual limit of a message in Kafka. */
const VALUE_BYTES_MAX: number = 1 * MIB;
const ELEMENTS_MAX = 16_384;
/** The head row of a collection does not tell its bytes, so reading ends when its pages exceed this. */
const PAGE_BYTES_MAX: number = 2 * VALUE_BYTES_MAX;

const BLOB_KINDS: readonly RowKind[] = [RowKind.pagedString, RowKind.json, RowKind.bloom];
const largeValues = new Semaphore(IN_FLIGHT_BYTES_MAX);

class TooManyPages extends Error {}

/** Disposes of a large value. */
export function unlessLarge(value: Value): Value | undefined {
  if ((value instanceof ChunkedValue ? value.bytes : value.length) <= VALUE_BYTES_MAX) return value;
  disposeValue(value);
  return undefined;
}

const isKnownToBeLarge = ({ kind, payload }: StoredKey): boolean =>
  BLOB_KINDS.includes(kind)
    ? pagedStringLength(payload) > VALUE_BYTES_MAX
    : (rootsOf(payload)[0]?.elementCount ?? 0) > ELEMENTS_MAX;

/** Reads a value that `fromRow` cannot decode, with its expired fields. Returns undefined if it is large. */
export async function readPaged(type: TransferType, row: StoredKey, pages: PageLoader): Promise<Value | undefined> {
  if (isKnownToBeLarge(row)) return undefined;
  let bytes = 0;
  const load: PageLoader["load"] = async (slot, valueId, numbers) => {
    const loaded = await pages.load(slot, valueId, numbers);
    for (const page of loaded) bytes += page?.length ?? 0;
    if (bytes > PAGE_BYTES_MAX) throw new TooManyPages();
    return loaded;
  };
  const walk = new ValueWalk(row.slot, row.payload, { load }, largeValues);
  try {
    return unlessLarge(await type.fromPages(walk, 0));
  } catch (error) {
    if (error instanceof TooManyPages) return undefined;
    throw error;
  } finally {
    walk.end();
  }
}
