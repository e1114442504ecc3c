/** Writes a keyspace's system rows and applied index to the engine, and reads them back (docs/formats/store.md). */
import { ByteReader, ByteWriter, type Index, latin1, type PrefixId } from "../../base/index.ts";
import type { Engine } from "../../env/index.ts";
import { KEY_HEADER_BYTES, keyClass, NO_SLOT, RowClass, type RowCodec, slotlessStart } from "./engine-format.ts";
import type { FrozenDatabase } from "./freeze.ts";
import { forEachRow } from "./range-reader.ts";
import type { BatchWriter } from "./write-queue.ts";

/** Writes a system row, or deletes it if `bytes` is undefined. */
export function putSystemRow(
  codec: RowCodec,
  batch: BatchWriter,
  prefix: PrefixId,
  name: string,
  bytes: Uint8Array | undefined,
): void {
  if (bytes === undefined) {
    codec.buildKey(prefix, NO_SLOT, RowClass.system, name);
    batch.delete(codec.key);
  } else {
    codec.buildSlotless(prefix, RowClass.system, name, bytes);
    batch.put(codec.key, codec.value);
  }
}

export function putAppliedRow(codec: RowCodec, batch: BatchWriter, { prefix, applied }: FrozenDatabase): void {
  if (applied === undefined) return;
  const bytes = new ByteWriter(8);
  bytes.u64(applied);
  codec.buildSlotless(prefix, RowClass.applied, "", bytes.view());
  batch.put(codec.key, codec.value);
}

/** Writes the frozen system rows and the applied index without a pause. Use this only where the rows are few. */
export function putFrozenSystemRows(codec: RowCodec, batch: BatchWriter, frozen: FrozenDatabase): void {
  for (const [name, bytes] of frozen.systemRows) putSystemRow(codec, batch, frozen.prefix, name, bytes);
  putAppliedRow(codec, batch, frozen);
}

export interface StoredSystemRows {
  readonly rows: Map<string, Uint8Array>;
  /** Undefined if the engine has no applied index under the prefix. */
  readonly applied: Index | undefined;
  /** Describes the corruption, if there is any. The other fields must not be used then. */
  readonly corruption: string | undefined;
}

export function readSystemRows(
  engine: Engine,
  codec: RowCodec,
  prefix: PrefixId,
  done: (stored: StoredSystemRows) => void,
): void {
  const rows = new Map<string, Uint8Array>();
  let applied: Index | undefined;
  let checksumFailure: string | undefined;
  const visit = (key: Uint8Array, value: Uint8Array): void => {
    const bytes = codec.readSlotless(key, value);
    if (bytes === undefined) checksumFailure = "a row has a wrong checksum";
    else if (keyClass(key) === RowClass.applied) applied = new ByteReader(bytes).u64() as Index;
    else rows.set(latin1(key.subarray(KEY_HEADER_BYTES)), bytes);
  };
  const range = { from: slotlessStart(prefix, RowClass.system), to: slotlessStart(prefix, RowClass.applied + 1) };
  forEachRow(engine, range, visit, (corruption) => done({ rows, applied, corruption: corruption ?? checksumFailure }));
}
