import { assert, coverageProbe, SNAPSHOT_WINDOW_CHUNKS } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { DeferredTasks } from "./deferred-tasks.ts";
import type { RowCodec } from "./engine-format.ts";
import { type FrozenDatabase, freeze } from "./freeze.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { Prefixes } from "./prefixes.ts";
import { ChunkLoader } from "./snapshot-chunk-loader.ts";
import { addToDigest, type Chunk, decodeChunk, decodeTotals, decompressBody } from "./snapshot-format.ts";
import { deleteProgress, type SnapshotProgress } from "./snapshot-progress.ts";
import { SnapshotTableWriter, type TableWriterDependencies } from "./snapshot-table-writer.ts";
import { putFrozenSystemRows } from "./system-row-format.ts";
import type { IncomingSnapshot } from "./types.ts";
import type { WriteQueue } from "./write-queue.ts";

interface QueuedChunk {
  readonly bytes: Uint8Array;
  readonly done: (valid: boolean) => void;
}

export interface SnapshotWriterDependencies extends TableWriterDependencies {
  readonly deferred: DeferredTasks;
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
 * Writes the chunks of an incoming snapshot into a new keyspace. The rows go straight to the engine, without passing
 * through the memtable. A chunk is acknowledged once it is verified, and the final one when all rows are durable.
 */
export class KeyspaceSnapshotWriter implements IncomingSnapshot {
  readonly keyspace: MemoryKeyspace;
  readonly #env: Env;
  readonly #codec: RowCodec;
  readonly #writes: WriteQueue;
  readonly #prefixes: Prefixes;
  readonly #deferred: DeferredTasks;
  readonly #tables: SnapshotTableWriter;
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
    dependencies: SnapshotWriterDependencies,
    keyspace: MemoryKeyspace,
    old: MemoryKeyspace,
    progress: SnapshotProgress,
    handler: SnapshotWriterHandler,
  ) {
    const { env, codec, writes, prefixes, deferred } = dependencies;
    this.#deferred = deferred;
    this.#tables = new SnapshotTableWriter(dependencies, keyspace);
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

  /** Calls `then` in a later event, when every added chunk is accepted or rejected. */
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
    if (!this.canResume) return this.drop();
    this.#tables.endTable();
    this.#handler.onInterrupted();
  }

  drop(): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    coverageProbe("store: incoming snapshot dropped");
    this.keyspace.lifecycle.drop();
    this.#tables.endTable();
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
    this.#deferred.add(() => this.#decode(waiting.bytes));
  }

  #decode(bytes: Uint8Array): void {
    const chunk = this.canResume ? decodeChunk(this.#env, bytes) : undefined;
    // A duplicate chunk, whose acknowledgement was lost, is acknowledged again.
    if (chunk !== undefined && chunk.sequence < this.chunks) {
      coverageProbe("store: duplicate chunk");
      return this.#finishChunk(true);
    }
    if (chunk === undefined || chunk.sequence !== this.chunks || this.#state === "complete")
      return this.#finishChunk(false);
    if (chunk.final) {
      this.#tables.endTable();
      return this.#writes.addCallback(() => this.#finishChunk(this.canResume && this.#checkTotals(chunk)));
    }
    decompressBody(this.#env, chunk, (plain) => {
      if (plain === undefined || !this.canResume) this.#finishChunk(false);
      else this.#load(chunk, plain, addToDigest(this.#env, this.#progress.digest, bytes));
    });
  }

  #load(chunk: Chunk, plain: Uint8Array, digest: number): void {
    const database = this.keyspace.databases.getOrCreate(chunk.database);
    const loader = new ChunkLoader(this.#env, this.keyspace, database, plain, chunk.rows);
    const step = (): void => {
      // Stop if the snapshot was dropped, or if the engine has reported earlier chunks as corrupt.
      const result = this.canResume ? loader.step() : "corrupt";
      if (result === "unfinished") return this.#deferred.add(step);
      if (result === "corrupt") return this.#finishChunk(false);
      const { snapshotId, chunks, rows } = this.#progress;
      this.#progress = { snapshotId, chunks: chunks + 1, rows: rows + chunk.rows, digest };
      const onRoom = (): void => this.#finishChunk(this.canResume);
      this.#tables.add(database, { bytes: plain, count: chunk.rows }, this.#progress, onRoom);
    };
    this.#deferred.add(step);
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
