import { latin1Bytes, type Slot, type SlotRange } from "../../base/index.ts";
import type { Schema } from "../../search/index.ts";
import { hashOf, type Work } from "../../segments/index.ts";
import type { KeyCursor, Row, ScannedKey } from "../../storage/store/index.ts";
import { hasPages, isOfType } from "../state-machine/index.ts";
import type { Batch } from "./batch.ts";
import type { DirtySlots } from "./dirty-slots.ts";
import { PrefixSet } from "./prefix-set.ts";
import { readDocuments } from "./read-documents.ts";
import { compareCursors, type ScannedShard, type ScanRequest } from "./shared-scans.ts";

/** The cost of testing a scanned key. */
const KEY_COST = 64;

export interface Scan {
  readonly shard: ScannedShard;
  readonly schema: Schema;
  readonly seed: number;
  readonly slots: DirtySlots;
  readonly batch: Batch;
  readonly between: () => Work | undefined;
}

/** Indexes the next keys of a run of purged slots. No mark may be read meanwhile, because it could be newer. */
export function* scanStep(scan: Scan, run: SlotRange): Work {
  const { shard, schema, slots } = scan;
  const { keyspace, source, scans } = shard;
  let end = run.from;
  while (end <= run.to && source.keysInSlot(end as Slot) === 0) end += 1;
  const after = slots.cursorIn(run.from as Slot);
  const database = keyspace.database(source.database);
  if (end > run.from || database === undefined) return slots.onScanned(run.from, end, undefined);

  const result: { keys: readonly ScannedKey[]; end: KeyCursor; resume?: () => void } = { keys: [], end: after };
  const request: ScanRequest = {
    build: slots,
    database,
    after,
    toSlot: run.to as Slot,
    prefixes: schema.prefixes,
    done(keys, upTo) {
      Object.assign(result, { keys, end: upTo });
      result.resume?.();
    },
  };
  try {
    yield (resume) => {
      result.resume = resume;
      scans.request(request);
    };
  } finally {
    scans.withdraw(request);
  }
  const { covers } = new PrefixSet(schema.prefixes);
  const isOwn = (one: ScannedKey): boolean => one.slot <= run.to && covers(one.key) && compareCursors(one, after) > 0;
  const wanted = result.keys.filter((one) => isOwn(one) && one.row !== undefined && isOfType(one.row, schema.keyType));
  yield KEY_COST * result.keys.length;
  yield* readDocuments(shard, wanted.length, (at) => add(scan, wanted[at] as ScannedKey), scan.between);
  slots.onScanned(run.from, result.end.slot, result.end.key === undefined ? undefined : result.end);
}

/** A scanned row saves a fetch, unless it came without its value, or has pages, which may have changed since. */
function add({ batch, seed }: Scan, { slot, key, row }: ScannedKey): number {
  const bytes = latin1Bytes(key);
  const isWhole = row?.payload instanceof Uint8Array && !hasPages(row as Row);
  return batch.add(slot, bytes, hashOf(seed, bytes, 0, bytes.length), false, isWhole ? (row as Row) : undefined);
}
