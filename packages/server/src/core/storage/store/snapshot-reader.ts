import { assert, ByteWriter, type Index, type PrefixId } from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env, RangeResult } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import { PREFIX_BYTES, prefixStart, type RowCodec } from "./engine-format.ts";
import { SNAPSHOT_ROWS_PER_READ } from "./limits.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { successor } from "./range-reader.ts";
import { addToDigest, encodeChunk, encodeTotals } from "./snapshot-format.ts";
import { estimateSnapshotBytes } from "./snapshot-size.ts";
import type { SnapshotReader } from "./types.ts";

const FINAL = { final: true, database: 0, rows: 0, plainBytes: 0 } as const;

/** The state at the start of a chunk. It is enough to reproduce that chunk and all later ones byte for byte. */
interface ChunkStart {
  readonly from: Uint8Array;
  /** An index into `#sections`. */
  readonly section: number;
  readonly rows: number;
  readonly bytes: number;
  readonly digest: number;
}

/** The rows of one database in the engine. A chunk never spans two sections. */
interface Section {
  readonly database: number;
  readonly prefix: PrefixId;
}

/**
 * Produces the chunks of a snapshot for another replica. It reads an engine snapshot, so writes can continue during the
 * transfer.
 */
export class KeyspaceSnapshotReader implements SnapshotReader {
  readonly applied: Index;
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #keyspace: MemoryKeyspace;
  readonly #snapshot: EngineSnapshot;
  readonly #chunkBytes: number;
  /** The databases, in the order in which they are sent. */
  readonly #sections: readonly Section[];
  readonly #corruptionCount: number;
  /** Defers a callback to a later event, because a completion is never delivered inside the call. */
  readonly #defer: (run: () => void) => void;
  /** The start of every chunk produced so far, and of the next one. */
  readonly #starts: ChunkStart[];
  /** The number of the final chunk, once it is known. */
  #final: number | undefined;
  #next = 0;
  #busy = false;
  #closed = false;

  constructor(
    { env, engine, codec }: { readonly env: Env; readonly engine: Engine; readonly codec: RowCodec },
    keyspace: MemoryKeyspace,
    snapshot: EngineSnapshot,
    chunkBytes: number,
    defer: (run: () => void) => void,
  ) {
    this.#env = env;
    this.#engine = engine;
    this.#defer = defer;
    this.#codec = codec;
    this.#keyspace = keyspace;
    this.#snapshot = snapshot;
    this.#chunkBytes = chunkBytes;
    this.applied = keyspace.flushState.durableApplied;
    this.#corruptionCount = keyspace.lifecycle.corruptionCount;
    this.#sections = keyspace.databases.inEngine
      .map(({ number, durablePrefix }) => ({ database: number, prefix: durablePrefix }))
      // Sort by number, because the order of creation does not survive a restart.
      .sort((left, right) => left.database - right.database);
    this.#starts = [
      { from: prefixStart(keyspace.databases.zero.durablePrefix), section: 0, rows: 0, bytes: 0, digest: 0 },
    ];
  }

  get isLost(): boolean {
    return this.#keyspace.lifecycle.corruptionCount !== this.#corruptionCount;
  }

  bytesBefore(chunk: number): number {
    return (this.#starts[Math.min(chunk, this.#starts.length - 1)] as ChunkStart).bytes;
  }

  estimateBytes(done: (bytes: number) => void): void {
    estimateSnapshotBytes(this.#engine, this.#sections, this.#starts.at(-1) as ChunkStart, done);
  }

  seek(chunk: number): void {
    assert(!this.#busy, "one chunk is made at a time");
    const made = this.#final === undefined ? this.#starts.length - 1 : this.#final + 1;
    assert(chunk >= 0 && chunk <= made, "a reader seeks to an earlier chunk or to the next one");
    this.#next = chunk;
  }

  next(done: (chunk: Uint8Array | undefined) => void): void {
    assert(!this.#busy && !this.#closed, "one chunk is made at a time, and none after the end");
    this.#busy = true;
    const start = this.#starts[this.#next] as ChunkStart;
    if (this.#final === undefined || this.#next < this.#final) {
      this.#fillChunk(start, start.from, new ByteWriter(this.#chunkBytes), 0, done);
    } else if (this.#next === this.#final) {
      const { rows, digest } = start;
      const body = encodeTotals({ rows, digest, applied: this.applied });
      const chunk = encodeChunk(this.#env, { ...FINAL, sequence: this.#next, body });
      this.#defer(() => this.#deliver(chunk, done));
    } else {
      this.#defer(() => this.#deliver(undefined, done));
    }
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#snapshot.close();
  }

  /** Fills a chunk with several bounded reads, because the main thread converts the rows. */
  #fillChunk(
    start: ChunkStart,
    from: Uint8Array,
    body: ByteWriter,
    rows: number,
    done: (chunk: Uint8Array | undefined) => void,
  ): void {
    const to = prefixStart((this.#sections[start.section] as Section).prefix + 1);
    const limits = { rowsMax: SNAPSHOT_ROWS_PER_READ, bytesMax: this.#chunkBytes - body.length, values: true };
    this.#snapshot.range({ from, to, ...limits }, (result) => {
      // Data from a corrupt keyspace must not reach another replica. The transfer stops, and later times out.
      if (this.#closed || this.isLost) return;
      if (!this.#appendRows(result, body)) return;
      const last = result.rows.at(-1);
      const next = last === undefined ? from : successor(last[0]);
      const count = rows + result.rows.length;
      if (!result.complete && body.length < this.#chunkBytes) return this.#fillChunk(start, next, body, count, done);
      this.#compressChunk(start, next, body.view(), count, result.complete, done);
    });
  }

  /** Appends the rows to the chunk. Returns false after reporting corruption. */
  #appendRows(result: RangeResult, body: ByteWriter): boolean {
    for (const [key, value] of result.rows) {
      if (!this.#codec.isValid(key, value)) return this.#reportCorruption(`The row ${JSON.stringify([...key])}`);
      body.u16(key.length - PREFIX_BYTES);
      body.u32(value.length);
      body.bytes(key.subarray(PREFIX_BYTES));
      body.bytes(value);
    }
    return result.corruption === undefined || this.#reportCorruption("A key range", result.corruption);
  }

  #reportCorruption(what: string, where?: string): false {
    const { group, prefix } = this.#keyspace;
    const error = corruptionError(
      `${what} cannot be read for a snapshot of group ${group} (key prefix ${prefix})`,
      where,
    );
    this.#keyspace.lifecycle.reportCorruption(this.#env, error);
    return false;
  }

  #compressChunk(
    start: ChunkStart,
    next: Uint8Array,
    plain: Uint8Array,
    rows: number,
    complete: boolean,
    done: (chunk: Uint8Array | undefined) => void,
  ): void {
    const sequence = this.#next;
    const { database } = this.#sections[start.section] as Section;
    const following = complete ? this.#sections[start.section + 1] : undefined;
    const section = following === undefined ? start.section : start.section + 1;
    const from = following === undefined ? next : prefixStart(following.prefix);
    this.#env.deflate(plain, (body) => {
      const chunk = encodeChunk(this.#env, {
        sequence,
        final: false,
        database,
        rows,
        plainBytes: plain.length,
        body,
      });
      if (sequence + 1 === this.#starts.length) {
        const digest = addToDigest(this.#env, start.digest, chunk);
        this.#starts.push({ from, section, rows: start.rows + rows, bytes: start.bytes + plain.length, digest });
      }
      if (complete && following === undefined) this.#final = sequence + 1;
      this.#deliver(chunk, done);
    });
  }

  #deliver(chunk: Uint8Array | undefined, done: (chunk: Uint8Array | undefined) => void): void {
    if (this.#closed) return;
    if (chunk !== undefined) this.#next += 1;
    this.#busy = false;
    done(chunk);
  }
}
