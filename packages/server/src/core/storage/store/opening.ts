import { ByteReader, type Index, index, latin1, type PrefixId, prefixId, SherdError } from "../../base/index.ts";
import type { Engine, Env, RangeResult } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import {
  KEY_HEADER_BYTES,
  keyClass,
  prefixStart,
  RowClass,
  type RowCodec,
  STORE_PREFIX,
  slotlessStart,
} from "./engine-format.ts";
import { BATCH_MARKERS_KEPT } from "./limits.ts";
import { type PrefixRecord, readPrefixRecord, STORE_FORMAT } from "./prefix-records.ts";
import { RangeReader } from "./range-reader.ts";
import { markerName } from "./write-queue.ts";

/** The content of the store's own rows when the store opens. */
export interface StoreMetadata {
  /** False if the engine is empty and does not even have the format row. */
  readonly used: boolean;
  readonly records: PrefixRecord[];
  readonly nextPrefix: PrefixId;
  readonly lastMarker: number;
}

const READ_LIMITS = { rowsMax: 1_000, bytesMax: 1 << 20, values: true };

/** Reads and validates the store's own rows. Stops the node if they are corrupt or have another format. */
export function readStoreMetadata(
  env: Env,
  engine: Engine,
  codec: RowCodec,
  done: (found: StoreMetadata) => void,
): void {
  const records: PrefixRecord[] = [];
  const markers = new Map<string, number>();
  let format: number | undefined;
  let nextPrefix = prefixId(1);

  const take = (key: Uint8Array, value: Uint8Array): void => {
    const bytes = plainOrFatal(env, codec, key, value, "the store's own rows");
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
  const validate = (unreadable: string | undefined): void => {
    if (unreadable !== undefined) env.fatal(corruptionError("The store's own rows cannot be read", unreadable));
    if (format === undefined) return refuseForeign(env, engine, records.length + markers.size, done);
    done({ used: true, records, nextPrefix, lastMarker: checkMarkers(env, markers) });
  };
  eachRow(engine, prefixStart(STORE_PREFIX), prefixStart(STORE_PREFIX + 1), take, validate);
}

/** Checks that an engine without a format row is empty. */
function refuseForeign(env: Env, engine: Engine, ownRows: number, done: (found: StoreMetadata) => void): void {
  const everything = { ...READ_LIMITS, from: new Uint8Array(0), to: prefixStart(0xffff_ffff), rowsMax: 1 };
  engine.range(everything, ({ rows, corruption }) => {
    if (rows.length > 0 || corruption !== undefined || ownRows > 0) {
      env.fatal(new SherdError("SHERD_STORE_DAMAGED", "The store has rows, but its format row is missing."));
    }
    done({ used: false, records: [], nextPrefix: prefixId(1), lastMarker: 0 });
  });
}

/** Checks that the markers of the last BATCH_MARKERS_KEPT batches have no gap. Returns the last batch number. */
function checkMarkers(env: Env, markers: ReadonlyMap<string, number>): number {
  let last = 0;
  for (const number of markers.values()) last = Math.max(last, number);
  for (let number = last; number > Math.max(0, last - BATCH_MARKERS_KEPT); number -= 1) {
    if (markers.get(markerName(number)) === number) continue;
    env.fatal(new SherdError("SHERD_STORE_DAMAGED", `Batch ${number} is missing although batch ${last} is there.`));
  }
  return last;
}

/** The system rows and the applied index of one keyspace, or the reason why they cannot be used. */
export interface LoadedSystemRows {
  readonly rows: ReadonlyMap<string, Uint8Array>;
  readonly applied: Index;
  readonly corruption: SherdError | undefined;
}

export function readSystemRows(
  engine: Engine,
  codec: RowCodec,
  { prefix, group }: PrefixRecord,
  done: (found: LoadedSystemRows) => void,
): void {
  readSystem(engine, codec, prefix, ({ rows, applied, unusable }) => {
    const reason = unusable ?? (applied === undefined ? "the applied index is missing" : undefined);
    if (reason === undefined) return done({ rows, applied: applied as Index, corruption: undefined });
    const detail = `The system rows of group ${group} (key prefix ${prefix}) cannot be used: ${reason}.`;
    done({ rows: new Map(), applied: index(0), corruption: new SherdError("SHERD_STORE_DAMAGED", detail) });
  });
}

/**
 * Reads the system rows of a keyspace. `applied` is undefined if the applied index is missing. `unusable` describes the
 * corruption, if there is any.
 */
export function readSystem(
  engine: Engine,
  codec: RowCodec,
  prefix: PrefixId,
  done: (found: {
    readonly rows: Map<string, Uint8Array>;
    readonly applied: Index | undefined;
    readonly unusable: string | undefined;
  }) => void,
): void {
  const rows = new Map<string, Uint8Array>();
  let applied: Index | undefined;
  let checksumFailure: string | undefined;
  const take = (key: Uint8Array, value: Uint8Array): void => {
    const bytes = codec.readSlotless(key, value);
    if (bytes === undefined) checksumFailure = "a row has a wrong checksum";
    else if (keyClass(key) === RowClass.applied) applied = new ByteReader(bytes).u64() as Index;
    else rows.set(latin1(key.subarray(KEY_HEADER_BYTES)), bytes);
  };
  eachRow(
    engine,
    slotlessStart(prefix, RowClass.system),
    slotlessStart(prefix, RowClass.applied + 1),
    take,
    (unreadable) => done({ rows, applied, unusable: unreadable ?? checksumFailure }),
  );
}

function plainOrFatal(env: Env, codec: RowCodec, key: Uint8Array, value: Uint8Array, where: string): Uint8Array {
  const bytes = codec.readSlotless(key, value);
  if (bytes !== undefined) return bytes;
  env.fatal(new SherdError("SHERD_STORE_DAMAGED", `A row among ${where} has a wrong checksum.`));
}

/** Calls `take` for each row of a range. `done` gets the file and offset if the engine cannot read the range. */
function eachRow(
  engine: Engine,
  from: Uint8Array,
  to: Uint8Array,
  take: (key: Uint8Array, value: Uint8Array) => void,
  done: (unreadable: string | undefined) => void,
): void {
  const reader = new RangeReader(engine, { ...READ_LIMITS, from, to });
  const onRange = ({ rows, complete, corruption }: RangeResult): void => {
    if (corruption !== undefined) return done(corruption);
    for (const [key, value] of rows) take(key, value);
    if (complete) done(undefined);
    else reader.next(onRange);
  };
  reader.next(onRange);
}
