import { BatchSize, type PrefixId } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import { prefixStart, type RowCodec } from "./engine-format.ts";
import { deletePrefixRecord } from "./prefix-records.ts";
import { RangeReader } from "./range-reader.ts";
import type { BatchWriter, WriteJob, WriteQueue } from "./write-queue.ts";

/** The number of keys in one engine read. The main thread decodes them in one event. */
const GC_ROWS_PER_READ = 500;
/** The largest batch. With one batch per tick, an idle host deletes 160,000 rows per second. */
export const GC_ROWS_PER_BATCH_MAX: number = 16 * GC_ROWS_PER_READ;
/** The smallest batch. A busy host deletes at least 10,000 rows per second. */
export const GC_ROWS_PER_BATCH_MIN: number = GC_ROWS_PER_READ;
/** If a batch takes longer than this, from its first read until it is durable, the next one is half as large. */
export const GC_BATCH_LONG_MS = 40;
/** If a batch takes less than this, the next one is twice as large. */
export const GC_BATCH_SHORT_MS = 15;
/** A flushed row may come with a row of an expiry index. */
const DELETIONS_PER_FLUSHED_ROW = 2;

/**
 * Deletes all rows under the key prefixes that are recorded as garbage. It first drops the SSTables that hold
 * nothing else. LevelDB cannot delete a range, so it then lists the remaining keys and deletes them in write
 * batches: one per tick, whose size adapts to the host's load. The last batch deletes the prefix record, so after a
 * restart the deletion continues with the remaining rows.
 */
export class PrefixGc {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #writes: WriteQueue;
  readonly #prefixes: PrefixId[] = [];
  readonly #batchRows: BatchSize = new BatchSize(
    GC_ROWS_PER_BATCH_MIN,
    GC_ROWS_PER_BATCH_MAX,
    GC_BATCH_SHORT_MS,
    GC_BATCH_LONG_MS,
  );
  #reader: RangeReader | undefined;
  readonly #onDeleted: (prefix: PrefixId) => void;
  #flushedRows = 0;
  /** However busy the host is, it must delete as fast as it writes, or regular FLUSHDBs would fill the disk. */
  #owedRows = 0;
  #hasDroppedTables = false;
  #busy = false;
  #stopped = false;

  constructor(env: Env, engine: Engine, codec: RowCodec, writes: WriteQueue, onDeleted: (prefix: PrefixId) => void) {
    this.#onDeleted = onDeleted;
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#writes = writes;
  }

  add(prefix: PrefixId): void {
    this.#prefixes.push(prefix);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** `flushedRows` is the number of rows that the store has flushed since it was opened. */
  tick(flushedRows: number): void {
    if (this.#reader !== undefined) this.#owedRows += DELETIONS_PER_FLUSHED_ROW * (flushedRows - this.#flushedRows);
    else if (this.#prefixes.length === 0) this.#owedRows = 0;
    this.#flushedRows = flushedRows;
    this.#beginBatch();
  }

  #beginBatch(): void {
    const prefix = this.#prefixes[0];
    if (this.#busy || this.#stopped || prefix === undefined) return;
    this.#busy = true;
    if (this.#hasDroppedTables) return this.#readBatch(prefix);
    this.#engine.dropTables({ from: prefixStart(prefix), to: prefixStart(prefix + 1) }, (isDone) => {
      this.#hasDroppedTables = isDone;
      // Rows that were deleted before may have reappeared.
      if (isDone) this.#reader = undefined;
      if (!this.#stopped) this.#readBatch(prefix);
    });
  }

  #readBatch(prefix: PrefixId): void {
    // Keep one cursor for the whole range. Starting over each time would scan all earlier tombstones.
    this.#reader ??= new RangeReader(this.#engine, {
      from: prefixStart(prefix),
      to: prefixStart(prefix + 1),
      rowsMax: GC_ROWS_PER_READ,
      bytesMax: Number.MAX_SAFE_INTEGER,
      values: false,
    });
    this.#readKeys(prefix, this.#reader, [], this.#env.monotonicMs());
  }

  /** Reads keys until they fill a batch or the range ends. */
  #readKeys(prefix: PrefixId, reader: RangeReader, keys: Uint8Array[], sinceMs: number): void {
    reader.next(({ rows, complete }) => {
      for (const [key] of rows) keys.push(key);
      const rowsMin = Math.max(this.#batchRows.size, Math.min(this.#owedRows, GC_ROWS_PER_BATCH_MAX));
      if (!complete && !this.#stopped && keys.length < rowsMin) {
        return this.#readKeys(prefix, reader, keys, sinceMs);
      }
      // Unreadable rows cannot be listed. They stay behind and keep their prefix from being used again.
      const job = new GcJob(this.#codec, keys, complete ? prefix : undefined, () =>
        this.#batchWritten(complete, keys.length, sinceMs),
      );
      this.#writes.add(job);
    });
  }

  #batchWritten(complete: boolean, rows: number, sinceMs: number): void {
    this.#busy = false;
    this.#owedRows = Math.max(0, this.#owedRows - rows);
    this.#batchRows.record(this.#env.monotonicMs() - sinceMs, !complete);
    if (!complete) return;
    this.#reader = undefined;
    this.#hasDroppedTables = false;
    this.#onDeleted(this.#prefixes.shift() as PrefixId);
    // One flush can leave more small prefixes than there are ticks until the next flush.
    if (rows < GC_ROWS_PER_BATCH_MIN) this.#beginBatch();
  }
}

class GcJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #keys: readonly Uint8Array[];
  /** The prefix whose record to delete, if these are its last rows. */
  readonly #finishedPrefix: PrefixId | undefined;
  readonly #done: () => void;
  #next = 0;

  constructor(codec: RowCodec, keys: readonly Uint8Array[], finishes: PrefixId | undefined, done: () => void) {
    this.#codec = codec;
    this.#keys = keys;
    this.#finishedPrefix = finishes;
    this.#done = done;
  }

  begin(): boolean {
    return true;
  }

  fill(batch: BatchWriter): boolean {
    for (; this.#next < this.#keys.length; this.#next += 1) {
      if (batch.full) return false;
      batch.delete(this.#keys[this.#next] as Uint8Array);
    }
    if (this.#finishedPrefix !== undefined) deletePrefixRecord(this.#codec, batch, this.#finishedPrefix);
    return true;
  }

  written(): void {
    this.#done();
  }
}
