import { ByteReader, ByteWriter, latin1, latin1Bytes, type PrefixId } from "../../base/index.ts";
import { NO_SLOT, RowClass, type RowCodec } from "./engine-format.ts";
import type { BatchWriter } from "./write-queue.ts";

/**
 * The system row that holds the progress of an incoming snapshot, until the snapshot is installed. Replicas must not
 * use this name.
 */
export const PROGRESS_ROW = "arriving";

/** The durable progress of an incoming snapshot. */
export interface SnapshotProgress {
  /** Identifies the snapshot, so that chunks of two snapshots never mix. */
  readonly snapshotId: string;
  readonly chunks: number;
  readonly rows: number;
  /** The running digest, to compare with the one in the final chunk. */
  readonly digest: number;
}

/** Writes the progress. The rows of its chunks must already be durable. */
export function putProgress(codec: RowCodec, batch: BatchWriter, prefix: PrefixId, progress: SnapshotProgress): void {
  const out = new ByteWriter(64);
  out.u32(progress.chunks);
  out.u64(progress.rows);
  out.u32(progress.digest);
  out.block(latin1Bytes(progress.snapshotId));
  codec.buildSlotless(prefix, RowClass.system, PROGRESS_ROW, out.view());
  batch.put(codec.key, codec.value);
}

export function readProgress(bytes: Uint8Array | undefined): SnapshotProgress | undefined {
  if (bytes === undefined) return undefined;
  const input = new ByteReader(bytes);
  const [chunks, rows, digest] = [input.u32(), input.u64(), input.u32()];
  return { snapshotId: latin1(input.block()), chunks, rows, digest };
}

export function deleteProgress(codec: RowCodec, batch: BatchWriter, prefix: PrefixId): void {
  codec.buildKey(prefix, NO_SLOT, RowClass.system, PROGRESS_ROW);
  batch.delete(codec.key);
}
