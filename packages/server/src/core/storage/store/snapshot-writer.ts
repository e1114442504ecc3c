import { assert, ByteReader, coverageProbe, type Index, latin1, SNAPSHOT_WINDOW_CHUNKS } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  decodeRow,
  fillPrefixId,
  KEY_HEADER_BYTES,
  keyClass,
  keySlot,
  PREFIX_BYTES,
  RowClass,
  type RowCodec,
} from "./engine-format.ts";
import { type FrozenDatabase, freeze } from "./freeze.ts";
import { SNAPSHOT_CHUNK_BYTES_MAX } from "./limits.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { PrefixStatus } from "./prefix-records.ts";
import type { Prefixes } from "./prefixes.ts";
import { addToDigest, type Chunk, decodeChunk, decodeTotals } from "./snapshot-format.ts";
import { deleteProgress, putProgress, type SnapshotProgress } from "./snapshot-progress.ts";
import { putFrozenSystemRows } from "./system-row-format.ts";
import type { IncomingSnapshot } from "./types.ts";
import type { BatchWriter, WriteJob, WriteQueue } from "./write-queue.ts";

interface QueuedChunk {
  readonly bytes: Uint8Array;
  readonly done: (valid: boolean) => void;
}

export interface SnapshotWriterDependencies {
  readonly env: Env;
  readonly codec: RowCodec;
  readonly writes: WriteQueue;
  readonly prefixes: Prefixes;
}

/** Learns how a transfer ends. */
export interface SnapshotWriterHandler {
  /** Called when the new keyspace has durably replaced the old one. */
  onCommitted(): void;
  /** Called when the new keyspace is durably marked as garbage. */
  onDropped(): void;
  /** Called when the transfer was interrupted and may be resumed. */
  onInterrupted(): void;
}

/**
 * Writes the chunks of an incoming snapshot into a new keyspace, one write batch per chunk. The rows go straight to the
 * engine, without passing through the memtable. Each chunk is durable before it is acknowledged.
 */
export class KeyspaceSnapshotWriter implements IncomingSnapshot {
  readonly keyspace: MemoryKeyspace;
  readonly #env: Env;
  readonly #codec: RowCodec;
  readonly #writes: WriteQueue;
  readonly #prefixes: Prefixes;
  /** The keyspace that `commit` replaces. */
  readonly #old: MemoryKeyspace;
  readonly #handler: SnapshotWriterHandler;
  readonly #waiting: QueuedChunk[] = [];
  #busy = false;
  #whenIdle: (() => void) | undefined;
  /**
   * - `open`: further chunks are expected.
   * - `complete`: the totals in the final chunk have been verified.
   * - `failed`: a chunk was rejected.
   * - `ended`: `commit` or `drop` has been called.
   */
  #state: "open" | "complete" | "failed" | "ended" = "open";
  #progress: SnapshotProgress;

  constructor(
    { env, codec, writes, prefixes }: SnapshotWriterDependencies,
    keyspace: MemoryKeyspace,
    old: MemoryKeyspace,
    progress: SnapshotProgress,
    handler: SnapshotWriterHandler,
  ) {
    this.#env = env;
    this.#codec = codec;
    this.#writes = writes;
    this.#prefixes = prefixes;
    this.keyspace = keyspace;
    this.#old = old;
    this.#handler = handler;
    this.#progress = progress;
  }

  get snapshotId(): string {
    return this.#progress.snapshotId;
  }

  get chunks(): number {
    return this.#progress.chunks;
  }

  /** True if all acknowledged chunks are still intact. */
  get canResume(): boolean {
    return (this.#state === "open" || this.#state === "complete") && this.keyspace.lifecycle.state === "incoming";
  }

  /** Calls `then` in a later event, when every added chunk is durable or rejected. */
  whenIdle(then: () => void): void {
    if (this.#busy) this.#whenIdle = then;
    else this.#writes.addCallback(then);
  }

  add(chunk: Uint8Array, done: (valid: boolean) => void): void {
    assert(this.#state !== "ended", "an incoming snapshot takes no chunk after its end");
    assert(this.#waiting.length < SNAPSHOT_WINDOW_CHUNKS, "a sender keeps to the window");
    this.#waiting.push({ bytes: chunk, done });
    if (!this.#busy) this.#nextChunk();
  }

  commit(done: () => void): void {
    assert(this.#state === "complete" && !this.#busy, "only a complete snapshot is committed");
    this.#state = "ended";
    let databases: readonly FrozenDatabase[] = [];
    this.#writes.addSmall({
      needsTable: true,
      fill: (batch) => {
        if (this.#old.lifecycle.state !== "dropped") this.#prefixes.putGarbage(batch, this.#old);
        deleteProgress(this.#codec, batch, this.keyspace.prefix);
        databases = freeze(this.keyspace, "all");
        for (const frozen of databases) {
          this.#prefixes.putFrozen(batch, frozen);
          putFrozenSystemRows(this.#codec, batch, frozen);
        }
      },
      written: () => {
        for (const frozen of databases) this.#prefixes.onFrozenDurable(frozen);
        this.#handler.onCommitted();
        done();
      },
    });
  }

  keep(): void {
    if (this.canResume) this.#handler.onInterrupted();
    else this.drop();
  }

  drop(): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    coverageProbe("store: incoming snapshot dropped");
    this.keyspace.lifecycle.drop();
    this.#writes.addSmall({
      fill: (batch) => this.#prefixes.putGarbage(batch, this.keyspace),
      written: () => {
        this.#prefixes.onGarbageDurable(this.keyspace);
        this.#handler.onDropped();
      },
    });
  }

  #nextChunk(): void {
    const waiting = this.#waiting[0];
    if (waiting === undefined) return;
    this.#busy = true;
    const chunk = this.canResume ? decodeChunk(this.#env, waiting.bytes) : undefined;
    // A duplicate chunk, whose acknowledgement was lost, is acknowledged again.
    if (chunk !== undefined && chunk.sequence < this.chunks) {
      coverageProbe("store: duplicate chunk");
      return this.#finishChunkLater(true);
    }
    if (chunk === undefined || chunk.sequence !== this.chunks || this.#state === "complete")
      return this.#finishChunkLater(false);
    if (chunk.final) return this.#finishChunkLater(this.#checkTotals(chunk));
    this.#env.inflate(chunk.body, SNAPSHOT_CHUNK_BYTES_MAX, (plain) => {
      if (plain === undefined || plain.length !== chunk.plainBytes) return this.#finishChunk(false);
      if (this.#state === "ended") return this.#finishChunk(false);
      const { snapshotId, chunks, rows, digest } = this.#progress;
      const progress = {
        snapshotId,
        chunks: chunks + 1,
        rows: rows + chunk.rows,
        digest: addToDigest(this.#env, digest, waiting.bytes),
      };
      const database = this.keyspace.databases.getOrCreate(chunk.database);
      this.#writes.add(
        new ChunkJob(this.#codec, this.keyspace, database, this.#prefixes, plain, chunk.rows, progress, (valid) => {
          if (valid) this.#progress = progress;
          this.#finishChunk(valid);
        }),
      );
    });
  }

  #checkTotals(chunk: Chunk): boolean {
    const totals = decodeTotals(chunk.body);
    if (totals.rows !== this.#progress.rows || totals.digest !== this.#progress.digest) return false;
    if (totals.applied !== this.keyspace.appliedIndex) return false;
    this.#state = "complete";
    // This progress is not stored, so the sender repeats the final chunk after a restart.
    this.#progress = { ...this.#progress, chunks: this.chunks + 1 };
    return true;
  }

  #finishChunkLater(valid: boolean): void {
    this.#writes.addCallback(() => this.#finishChunk(valid));
  }

  #finishChunk(valid: boolean): void {
    if (!valid && this.#state !== "ended") this.#state = "failed";
    this.#busy = false;
    const waiting = this.#waiting.shift() as QueuedChunk;
    waiting.done(valid);
    // `done` may have added a chunk, which is then already being processed.
    if (!this.#busy) this.#nextChunk();
    if (this.#busy) return;
    const then = this.#whenIdle;
    this.#whenIdle = undefined;
    then?.();
  }
}

/** Decodes the rows of one chunk and writes them as one batch, over several event-loop iterations. */
class ChunkJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #keyspace: MemoryKeyspace;
  readonly #database: MemoryDatabase;
  readonly #prefixes: Prefixes;
  readonly #rows: ByteReader;
  readonly #expectedRows: number;
  /** The progress including this chunk. */
  readonly #progress: SnapshotProgress;
  readonly #done: (valid: boolean) => void;
  #writtenRows = 0;
  #valid = true;

  constructor(
    codec: RowCodec,
    keyspace: MemoryKeyspace,
    database: MemoryDatabase,
    prefixes: Prefixes,
    plain: Uint8Array,
    expectedRows: number,
    progress: SnapshotProgress,
    done: (valid: boolean) => void,
  ) {
    this.#codec = codec;
    this.#keyspace = keyspace;
    this.#database = database;
    this.#prefixes = prefixes;
    this.#rows = new ByteReader(plain);
    this.#expectedRows = expectedRows;
    this.#progress = progress;
    this.#done = done;
  }

  begin(): boolean {
    return true;
  }

  fill(batch: BatchWriter): boolean {
    if (!this.#database.hasPrefixRecord) this.#prefixes.putNew(batch, this.#database, PrefixStatus.incoming);
    while (this.#rows.remaining > 0) {
      if (batch.full) return false;
      // Stop if the snapshot was dropped, or if the engine has reported earlier chunks as corrupt.
      this.#valid = this.#keyspace.lifecycle.state === "incoming" && this.#putNextRow(batch);
      if (!this.#valid) return true;
      this.#writtenRows += 1;
    }
    this.#valid = this.#writtenRows === this.#expectedRows;
    if (this.#valid) putProgress(this.#codec, batch, this.#keyspace.prefix, this.#progress);
    return true;
  }

  /**
   * Writes the next row. The chunk's checksum was valid, so the lengths can be trusted. The row's own checksum is still
   * verified.
   */
  #putNextRow(batch: BatchWriter): boolean {
    const keyBytes = this.#rows.u16();
    const valueBytes = this.#rows.u32();
    const key = new Uint8Array(PREFIX_BYTES + keyBytes);
    fillPrefixId(key, 0, this.#database.prefix);
    key.set(this.#rows.take(keyBytes), PREFIX_BYTES);
    const value = this.#rows.take(valueBytes);
    if (!this.#codec.isValid(key, value)) return false;
    if (keyClass(key) === RowClass.primary) {
      this.#database.addSnapshotKey(keySlot(key), latin1(key.subarray(KEY_HEADER_BYTES)), decodeRow(value));
    }
    if (keyClass(key) === RowClass.page) this.#database.addSnapshotPage();
    batch.put(key, value);
    this.#loadIfSystemRow(key, value);
    return true;
  }

  #loadIfSystemRow(key: Uint8Array, value: Uint8Array): void {
    const rowClass = keyClass(key);
    if (rowClass !== RowClass.system && rowClass !== RowClass.applied) return;
    const bytes = this.#codec.readSlotless(key, value) as Uint8Array;
    if (rowClass === RowClass.system) this.#keyspace.systemRows.load(latin1(key.subarray(KEY_HEADER_BYTES)), bytes);
    else this.#keyspace.flushState.load(new ByteReader(bytes).u64() as Index);
  }

  written(): void {
    this.#done(this.#valid);
  }
}
