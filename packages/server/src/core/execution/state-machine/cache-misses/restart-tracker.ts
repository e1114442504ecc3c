import { coverageProbe, KIB } from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import type { BlockingReadPolicy, RowToFetch } from "../../../storage/store/index.ts";
import type { RowContext } from "../rows/row-context.ts";

/**
 * A command switches to blocking reads once its aborted runs have done this much work. A command on one element of a
 * collection stays below this. Its rows are thus fetched together with those of other commands, without blocking the
 * event loop.
 */
const BLOCKING_READS_FROM_WORK_BYTES: number = 256 * KIB;
/** The work of a restart itself, which is mainly an iteration of the event loop. */
const RESTART_WORK_BYTES = 16 * KIB;
/**
 * A blocking read takes as long as this much work. A run that has found many missing pages for less than that each has
 * paid for itself, because one fetch gets them many times faster. That holds for the read-ahead of scans.
 */
const BLOCKING_READ_WORK_BYTES = 64 * KIB;
const BATCH_ROWS_MIN = 128;
const SLICE_MS_MIN = 1;
/** Converts the work of an aborted run into a time slice that is about twice as long as that run took. */
const SLICE_WORK_BYTES_PER_MS = 512 * KIB;
/** A blocking read counts as at least this long, so that a time slice also ends on a coarse or simulated clock. */
const READ_MS_MIN = 0.01;
/** A run may wait as much longer as a restart would take to repeat its work, but at most this much. */
const EXTENSION_MS_MAX = 10;

const pageNameOf = ({ isPage, key }: RowToFetch): string | [] => (isPage === true ? key : []);

/**
 * Keeps the cost of a command linear in the number of rows that it misses.
 *
 * A cache miss normally aborts a command, which restarts from the beginning when the row has been fetched. If each row
 * gives the name of the next, as in a script that follows a chain of keys, the command restarts once per row, and its
 * cost is quadratic. So after some restarts the command may use blocking reads, which read a missing row from the
 * engine at once and stall the event loop meanwhile.
 *
 * A run may wait in blocking reads for one time slice, which at least doubles with each restart. All aborted runs together
 * therefore cost no more than a constant times the last one, even if none of their rows stays in memory.
 *
 * Create an instance at a command's first cache miss, and keep it until the command is done.
 */
export class RestartTracker implements BlockingReadPolicy {
  readonly #clock: Pick<Env, "monotonicMs">;
  readonly #blockingReadsFromWorkBytes: number;
  #context: RowContext | undefined;
  #abortedWorkBytes = 0;
  /** The last run has paid for itself, so this tracker allows the next one no blocking reads. */
  #hasFoundBatch = false;
  /** The length of the next run's time slice. While it is 0, the command uses no blocking reads. */
  #sliceMs: number;
  /** The time that the run has spent in blocking reads. Its own work between them does not count. */
  #waitedMs = 0;
  /** During a read: the time up to which `#waitedMs` includes it. */
  #countedUntilMs: number | undefined;
  #condition: (() => boolean) | undefined;

  /** With a `firstSliceMs` above 0, runs may use blocking reads before any restart. */
  constructor(
    clock: Pick<Env, "monotonicMs">,
    blockingReadsFromWorkBytes: number = BLOCKING_READS_FROM_WORK_BYTES,
    firstSliceMs = 0,
  ) {
    this.#clock = clock;
    this.#sliceMs = firstSliceMs;
    this.#blockingReadsFromWorkBytes = blockingReadsFromWorkBytes;
  }

  /** Call when a run has ended with missing rows. */
  recordAbort({ usedWorkBytes, missingRows }: RowContext): void {
    // A script that runs on after a miss repeats its misses, and guesses keys that it may not need.
    const rows = missingRows.length < BATCH_ROWS_MIN ? 0 : new Set(missingRows.flatMap(pageNameOf)).size;
    this.#abortedWorkBytes += RESTART_WORK_BYTES + usedWorkBytes;
    this.#hasFoundBatch = rows >= BATCH_ROWS_MIN && usedWorkBytes <= rows * BLOCKING_READ_WORK_BYTES;
    if (!this.isCostly || this.#hasFoundBatch) return;
    this.#sliceMs = Math.max(SLICE_MS_MIN, 2 * this.#sliceMs, usedWorkBytes / SLICE_WORK_BYTES_PER_MS);
  }

  /** Whether the aborted runs have done more work than those of a command on one element. */
  get isCostly(): boolean {
    return this.#abortedWorkBytes >= this.#blockingReadsFromWorkBytes;
  }

  /** Call when a run starts, but not when a suspended transaction continues. */
  beginRun(): void {
    this.#waitedMs = 0;
  }

  /** Whether the run has used a blocking read. */
  get hasBlocked(): boolean {
    return this.#waitedMs > 0;
  }

  /** Returns the argument for `Keyspace.allowBlockingReads` during a run. A read must also meet `condition`. */
  policyFor(context: RowContext, condition?: () => boolean): BlockingReadPolicy | undefined {
    this.#condition = condition;
    this.#context = context;
    return this.#sliceMs === 0 || this.#hasFoundBatch ? undefined : this;
  }

  mayBlock(): boolean {
    const context = this.#context as RowContext;
    // A run that is going to abort anyway only collects its misses, which the store then fetches together.
    if (context.missingRows.length > 0 || !context.isWithinLimits || this.#condition?.() === false) return false;
    coverageProbe("state machine: command uses a blocking read");
    context.meter.step();
    const nowMs = this.#clock.monotonicMs();
    this.#waitedMs += READ_MS_MIN + nowMs - (this.#countedUntilMs ?? nowMs);
    const extensionMs = Math.min(EXTENSION_MS_MAX, context.usedWorkBytes / SLICE_WORK_BYTES_PER_MS);
    const isAllowed = this.#waitedMs < this.#sliceMs + extensionMs;
    this.#countedUntilMs = isAllowed ? nowMs : undefined;
    return isAllowed;
  }

  endRead(): void {
    if (this.#countedUntilMs !== undefined) this.#waitedMs += this.#clock.monotonicMs() - this.#countedUntilMs;
    this.#countedUntilMs = undefined;
  }
}
