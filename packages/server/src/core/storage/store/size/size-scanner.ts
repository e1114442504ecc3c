import { TokenBucket } from "../../../base/index.ts";
import type { Engine, EngineSnapshot, Env, RangeResult } from "../../../env/index.ts";
import { KEY_HEADER_BYTES, keySlot, prefixStart, type RowCodec, slotlessStart } from "../engine-format.ts";
import type { MemoryDatabase } from "../memory-database.ts";
import type { MemoryKeyspace } from "../memory-keyspace.ts";
import { RangeReader, READ_LIMITS } from "../range-reader.ts";
import { DatabaseSize, logicalBytesOf } from "./database-size.ts";

const BYTES_PER_MS = 32 * 1024;
/** The fixed work for a row counts as this many bytes. */
const ROW_COST_BYTES = 256;
/** An idle node has only a few ticks in a second, and a scan may make up for that much time. */
const BURST_MS = 250;
/** The pause before a database with corrupt rows is tried again. */
const RETRY_MS = 600_000;

interface Scan {
  readonly keyspace: MemoryKeyspace;
  readonly database: MemoryDatabase;
  readonly size: DatabaseSize;
  snapshot?: EngineSnapshot;
  /** Set between two reads. */
  reader?: RangeReader | undefined;
}

interface Flushes {
  flush(done: () => void, onFreeze: () => void): void;
}

/**
 * Counts the databases of unknown size in the background, one at a time. The counters start at zero when a flush
 * freezes the rows. The scan then adds what that flush has left in the engine, while writes add their differences.
 */
export class SizeScanner {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #flusher: Flushes;
  readonly #retryAtMs: WeakMap<MemoryDatabase, number> = new WeakMap();
  readonly #bucket: TokenBucket = new TokenBucket(BURST_MS * BYTES_PER_MS);
  #scan: Scan | undefined;
  #isStopped = false;

  constructor(env: Env, engine: Engine, codec: RowCodec, flusher: Flushes) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#flusher = flusher;
  }

  /** An engine snapshot keeps deleted rows on disk, so no scan runs while the disk is nearly full. */
  tick(keyspaces: readonly MemoryKeyspace[], isDiskNearlyFull: boolean): void {
    if (isDiskNearlyFull || this.#isStopped) return this.#end();
    if (this.#scan !== undefined) return this.#read(this.#scan);
    for (const keyspace of keyspaces) {
      if (!keyspace.size.isMaintained || keyspace.lifecycle.state !== "live") continue;
      const database = keyspace.databases.all.find(
        (one) => one.size.state === "unknown" && (this.#retryAtMs.get(one) ?? 0) <= this.#env.monotonicMs(),
      );
      if (database !== undefined) return this.#begin({ keyspace, database, size: new DatabaseSize("counting") });
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#end();
  }

  #begin(scan: Scan): void {
    const { database, size } = scan;
    this.#scan = scan;
    const onFreeze = (): void => {
      if (this.#scan === scan) database.size = size;
    };
    const onFlushed = (): void => {
      if (this.#scan !== scan) return;
      scan.snapshot = this.#engine.snapshot();
      const bounds = { from: prefixStart(database.prefix), to: slotlessStart(database.prefix, 0) };
      scan.reader = new RangeReader(scan.snapshot, { ...READ_LIMITS, ...bounds });
      this.#read(scan);
    };
    this.#flusher.flush(onFlushed, onFreeze);
  }

  #read(scan: Scan): void {
    const { reader, keyspace, database, size } = scan;
    if (reader === undefined) return;
    this.#bucket.refill(this.#env.monotonicMs(), BYTES_PER_MS);
    if (this.#bucket.tokens < 0) return;
    scan.reader = undefined;
    reader.next((result) => {
      if (this.#scan !== scan) return;
      if (keyspace.lifecycle.state !== "live" || database.size !== size || size.state !== "counting")
        return this.#end();
      if (!this.#add(size, result)) {
        this.#env.log("warn", "the size of the data cannot be counted: a row is corrupt", { group: keyspace.group });
        this.#retryAtMs.set(database, this.#env.monotonicMs() + RETRY_MS);
        return this.#end();
      }
      scan.reader = reader;
      if (!result.complete) return this.#read(scan);
      size.state = "counted";
      size.isDirty = true;
      keyspace.size.requestSave();
      this.#end();
    });
  }

  /** Returns false if a row is corrupt. */
  #add(size: DatabaseSize, { rows, corruption }: RangeResult): boolean {
    this.#bucket.refill(this.#env.monotonicMs(), BYTES_PER_MS);
    for (const [key, value] of rows) {
      const row = this.#codec.readRow(key, value);
      if (row === undefined) return false;
      size.add(keySlot(key), logicalBytesOf(key.length - KEY_HEADER_BYTES, row.payload.length));
      this.#bucket.take(ROW_COST_BYTES + key.length + value.length);
    }
    return corruption === undefined;
  }

  #end(): void {
    if (this.#scan?.size.state === "counting") this.#scan.size.invalidate();
    this.#scan?.snapshot?.close();
    this.#scan = undefined;
  }
}
