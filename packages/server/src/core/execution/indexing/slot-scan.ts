import { latin1Bytes, type Slot, type SlotRange } from "../../base/index.ts";
import type { Schema } from "../../search/index.ts";
import { hashOf, type Work } from "../../segments/index.ts";
import type { KeyRange, Row, ScannedKey, ScannedKeys } from "../../storage/store/index.ts";
import { hasPages, isOfType } from "../state-machine/index.ts";
import type { Batch } from "./batch.ts";
import type { DirtySlots } from "./dirty-slots.ts";
import { readDocuments } from "./read-documents.ts";
import type { IndexedShard } from "./services.ts";

/** The engine serves no other read during a step. */
const STEP_VALUE_BYTES: number = 2 * 1024 * 1024;
/** A slot with this share of a step's keys gets a step of its own, which reads only the keys with the prefix. */
const LARGE_SLOT_SHARE: number = 1 / 8;

function commonPrefixOf([first = "", ...others]: readonly string[]): string {
  let length = 0;
  while (length < first.length && others.every((other) => other[length] === first[length])) length += 1;
  return first.slice(0, length);
}

export interface Scan {
  readonly shard: IndexedShard;
  readonly schema: Schema;
  readonly seed: number;
  readonly slots: DirtySlots;
  readonly batch: Batch;
  readonly between: () => Work | undefined;
}

/** Indexes the next keys of a run of purged slots. No mark may be read meanwhile, because it could be newer. */
export function* scanStep(scan: Scan, run: SlotRange): Work {
  const { shard, schema, slots } = scan;
  const { node, keyspace, source } = shard;
  let end = run.from;
  while (end <= run.to && source.keysInSlot(end as Slot) === 0) end += 1;
  const after = slots.cursorIn(run.from as Slot);
  const database = keyspace.database(source.database);
  if (end > run.from || database === undefined) return slots.onScanned(run.from, end, undefined);

  const { scanKeys } = node.indexing.limits;
  const keyPrefix = commonPrefixOf(schema.prefixes);
  const isBounded = keyPrefix !== "" && source.keysInSlot(after.slot) >= scanKeys * LARGE_SLOT_SHARE;
  const toSlot = isBounded ? after.slot : (run.to as Slot);
  const values = { withExpiries: true, withRows: true, valueBytesMax: STEP_VALUE_BYTES };
  const range: KeyRange = { after, toSlot, keysMax: scanKeys, ...values, ...(isBounded && { keyPrefix }) };
  const result: { scanned?: ScannedKeys } = {};
  yield (resume) =>
    node.store.scanKeys(database, range, (scanned) => {
      // A dropped keyspace has no result, and its indexes are closed.
      if (scanned === undefined) return;
      result.scanned = scanned;
      resume();
    });
  const { keys, complete, upTo } = result.scanned as ScannedKeys;
  const wanted = keys.filter(
    ({ key, row }) =>
      row !== undefined && isOfType(row, schema.keyType) && schema.prefixes.some((prefix) => key.startsWith(prefix)),
  );
  yield* readDocuments(shard, wanted.length, (at) => add(scan, wanted[at] as ScannedKey), scan.between);
  if (complete) slots.onScanned(run.from, toSlot + 1, undefined);
  else slots.onScanned(run.from, upTo.slot, upTo.key === undefined ? undefined : upTo);
}

/** A scanned row saves a fetch, unless it came without its value, or has pages, which may have changed since. */
function add({ batch, seed }: Scan, { slot, key, row }: ScannedKey): number {
  const bytes = latin1Bytes(key);
  const isWhole = row?.payload instanceof Uint8Array && !hasPages(row as Row);
  return batch.add(slot, bytes, hashOf(seed, bytes, 0, bytes.length), false, isWhole ? (row as Row) : undefined);
}
