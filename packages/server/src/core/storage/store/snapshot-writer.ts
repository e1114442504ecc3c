import {
  assert,
  ByteReader,
  coverageProbe,
  type Index,
  latin1,
  type Slot,
  SNAPSHOT_WINDOW_CHUNKS,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { fillPrefixId, KEY_HEADER_BYTES, keyClass, PREFIX_BYTES, RowClass, type RowCodec } from "./engine-format.ts";
import { putFrozenSystem } from "./flush.ts";
import { type FrozenDatabase, freeze } from "./freeze.ts";
import { SNAPSHOT_CHUNK_BYTES_MAX } from "./limits.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { putDropped } from "./prefix-records.ts";
import { addToDigest, type Chunk, decodeChunk, decodeTotals } from "./snapshot-format.ts";
import { deleteProgress, putProgress, type SnapshotProgress } from "./snapshot-progress.ts";
import type { IncomingSnapshot } from "./types.ts";
import type { BatchWriter, WriteJob, WriteQueue } from "./write-queue.ts";

interface QueuedChunk {
  readonly bytes: Uint8Array;
  readonly done: (valid: boolean) => void;
}

/** The store's callbacks for one stage. */
export interface StageHandler {
  /** Writes the record of a database that receives its first rows. */
  begin(batch: BatchWriter, database: MemoryDatabase): void;
  /** Writes the record that makes a frozen database live. */
  put(batch: BatchWriter, frozen: FrozenDatabase): void;
  /** Called when the staged keyspace has durably replaced the old one. */
  onCommitted(frozen: readonly FrozenDatabase[]): void;
  /** Called when the staged keyspace is durably marked as garbage. */
  onDropped(): void;
  /** Called when the transfer was interrupted and may be resumed. */
  onKept(): void;
}

/** Writes the chunks of a snapshot into a new keyspace. Each chunk is durable before it is acknowledged. */
export class KeyspaceSnapshotWriter implements IncomingSnapshot {
  readonly keyspace: MemoryKeyspace;
  readonly #env: Env;
  readonly #codec: RowCodec;
  readonly #writes: WriteQueue;
  readonly #old: MemoryKeyspace;
  readonly #handler: StageHandler;
  readonly #waiting: QueuedChunk[] = [];
  #busy = false;
  #whenIdle: (() => void) | undefined;
  /** The state is `open` while chunks are accepted, and `whole` once the final chunk's totals have been verified. */
  #state: "open" | "whole" | "failed" | "ended" = "open";
  #progress: SnapshotProgress;

  constructor(
    env: Env,
    codec: RowCodec,
    writes: WriteQueue,
    keyspace: MemoryKeyspace,
    old: MemoryKeyspace,
    handler: StageHandler,
    progress: SnapshotProgress,
  ) {
    this.#env = env;
    this.#codec = codec;
    this.#writes = writes;
    this.keyspace = keyspace;
    this.#old = old;
    this.#handler = handler;
    this.#progress = progress;
  }

  get snapshot(): string {
    return this.#progress.snapshot;
  }

  get chunks(): number {
    return this.#progress.chunks;
  }

  /** True if all acknowledged chunks are still intact. */
  get canResume(): boolean {
    return (this.#state === "open" || this.#state === "whole") && this.keyspace.lifecycle.state === "incoming";
  }

  /** Calls `then` in a later event, when every added chunk is durable or rejected. */
  whenIdle(then: () => void): void {
    if (this.#busy) this.#whenIdle = then;
    else this.#writes.addCallback(then);
  }

  add(chunk: Uint8Array, done: (valid: boolean) => void): void {
    assert(this.#state !== "ended", "a stage takes no chunk after its end");
    assert(this.#waiting.length < SNAPSHOT_WINDOW_CHUNKS, "a sender keeps to the window");
    this.#waiting.push({ bytes: chunk, done });
    if (!this.#busy) this.#nextChunk();
  }

  commit(done: () => void): void {
    assert(this.#state === "whole" && !this.#busy, "only a complete snapshot is committed");
    this.#state = "ended";
    let frozen: readonly FrozenDatabase[] = [];
    this.#writes.addSmall(
      (batch) => {
        if (this.#old.lifecycle.state !== "dropped") putDropped(this.#codec, batch, this.#old.databases);
        deleteProgress(this.#codec, batch, this.keyspace.prefix);
        frozen = freeze(this.keyspace, "all");
        for (const part of frozen) {
          this.#handler.put(batch, part);
          putFrozenSystem(this.#codec, batch, part);
        }
      },
      () => {
        this.#handler.onCommitted(frozen);
        done();
      },
      true,
    );
  }

  keep(): void {
    if (this.canResume) this.#handler.onKept();
    else this.drop();
  }

  drop(): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    coverageProbe("store: stage dropped");
    this.keyspace.lifecycle.drop();
    this.#writes.addSmall(
      (batch) => putDropped(this.#codec, batch, this.keyspace.databases),
      () => this.#handler.onDropped(),
    );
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
    if (chunk === undefined || chunk.sequence !== this.chunks || this.#state === "whole")
      return this.#finishChunkLater(false);
    if (chunk.final) return this.#finishChunkLater(this.#checkTotals(chunk));
    this.#env.inflate(chunk.body, SNAPSHOT_CHUNK_BYTES_MAX, (plain) => {
      if (plain === undefined || plain.length !== chunk.plainBytes) return this.#finishChunk(false);
      if (this.#state === "ended") return this.#finishChunk(false);
      const { snapshot, chunks, rows, digest } = this.#progress;
      const progress = {
        snapshot,
        chunks: chunks + 1,
        rows: rows + chunk.rows,
        digest: addToDigest(this.#env, digest, waiting.bytes),
      };
      const database = this.keyspace.databases.getOrCreate(chunk.database);
      this.#writes.add(
        new ChunkJob(this.#codec, this.keyspace, database, this.#handler, plain, chunk.rows, progress, (valid) => {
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
    this.#state = "whole";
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
  readonly #handler: StageHandler;
  readonly #rows: ByteReader;
  readonly #expected: number;
  /** The progress including this chunk. */
  readonly #progress: SnapshotProgress;
  readonly #done: (valid: boolean) => void;
  #count = 0;
  #valid = true;

  constructor(
    codec: RowCodec,
    keyspace: MemoryKeyspace,
    database: MemoryDatabase,
    handler: StageHandler,
    plain: Uint8Array,
    expected: number,
    progress: SnapshotProgress,
    done: (valid: boolean) => void,
  ) {
    this.#codec = codec;
    this.#keyspace = keyspace;
    this.#database = database;
    this.#handler = handler;
    this.#rows = new ByteReader(plain);
    this.#expected = expected;
    this.#progress = progress;
    this.#done = done;
  }

  begin(): boolean {
    return true;
  }

  fill(batch: BatchWriter): boolean {
    if (!this.#database.hasPrefixRecord) this.#handler.begin(batch, this.#database);
    while (this.#rows.remaining > 0) {
      if (batch.full) return false;
      // Stop if earlier chunks have turned out to be corrupt.
      this.#valid = this.#keyspace.lifecycle.state === "incoming" && this.#putNextRow(batch);
      if (!this.#valid) return true;
      this.#count += 1;
    }
    this.#valid = this.#count === this.#expected;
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
      const slot = (((key[PREFIX_BYTES] as number) << 8) | (key[PREFIX_BYTES + 1] as number)) as Slot;
      this.#database.addSnapshotKey(slot, latin1(key.subarray(KEY_HEADER_BYTES)), this.#codec.hasExpiry(value));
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
