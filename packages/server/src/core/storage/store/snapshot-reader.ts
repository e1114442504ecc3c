import { assert, concatBytes, type Index, latin1, latin1Bytes, type PrefixId } from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env, PackedStep } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import type { DeferredTasks } from "./deferred-tasks.ts";
import { prefixStart } from "./engine-format.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { PackedRowCursor } from "./packed-rows.ts";
import { successor } from "./range-reader.ts";
import { addToDigest, ChunkVersion, compressBody, encodeChunk, encodeTotals } from "./snapshot-format.ts";
import { estimateSnapshotBytes } from "./snapshot-size.ts";
import type { SnapshotReader } from "./types.ts";

/** The limits of one engine read. Clients' reads wait for it, and the main thread verifies its rows in one event. */
const ROWS_PER_READ = 2_000;
const BYTES_PER_READ = 512 * 1024;
/** A chunk ends when the engine has yielded this often, so that a transfer shows progress even among tombstones. */
const YIELDS_PER_CHUNK_MAX = 16;
/** This many chunks are produced before they are asked for. */
const CHUNKS_AHEAD_MAX = 2;

const FINAL = { final: true, database: 0, rows: 0, plainBytes: 0 } as const;

/** The state at the start of a chunk. With the start of the next one, it reproduces that chunk byte for byte. */
interface ChunkStart {
  /** An engine key. A string takes much less memory than an array, and there is one for each MiB. */
  readonly from: string;
  /** An index into `#sections`. */
  readonly section: number;
  readonly rows: number;
  readonly bytes: number;
  readonly digest: number;
}

/** A chunk whose rows are being read. */
interface Draft {
  readonly sequence: number;
  readonly parts: Uint8Array[];
  rows: number;
  bytes: number;
  yields: number;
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
  readonly #deferred: DeferredTasks;
  readonly #keyspace: MemoryKeyspace;
  readonly #snapshot: EngineSnapshot;
  readonly #chunkBytes: number;
  /** The databases, in the order in which they are sent. */
  readonly #sections: readonly Section[];
  readonly #corruptionCount: number;
  /** The start of every chunk produced so far, and of the next one. */
  readonly #starts: ChunkStart[];
  /** The number of the final chunk, once it is known. */
  #final: number | undefined;
  #next = 0;
  /** The chunks from number `#next` on that have been produced. */
  #ready: Uint8Array[] = [];
  #draft: Draft | undefined;
  #waiting: ((chunk: Uint8Array | undefined) => void) | undefined;
  #closed = false;
  #isCorrupt = false;

  constructor(
    { env, engine, deferred }: { readonly env: Env; readonly engine: Engine; readonly deferred: DeferredTasks },
    keyspace: MemoryKeyspace,
    snapshot: EngineSnapshot,
    chunkBytes: number,
  ) {
    this.#env = env;
    this.#engine = engine;
    this.#deferred = deferred;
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
      { from: latin1(prefixStart(keyspace.databases.zero.durablePrefix)), section: 0, rows: 0, bytes: 0, digest: 0 },
    ];
  }

  get isLost(): boolean {
    return this.#isCorrupt || this.#keyspace.lifecycle.corruptionCount !== this.#corruptionCount;
  }

  bytesBefore(chunk: number): number {
    return (this.#starts[Math.min(chunk, this.#starts.length - 1)] as ChunkStart).bytes;
  }

  estimateBytes(done: (bytes: number) => void): void {
    const last = this.#starts.at(-1) as ChunkStart;
    estimateSnapshotBytes(this.#engine, this.#sections, { ...last, from: latin1Bytes(last.from) }, done);
  }

  seek(chunk: number): void {
    assert(this.#waiting === undefined, "one chunk is made at a time");
    const made = this.#final === undefined ? this.#starts.length - 1 : this.#final + 1;
    assert(chunk >= 0 && chunk <= made, "a reader seeks to an earlier chunk or to the next one");
    if (chunk === this.#next) return;
    this.#next = chunk;
    this.#ready = [];
    this.#draft = undefined;
  }

  next(done: (chunk: Uint8Array | undefined) => void): void {
    assert(this.#waiting === undefined && !this.#closed, "one chunk is made at a time, and none after the end");
    this.#waiting = done;
    this.#deferred.add(() => this.#advance());
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#ready = [];
    this.#snapshot.close();
  }

  /** Data from a corrupt keyspace must not reach another replica, so a lost snapshot stops too. */
  get #isStopped(): boolean {
    return this.#closed || this.isLost || this.#deferred.isStopped;
  }

  /** Begins the next chunk if there is room for it, and answers the waiting call if its chunk is ready. */
  #advance(): void {
    if (this.#isStopped) return;
    const done = this.#waiting;
    const sequence = this.#next + this.#ready.length;
    const hasRoom = this.#ready.length < CHUNKS_AHEAD_MAX || done !== undefined;
    if (this.#draft === undefined && hasRoom) this.#begin(sequence);
    if (done === undefined || (this.#ready.length === 0 && this.#draft !== undefined)) return;
    const chunk = this.#ready.shift();
    if (chunk !== undefined) this.#next += 1;
    this.#waiting = undefined;
    done(chunk);
  }

  #begin(sequence: number): void {
    const start = this.#starts[sequence];
    if (start === undefined) return;
    if (sequence === this.#final) {
      const body = encodeTotals({ rows: start.rows, digest: start.digest, applied: this.applied });
      this.#ready.push(encodeChunk(this.#env, { ...FINAL, version: ChunkVersion.lz4, sequence, body }));
    } else {
      this.#draft = { sequence, parts: [], rows: 0, bytes: 0, yields: 0 };
      this.#read(this.#draft, latin1Bytes(start.from));
    }
  }

  /** A chunk that is produced again ends at the same key, because compactions change where the engine yields. */
  #read(draft: Draft, from: Uint8Array): void {
    const { section } = this.#starts[draft.sequence] as ChunkStart;
    const end = this.#starts[draft.sequence + 1];
    const to = end?.section === section ? latin1Bytes(end.from) : this.#endOf(section);
    const bytesMax = end === undefined ? Math.min(BYTES_PER_READ, this.#chunkBytes - draft.bytes) : BYTES_PER_READ;
    this.#snapshot.readPacked({ from, to, rowsMax: ROWS_PER_READ, bytesMax }, (step) => {
      if (this.#isStopped || this.#draft !== draft) return;
      draft.parts.push(step.bytes);
      draft.rows += step.count;
      draft.bytes += step.bytes.length;
      if (step.hasYielded) draft.yields += 1;
      const next = step.continuesAfter && successor(step.continuesAfter);
      const isFull = end === undefined && (draft.bytes >= this.#chunkBytes || draft.yields >= YIELDS_PER_CHUNK_MAX);
      const continues = next !== undefined && !isFull;
      // The engine reads on while these rows are verified.
      if (continues) this.#read(draft, next);
      if (this.#verify(step) && !continues) this.#finish(draft, next);
    });
  }

  #endOf(section: number): Uint8Array {
    return prefixStart((this.#sections[section] as Section).prefix + 1);
  }

  /** Returns false after reporting corruption. */
  #verify({ bytes, corruption }: PackedStep): boolean {
    for (const row = new PackedRowCursor(bytes); row.next(); ) {
      if (!row.isValid(this.#env))
        return this.#reportCorruption(`The row ${JSON.stringify([...bytes.subarray(row.keyAt, row.valueAt)])}`);
    }
    return corruption === undefined || this.#reportCorruption("A key range", corruption);
  }

  #reportCorruption(what: string, where?: string): false {
    this.#isCorrupt = true;
    const { group, prefix } = this.#keyspace;
    const error = corruptionError(
      `${what} cannot be read for a snapshot of group ${group} (key prefix ${prefix})`,
      where,
    );
    this.#keyspace.lifecycle.reportCorruption(this.#env, error);
    return false;
  }

  /** `next` is the key at which the chunk's database continues, if it does. */
  #finish(draft: Draft, next: Uint8Array | undefined): void {
    const { sequence, rows, bytes: plainBytes } = draft;
    const version = ChunkVersion.lz4;
    const start = this.#starts[sequence] as ChunkStart;
    const { database } = this.#sections[start.section] as Section;
    const body = compressBody(this.#env, concatBytes(draft.parts));
    const chunk = encodeChunk(this.#env, { version, sequence, final: false, database, rows, plainBytes, body });
    if (sequence + 1 === this.#starts.length) {
      const following = next === undefined ? this.#sections[start.section + 1] : undefined;
      if (next === undefined && following === undefined) this.#final = sequence + 1;
      this.#starts.push({
        from: latin1(following === undefined ? (next ?? this.#endOf(start.section)) : prefixStart(following.prefix)),
        section: following === undefined ? start.section : start.section + 1,
        rows: start.rows + rows,
        bytes: start.bytes + plainBytes,
        digest: addToDigest(this.#env, start.digest, chunk),
      });
    }
    this.#draft = undefined;
    this.#ready.push(chunk);
    this.#advance();
  }
}
