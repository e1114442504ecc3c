/**
 * The store's metadata: the rows under key prefix 0, which belong to no replica. They hold the format version, the
 * prefix records (`prefixes.ts`), and the markers of the latest write batches (`write-queue.ts`).
 */

import { ByteReader, ByteWriter, latin1, type PrefixId, prefixId, SherdError } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import { KEY_HEADER_BYTES, keyClass, prefixStart, RowClass, type RowCodec, STORE_PREFIX } from "./engine-format.ts";
import { BATCH_MARKERS_KEPT } from "./limits.ts";
import { firstPrefix } from "./prefix-allocator.ts";
import { type PrefixRecord, readPrefixRecord } from "./prefix-records.ts";
import { forEachRow, READ_LIMITS } from "./range-reader.ts";
import { type BatchWriter, markerName } from "./write-queue.ts";

/** The only store format that this release reads and writes. */
const STORE_FORMAT = 1;

export interface StoreMetadata {
  /** True if the engine is empty. The store must then write its format version. */
  readonly isNew: boolean;
  readonly records: readonly PrefixRecord[];
  readonly nextPrefix: PrefixId;
  /** The sequence number of the last write batch, or 0. */
  readonly lastBatchNumber: number;
}

export function putFormat(codec: RowCodec, batch: BatchWriter): void {
  const bytes = new ByteWriter(4);
  bytes.u32(STORE_FORMAT);
  codec.buildSlotless(STORE_PREFIX, RowClass.format, "", bytes.view());
  batch.put(codec.key, codec.value);
}

/** Reads and validates the metadata. Stops the node if it is corrupt or has another format. */
export function readStoreMetadata(
  env: Env,
  engine: Engine,
  codec: RowCodec,
  done: (metadata: StoreMetadata) => void,
): void {
  const records: PrefixRecord[] = [];
  const markers = new Map<string, number>();
  let format: number | undefined;
  let nextPrefix = firstPrefix();

  const visit = (key: Uint8Array, value: Uint8Array): void => {
    const bytes = codec.readSlotless(key, value);
    if (bytes === undefined)
      env.fatal(new SherdError("SHERD_STORE_DAMAGED", "A row among the store's own rows has a wrong checksum."));
    const name = key.subarray(KEY_HEADER_BYTES);
    switch (keyClass(key)) {
      case RowClass.format:
        // The format row sorts first. Check it at once, because rows of another format may look corrupt.
        format = new ByteReader(bytes).u32();
        if (format !== STORE_FORMAT) {
          env.fatal(new SherdError("SHERD_DATA_FORMAT", `The store has format ${format}, expected ${STORE_FORMAT}.`));
        }
        break;
      case RowClass.nextPrefix:
        nextPrefix = prefixId(new ByteReader(bytes).u32());
        break;
      case RowClass.prefixRecord:
        records.push(readPrefixRecord(name, bytes));
        break;
      case RowClass.marker:
        markers.set(latin1(name), new ByteReader(bytes).u64());
        break;
      default:
        env.fatal(
          new SherdError("SHERD_STORE_DAMAGED", `One of the store's own rows has the unknown class ${keyClass(key)}.`),
        );
    }
  };
  forEachRow(engine, { from: prefixStart(STORE_PREFIX), to: prefixStart(STORE_PREFIX + 1) }, visit, (corruption) => {
    if (corruption !== undefined) env.fatal(corruptionError("The store's own rows cannot be read", corruption));
    if (format === undefined)
      return checkEmpty(env, engine, () => done({ isNew: true, records, nextPrefix, lastBatchNumber: 0 }));
    done({ isNew: false, records, nextPrefix, lastBatchNumber: checkMarkers(env, markers) });
  });
}

/** Checks that an engine without a format row has no other rows either. */
function checkEmpty(env: Env, engine: Engine, done: () => void): void {
  const everything = { ...READ_LIMITS, from: new Uint8Array(0), to: prefixStart(0xffff_ffff), rowsMax: 1 };
  engine.range(everything, ({ rows, corruption }) => {
    if (rows.length > 0 || corruption !== undefined) {
      env.fatal(new SherdError("SHERD_STORE_DAMAGED", "The store has rows, but its format row is missing."));
    }
    done();
  });
}

/** Checks that the markers of the last BATCH_MARKERS_KEPT write batches have no gap. Returns the last number. */
function checkMarkers(env: Env, markers: ReadonlyMap<string, number>): number {
  let last = 0;
  for (const number of markers.values()) last = Math.max(last, number);
  for (let number = last; number > Math.max(0, last - BATCH_MARKERS_KEPT); number -= 1) {
    if (markers.get(markerName(number)) === number) continue;
    env.fatal(new SherdError("SHERD_STORE_DAMAGED", `Batch ${number} is missing although batch ${last} is there.`));
  }
  return last;
}
