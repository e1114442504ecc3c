import { ByteReader, ByteWriter, concatBytes } from "../../../base/index.ts";
import type { Keyspace } from "../../../storage/store/index.ts";
import type { LockingBatch } from "./locking-batch.ts";
import { type BatchId, compareBatchIds, NO_BATCH, readBatchId, readBatchIdsToEnd, writeBatchId } from "./wire.ts";

const ROW = "batch";
/** The batch that holds locks is stored in rows of this size, named `batch:0`, `batch:1` and so on. */
const CHUNK_BYTES: number = 1024 * 1024;

const chunkRow = (number: number): string => `${ROW}:${number}`;

/**
 * A shard's replicated state in two-phase commit. Most cross-shard batches begin and finish between two flushes, so
 * their locks and changes are never written to system rows.
 */
export class ParticipantState {
  /** Every batch up to this one has been applied or discarded. */
  finished: BatchId = NO_BATCH;
  /** The last batch that was applied, and the version of its rows. */
  applied: BatchId = NO_BATCH;
  appliedVersion = 0;
  /**
   * The other committed batches that some shard may not have applied, as of the `finish` operation for `applied`. A
   * recovery from a lost quorum needs them if the coordinator's commit records are lost.
   */
  otherCommits: readonly BatchId[] = [];
  lockingBatch: LockingBatch | undefined;
  isDirty = false;
  #storedChunks = 0;

  constructor(keyspace: Pick<Keyspace, "system">, createBatch: (id: BatchId) => LockingBatch) {
    const row = keyspace.system(ROW);
    if (row === undefined) return;
    const input = new ByteReader(row);
    this.finished = readBatchId(input);
    this.applied = readBatchId(input);
    this.appliedVersion = input.u64();
    const heldId = readBatchId(input);
    this.#storedChunks = input.u32();
    this.otherCommits = readBatchIdsToEnd(input);
    if (compareBatchIds(heldId, NO_BATCH) === 0) return;
    const chunks = Array.from({ length: this.#storedChunks }, (_, at) => keyspace.system(chunkRow(at)) as Uint8Array);
    this.lockingBatch = createBatch(heldId);
    this.lockingBatch.load(concatBytes(chunks));
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void, remove: (name: string) => void): void {
    if (!this.isDirty) return;
    this.isDirty = false;
    const encoded = this.lockingBatch?.encode();
    const chunks = Math.ceil((encoded?.length ?? 0) / CHUNK_BYTES);
    for (let at = 0; encoded !== undefined && at < chunks; at += 1) {
      put(chunkRow(at), encoded.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES));
    }
    for (let at = chunks; at < this.#storedChunks; at += 1) remove(chunkRow(at));
    this.#storedChunks = chunks;
    const out = new ByteWriter(64);
    writeBatchId(out, this.finished);
    writeBatchId(out, this.applied);
    out.u64(this.appliedVersion);
    writeBatchId(out, this.lockingBatch?.id ?? NO_BATCH);
    out.u32(chunks);
    for (const batch of this.otherCommits) writeBatchId(out, batch);
    put(ROW, out.copy());
  }
}
