import { assert, ByteWriter, DurationHistogram } from "../base/index.ts";
import type { Engine, EngineBatch, Env } from "../env/index.ts";
import { RowClass, type RowCodec, STORE_KEYSPACE } from "./layout.ts";
import { FLUSH_MARKERS_KEPT } from "./limits.ts";

const MIB = 1024 * 1024;
/** Rows put into an engine batch in one pass: converting them happens on the main thread. */
export const FLUSH_ROWS_PER_ITERATION = 500;
/** ... and so many bytes of them: large values are copied there, too. */
const FLUSH_BYTES_PER_ITERATION: number = 1 * MIB;

/** One durable batch to be written, filled in portions. */
export interface WriteJob {
  /** No other job is under way. False: there is nothing to write after all, and the job is over. */
  begin(): boolean;
  /** Puts rows until the portion is full. True when all of them are in. */
  fill(writer: BatchWriter): boolean;
  /** The batch is durable; `log` of the engine holds it (see `EngineWatcher`). */
  written(log: number): void;
  /** The node's own log could not write it again: it lies in a table before `written` is called, and before any other batch. */
  readonly needsTable?: boolean;
}

/** What one pass may still put into the batch: putting converts and copies on the main thread. */
export class BatchWriter {
  readonly #batch: EngineBatch;
  #rows: number = FLUSH_ROWS_PER_ITERATION;
  #bytes: number = FLUSH_BYTES_PER_ITERATION;

  constructor(batch: EngineBatch) {
    this.#batch = batch;
  }

  /** Put so far. */
  get putBytes(): number {
    return FLUSH_BYTES_PER_ITERATION - this.#bytes;
  }

  get full(): boolean {
    return this.#rows <= 0 || this.#bytes <= 0;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#rows -= 1;
    this.#bytes -= key.length + value.length;
    this.#batch.put(key, value);
  }

  delete(key: Uint8Array): void {
    this.#rows -= 1;
    this.#bytes -= key.length;
    this.#batch.delete(key);
  }
}

interface ActiveWrite {
  readonly job: WriteJob;
  readonly batch: EngineBatch;
  readonly sinceMs: number;
  filled: boolean;
}

/**
 * All batches of the store, one after the other: a flush, a created, dropped or switched space, a chunk of a snapshot, a
 * portion of clearing. Being a queue is what fences them: a switch finds no flush half way, and no row of a dropped
 * space is written after its clearing began.
 *
 * Each batch carries a marker with its number, written over the one of FLUSH_MARKERS_KEPT batches ago.
 */
export class WriteQueue {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #queue: WriteJob[] = [];
  #running: ActiveWrite | undefined;
  /** How long each batch took. */
  readonly durations: DurationHistogram = new DurationHistogram();
  /** Keys and values of all batches. */
  writtenBytes = 0;
  #lastMarker: number;

  constructor(env: Env, engine: Engine, codec: RowCodec, lastMarker: number) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#lastMarker = lastMarker;
  }

  add(job: WriteJob): void {
    this.#queue.push(job);
    this.#env.requestPass();
  }

  /** A batch of a few rows. */
  addSmall(fill: (writer: BatchWriter) => void, written: () => void, needsTable = false): void {
    this.add({
      needsTable,
      begin: () => true,
      fill: (writer) => {
        fill(writer);
        return true;
      },
      written,
    });
  }

  /** Runs in a later event, behind the batches that were added before. */
  addEvent(run: () => void): void {
    this.add({
      begin: () => {
        run();
        return false;
      },
      fill: () => true,
      written: () => undefined,
    });
  }

  /** At most one portion. */
  runIteration(): void {
    while (this.#running === undefined) {
      const job = this.#queue.shift();
      if (job === undefined) return;
      if (!job.begin()) continue;
      this.#running = { job, batch: this.#engine.batch(), sinceMs: this.#env.monotonicMs(), filled: false };
    }
    const running = this.#running;
    if (running.filled) return;
    const writer = new BatchWriter(running.batch);
    const complete = running.job.fill(writer);
    this.writtenBytes += writer.putBytes;
    if (!complete) return this.#env.requestPass();
    running.filled = true;
    this.#putMarker(running.batch);
    running.batch.write((log) => {
      if (running.job.needsTable === true) this.#engine.settle(() => this.#finish(running, log));
      else this.#finish(running, log);
    });
  }

  #finish(running: ActiveWrite, log: number): void {
    assert(this.#running === running, "batches are written one at a time");
    this.#running = undefined;
    this.durations.recordMs(this.#env.monotonicMs() - running.sinceMs);
    running.job.written(log);
    // For the next job, and for the cache, which a flush may have filled beyond its limit.
    this.#env.requestPass();
  }

  #putMarker(batch: EngineBatch): void {
    this.#lastMarker += 1;
    const number = new ByteWriter(8);
    number.u64(this.#lastMarker);
    this.#codec.buildPlain(STORE_KEYSPACE, RowClass.marker, markerName(this.#lastMarker), number.view());
    batch.put(this.#codec.key, this.#codec.value);
  }
}

/** Two bytes: the marker's place in the ring. */
export function markerName(number: number): string {
  const position = number % FLUSH_MARKERS_KEPT;
  return String.fromCharCode(position >>> 8, position & 0xff);
}
