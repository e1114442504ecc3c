import { FLUSH_AGE_MS, FLUSH_BYTES } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import { type FlushDependencies, FlushJob } from "./flush.ts";
import { FlushSchedule } from "./flush-schedule.ts";
import { isFlushSize } from "./flush-size.ts";
import type { StoreOptions } from "./types.ts";
import type { WriteQueue } from "./write-queue.ts";

export interface FlusherDependencies extends FlushDependencies {
  readonly env: Env;
  readonly engine: Engine;
  readonly writes: WriteQueue;
}

/**
 * Starts flushes: when a caller asks for one, when the memtable is large, and when its changes are old. A flush writes
 * the memtable to the engine, and `FlushJob` does that work.
 */
export class Flusher {
  readonly schedule: FlushSchedule;
  /** The number of flushes that wrote at least one row. */
  flushes = 0;
  flushedRows = 0;
  readonly #dependencies: FlusherDependencies;
  readonly #flushBytes: number;
  /** The most recently queued flush. Until it starts, a request for another flush just waits for this one. */
  #latest: FlushJob | undefined;

  constructor(dependencies: FlusherDependencies, options: Pick<StoreOptions, "flushBytes" | "flushAgeMs">) {
    this.#dependencies = dependencies;
    this.#flushBytes = options.flushBytes ?? FLUSH_BYTES;
    this.schedule = new FlushSchedule(dependencies.env, options.flushAgeMs ?? FLUSH_AGE_MS);
  }

  /** Calls `done` when all changes so far are durable in the engine, and `onFreeze` when that flush begins. */
  flush(done: () => void, onFreeze?: () => void): void {
    const job = this.#queueFlush();
    job.waiters.push(done);
    if (onFreeze !== undefined) job.freezeListeners.push(onFreeze);
  }

  /** Like `flush`, but also makes LevelDB write its own memtable to an SSTable before `done` is called. */
  flushToTables(done: () => void): void {
    this.flush(() => this.#dependencies.engine.writeMemtable(done));
  }

  /** Call this in every event-loop iteration. */
  flushIfLarge(): void {
    if (isFlushSize(this.#dependencies.rows.arena, this.#flushBytes)) this.#queueFlush();
  }

  /** Call this on every tick. */
  flushIfOld(): void {
    if (this.schedule.tick(this.#dependencies.keyspaces.all)) this.#queueFlush();
  }

  /**
   * Called when LevelDB has moved the contents of its own log files, up to the file `engineLogNumber`, to SSTables.
   * Tells each replica (a keyspace's `owner`) up to which applied index its rows are in SSTables. The WAL may then drop
   * the entries up to that index.
   */
  onFlushedToTables(engineLogNumber: number): void {
    for (const { flushState, lifecycle } of this.#dependencies.keyspaces.all) {
      const applied = flushState.movedToTables(engineLogNumber);
      if (applied !== undefined) lifecycle.owner?.onFlushedToTables(applied);
    }
  }

  #queueFlush(): FlushJob {
    if (this.#latest !== undefined && !this.#latest.started) return this.#latest;
    // `applyTimeMs` estimates how long a replay after a crash would take. This flush makes that replay unnecessary.
    this.schedule.applyTimeMs = 0;
    const job = new FlushJob(this.#dependencies);
    job.waiters.push(() => {
      this.flushes += job.rowsWritten > 0 ? 1 : 0;
      this.flushedRows += job.rowsWritten;
    });
    this.#latest = job;
    this.#dependencies.writes.add(job);
    return job;
  }
}
