import { BatchSize, type SpaceId } from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import { deleteKeyspaceRecord } from "./keyspace-records.ts";
import { type RowCodec, spaceStart } from "./layout.ts";
import { RangeReader } from "./range-reader.ts";
import type { BatchWriter, WriteJob, WriteQueue } from "./write-queue.ts";

/** Rows of an abandoned space that are read at once: converting them happens on the main thread. */
const GC_ROWS_PER_READ = 500;
/** ... deleted in one batch, at most one a tick: 160,000 a second on a machine that has nothing else to do, ... */
export const GC_ROWS_PER_BATCH_MAX: number = 16 * GC_ROWS_PER_READ;
/** ... and 10,000 a second on one that has. */
export const GC_ROWS_PER_BATCH_MIN: number = GC_ROWS_PER_READ;
/** A batch that took longer, from its first page until it was durable, is followed by one of half its size, ... */
export const GC_BATCH_LONG_MS = 40;
/** ... and one that took less by one of twice its size. */
export const GC_BATCH_SHORT_MS = 15;

/**
 * Deletes the rows of spaces whose record says so, a batch a tick, as large as the machine's other work allows. The
 * record goes with the last batch, so a restart begins again with what is left. Nothing else is ever deleted, whatever it
 * looks like.
 */
export class KeyspaceGc {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #writes: WriteQueue;
  readonly #keyspaces: SpaceId[] = [];
  readonly #batchRows: BatchSize = new BatchSize(
    GC_ROWS_PER_BATCH_MIN,
    GC_ROWS_PER_BATCH_MAX,
    GC_BATCH_SHORT_MS,
    GC_BATCH_LONG_MS,
  );
  #reader: RangeReader | undefined;
  #busy = false;
  #stopped = false;

  constructor(env: Env, engine: Engine, codec: RowCodec, writes: WriteQueue) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#writes = writes;
  }

  add(keyspace: SpaceId): void {
    this.#keyspaces.push(keyspace);
  }

  stop(): void {
    this.#stopped = true;
  }

  tick(): void {
    const keyspace = this.#keyspaces[0];
    if (this.#busy || this.#stopped || keyspace === undefined) return;
    this.#busy = true;
    // One cursor for the whole space: beginning anew each time would step over all the deletions made before.
    this.#reader ??= new RangeReader(this.#engine, {
      from: spaceStart(keyspace),
      to: spaceStart(keyspace + 1),
      rowsMax: GC_ROWS_PER_READ,
      bytesMax: Number.MAX_SAFE_INTEGER,
      values: false,
    });
    this.#gather(keyspace, this.#reader, [], this.#env.monotonicMs());
  }

  /** Reads pages until they fill a batch or the space ends. */
  #gather(keyspace: SpaceId, reader: RangeReader, keys: Uint8Array[], sinceMs: number): void {
    reader.next(({ rows, complete }) => {
      for (const [key] of rows) keys.push(key);
      if (!complete && !this.#stopped && keys.length < this.#batchRows.size) {
        return this.#gather(keyspace, reader, keys, sinceMs);
      }
      // Rows that cannot be read cannot be found: what is damaged stays, in a number that nobody uses again.
      const job = new GcJob(this.#codec, keys, complete ? keyspace : undefined, () =>
        this.#batchWritten(complete, sinceMs),
      );
      this.#writes.add(job);
    });
  }

  #batchWritten(complete: boolean, sinceMs: number): void {
    this.#busy = false;
    this.#batchRows.took(this.#env.monotonicMs() - sinceMs, !complete);
    if (!complete) return;
    this.#reader = undefined;
    this.#keyspaces.shift();
  }
}

class GcJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #keys: readonly Uint8Array[];
  /** These are its last rows. */
  readonly #finishes: SpaceId | undefined;
  readonly #done: () => void;
  #next = 0;

  constructor(codec: RowCodec, keys: readonly Uint8Array[], finishes: SpaceId | undefined, done: () => void) {
    this.#codec = codec;
    this.#keys = keys;
    this.#finishes = finishes;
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
    if (this.#finishes !== undefined) deleteKeyspaceRecord(this.#codec, batch, this.#finishes);
    return true;
  }

  written(): void {
    this.#done();
  }
}
