import { SherdError } from "../../core/base/index.ts";
import type { ColdReads } from "./cold-reads.ts";
import type { CompactionPolicy } from "./compaction-policy.ts";
import type { CopiedPiece, Database, DatabaseOptions, ReclaimStep } from "./database.ts";
import { FullCompaction } from "./full-compaction.ts";
import type { Reply, Request } from "./messages.ts";
import { cutToHeads } from "./packing.ts";
import { type ReclaimEffort, reclaimEffortMaxFor, reclaimEffortsAt, sweepStepsAfter } from "./reclaim-policy.ts";
import { WritePacer } from "./write-pacer.ts";

/** See `Service.workMsMax`. */
const WORK_MS_MAX = 1;
const LONG_WORK_MS_MAX = 20;
/** One step drops this many tables, so that the disk is not busy with deleting files for long. */
const DROPPED_TABLES_MAX = 16;

/** These requests are queued, and run in order. Reads never wait for them. */
type Write = Extract<Request, { readonly kind: "write" | "ingest" | "writeMemtable" | "close" }>;
type Drop = Extract<Request, { readonly kind: "dropTables" }>;
type Read = Exclude<Request, Write | Drop | { readonly kind: "piece" }>;

/**
 * Schedules the work on a database. Reads run immediately, and writes run in order once compactions allow it.
 * Background work runs in between. With `ColdReads`, later requests may overtake a `getMany` that waits for the disk.
 *
 * The service has no thread of its own. Its owner calls:
 * - `serve` whenever a request has arrived, even from inside a call of the database (see `Database`)
 * - `work` when it has time
 * - `compact` if `isCompacting`, when there is no other work
 * - `reclaim` when writes have paused, or at once if `isReclaimUrgent`
 * - `sweep` if `canSweep`
 * - `setFreeBytes` and `setCompactionPolicy` periodically
 */
export class Service {
  readonly #database: Database;
  readonly #fullCompaction: FullCompaction;
  readonly #reply: (reply: Reply) => void;
  readonly #reads: Read[] = [];
  readonly #coldReads: ColdReads | undefined;
  readonly #repeat = (request: Read): void => void this.#reads.push(request);
  readonly #writes: Write[] = [];
  /** These run as background work, because a compaction must not lose its input. */
  readonly #drops: Drop[] = [];
  /** The pieces of batches that have not been written yet, by batch number. */
  readonly #pieces: Map<number, CopiedPiece[]> = new Map();
  readonly #snapshots: Map<number, number> = new Map();
  /** These requests complete when all logs older than `log` are in SSTables. */
  readonly #memtableWrites: { readonly id: number; readonly log: number }[] = [];
  readonly #directTableBytesMin: number;
  /** The batch that is being written directly as a table, and the log that was current when it arrived. */
  #directWrite: { readonly id: number; readonly log: number } | undefined;
  readonly #pacer: WritePacer;
  #writing = false;
  #overlapsReads = false;
  #lastLogInTables = 0;
  #isCorruptionReported = false;
  /** False from when reclamation has found nothing to do until something happens that may change that. */
  #mayHaveGarbage = true;
  #reclaimEffortMax: ReclaimEffort = 0;
  #reclaimSteps = 0;
  #sweepStepsDue = 0;
  readonly #tableBytes: number;

  constructor(
    database: Database,
    { directTableBytesMin, memtableBytes, tableBytes }: DatabaseOptions,
    reply: (reply: Reply) => void,
    coldReads?: ColdReads,
  ) {
    this.#coldReads = coldReads;
    this.#database = database;
    this.#fullCompaction = new FullCompaction(database);
    this.#directTableBytesMin = directTableBytesMin;
    this.#tableBytes = tableBytes;
    this.#reply = reply;
    this.#pacer = new WritePacer(database, memtableBytes);
  }

  /** The bytes of a piece are copied during the call. */
  take(request: Request): void {
    if (request.kind === "piece") this.#piecesOf(request.batch).push(this.#database.copyPiece(request.bytes));
    else if (request.kind === "dropTables") this.#drops.push(request);
    else if (
      request.kind === "write" ||
      request.kind === "ingest" ||
      request.kind === "writeMemtable" ||
      request.kind === "close"
    )
      this.#writes.push(request);
    else this.#reads.push(request);
  }

  #piecesOf(batch: number): CopiedPiece[] {
    const pieces = this.#pieces.get(batch) ?? [];
    this.#pieces.set(batch, pieces);
    return pieces;
  }

  /** All requests before `close` are done. The owner calls `close` next, from outside of all database calls. */
  get closing(): boolean {
    return this.#writes[0]?.kind === "close" && !this.#isTableAwaited() && this.#coldReads?.hasParkedRequests !== true;
  }

  get hasWork(): boolean {
    return this.#drops.length > 0 || this.#database.hasWork;
  }

  /** A request may be waiting for background work. */
  get isWorkAwaited(): boolean {
    return this.#writes.length > 0 || this.#drops.length > 0 || this.#isTableAwaited();
  }

  /**
   * The longest time for which background work may make new requests wait after it has yielded. It is longer while a
   * write waits for that work or reads are slow, because they would otherwise take nearly all of the thread's time.
   */
  get workMsMax(): number {
    return this.#writes.length > 0 || this.#coldReads?.areSlow === true ? LONG_WORK_MS_MAX : WORK_MS_MAX;
  }

  #isTableAwaited(): boolean {
    return this.#memtableWrites.length > 0 || this.#directWrite !== undefined;
  }

  /**
   * True if an awaited SSTable has been written, perhaps in the middle of a compaction, and `serve` would report it.
   * Also true if `serve` would start a delayed write.
   */
  get hasProgressToReport(): boolean {
    if (this.#pacer.isDelayOver) return true;
    if (this.#writes[0]?.kind === "ingest" && !this.#writing && !this.#database.ingestMustWait) return true;
    return this.#isTableAwaited() && this.#database.oldestLog - 1 > this.#lastLogInTables;
  }

  serve(): void {
    this.#reportProgress();
    for (const request of this.#reads.splice(0)) this.#attempt(request.id, () => this.#read(request));
    while (!this.#writing && this.#directWrite === undefined) {
      const next = this.#writes[0];
      if (next === undefined || next.kind === "close") break;
      if (next.kind === "ingest") {
        if (this.#database.ingestMustWait) break;
        this.#writes.shift();
        this.#writing = true;
        this.#attempt(next.id, () => this.#ingest(next));
        this.#writing = false;
        continue;
      }
      const bytes = this.#bytesOf(next);
      const makesTable = this.#makesTable(next);
      if (this.#pacer.mustDelay(bytes, makesTable) || this.#database.mustWait(makesTable)) break;
      this.#writes.shift();
      this.#writing = true;
      this.#attempt(next.id, () => this.#write(next));
      this.#pacer.onWritten(bytes);
      this.#sweepStepsDue = sweepStepsAfter(this.#sweepStepsDue, bytes / this.#tableBytes);
      this.#writing = false;
    }
    this.#reportProgress();
  }

  /**
   * Drops tables, writes LevelDB's memtable to an SSTable, or runs one compaction. A failure is reported with id 0,
   * because it affects all requests.
   */
  work(): void {
    this.#mayHaveGarbage = true;
    const drop = this.#drops.shift();
    this.#attempt(0, () => (drop === undefined ? this.#database.work() : this.#dropTables(drop)));
    this.#fullCompaction.retry();
    this.#reportProgress();
  }

  /** An operator has requested a full compaction, and it can continue. */
  get isCompacting(): boolean {
    return this.#fullCompaction.canStep;
  }

  /** Runs one step of it, on a disk with this much free space. A failure is reported like one of `work`. */
  compact(freeBytes: number): void {
    this.#mayHaveGarbage = true;
    this.#attempt(0, () => this.#fullCompaction.step(freeBytes));
    this.#reportProgress();
  }

  setCompactionPolicy(policy: CompactionPolicy): void {
    this.#database.setCompactionPolicy(policy);
    this.#pacer.policy = policy;
  }

  /** Reports the free space on the disk, which decides how little garbage is worth reclaiming. */
  setFreeBytes(freeBytes: number): void {
    const effortMax = reclaimEffortMaxFor(freeBytes);
    if (effortMax > this.#reclaimEffortMax) this.#mayHaveGarbage = true;
    this.#reclaimEffortMax = effortMax;
  }

  /** The disk is so full that reclamation must not wait for a pause in the writes. */
  get isReclaimUrgent(): boolean {
    return this.#reclaimEffortMax === 2;
  }

  /** There may be disk space to give back, and nothing more urgent to do. */
  get canReclaim(): boolean {
    return this.#mayHaveGarbage && !this.hasWork && !this.isWorkAwaited;
  }

  /**
   * Runs one step of reclaiming disk space, which writes at most `freeBytes`. A failure is reported like one of `work`.
   */
  reclaim(freeBytes: number): ReclaimStep {
    let step: ReclaimStep = "idle";
    this.#mayHaveGarbage = false;
    this.#attempt(0, () => {
      this.#reclaimSteps += 1;
      for (const effort of reclaimEffortsAt(this.#reclaimSteps)) {
        if (step === "idle" && effort <= this.#reclaimEffortMax) step = this.#database.reclaim(freeBytes, effort);
      }
      if (step === "needsMemtableWrite") this.#rotateForReclaim();
      if (step !== "idle") this.#mayHaveGarbage = true;
    });
    this.#reportProgress();
    return step;
  }

  /** Writes have made a step of the sweep due, and there is nothing more urgent to do. */
  get canSweep(): boolean {
    return this.#sweepStepsDue > 0 && !this.hasWork && !this.isWorkAwaited;
  }

  /** Like `reclaim`, but cheap enough to run between writes. Without free bytes, the steps that are due are dropped. */
  sweep(freeBytes: number): void {
    this.#sweepStepsDue -= 1;
    this.#attempt(0, () => {
      const step = freeBytes > 0 ? this.#database.sweep(freeBytes) : "idle";
      if (step === "idle") this.#sweepStepsDue = 0;
      if (step === "rewritten") this.#mayHaveGarbage = true;
    });
    this.#reportProgress();
  }

  #rotateForReclaim(): void {
    // A write that came in during the step may have started a new log already.
    if (this.#database.mustWait(true)) return;
    this.#writing = true;
    this.#database.rotate();
    this.#writing = false;
  }

  close(): void {
    const request = this.#writes.shift() as Write;
    this.#database.close();
    this.#reply({ kind: "done", id: request.id });
  }

  #attempt(id: number, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      const { code, detail } = error;
      this.#reply({ kind: "failed", id, failure: { code, detail } });
    }
  }

  #read(request: Read): void {
    const { id } = request;
    const database = this.#database;
    switch (request.kind) {
      case "getMany": {
        const bytes =
          this.#coldReads === undefined
            ? database.getMany(request.count, request.keys, request.bytesMax)
            : this.#coldReads.getMany(database, request, this.#repeat);
        if (bytes !== undefined) this.#reply({ kind: "read", id, bytes });
        return this.#reportOverlap();
      }
      case "getNow": {
        const bytes =
          this.#coldReads === undefined
            ? database.getMany(1, request.keys, Number.POSITIVE_INFINITY)
            : this.#coldReads.getNow(database, request.keys);
        this.#reply({ kind: "readNow", id, bytes });
        return this.#reportOverlap();
      }
      case "range": {
        const snapshot = this.#snapshots.get(request.snapshot) ?? 0;
        const rows = database.range(request.from, request.to, request, snapshot);
        return this.#reply({ kind: "read", id, bytes: request.heads === true ? cutToHeads(rows) : rows });
      }
      case "rangeSizes":
        return this.#reply({ kind: "read", id, bytes: database.rangeSizes(request.count, request.keys) });
      case "countTables":
        return this.#reply({ kind: "tables", id, count: database.countTables(request.range) });
      case "discard":
        return this.#discard(request.batch);
      case "snapshot":
        this.#snapshots.set(id, database.snapshot());
        return;
      case "release":
        database.release(this.#snapshots.get(request.snapshot) as number);
        this.#snapshots.delete(request.snapshot);
        this.#mayHaveGarbage = true;
        return this.#fullCompaction.retry();
      case "setCompression":
        return database.setCompression(request.on);
      case "fullCompaction":
        return this.#reply({ kind: "fullCompaction", id, status: this.#fullCompaction.control(request.action) });
      case "resume":
        this.#fullCompaction.retry();
        this.#isCorruptionReported = false;
        this.#mayHaveGarbage = true;
        database.resumeCompactions();
    }
  }

  #reportOverlap(): void {
    const on = this.#coldReads?.overlap === true;
    if (on !== this.#overlapsReads) this.#reply({ kind: "overlapsReads", on });
    this.#overlapsReads = on;
  }

  #makesTable(request: Write): boolean {
    return request.kind !== "write" || this.#bytesOf(request) >= this.#directTableBytesMin;
  }

  #bytesOf(request: Write): number {
    if (request.kind !== "write") return 0;
    return this.#piecesOf(request.batch).reduce((sum, { length }) => sum + length, request.last.length);
  }

  /** Rows that cannot become a table of their own are an ordinary write, which comes next. */
  #ingest({ id, batch, rows }: Extract<Write, { kind: "ingest" }>): void {
    const puts = this.#database.joinPieces(this.#piecesOf(batch));
    this.#pieces.set(batch, [puts]);
    if (this.#database.ingest(puts)) {
      this.#discard(batch);
      this.#reply({ kind: "written", id, log: this.#database.currentLog });
    } else this.#writes.unshift({ kind: "write", id, batch, rows, last: new Uint8Array(0) });
  }

  #discard(batch: number): void {
    for (const piece of this.#piecesOf(batch)) this.#database.freePiece(piece);
    this.#pieces.delete(batch);
  }

  #dropTables({ id, range }: Drop): void {
    this.#database.dropTables(range, DROPPED_TABLES_MAX);
    this.#reply({ kind: "tables", id, count: this.#database.countTables(range) });
  }

  #write(request: Write): void {
    const { id } = request;
    this.#mayHaveGarbage = true;
    if (request.kind === "write") {
      const asTable = this.#makesTable(request);
      const log = this.#database.currentLog;
      const pieces = [...this.#piecesOf(request.batch), request.last];
      this.#pieces.delete(request.batch);
      this.#database.write(pieces, request.rows, asTable);
      if (asTable) this.#directWrite = { id, log };
      else this.#reply({ kind: "written", id, log: this.#database.currentLog });
    } else {
      this.#database.rotate();
      this.#memtableWrites.push({ id, log: this.#database.currentLog });
    }
  }

  /** Reports the SSTables that were written, and the corruption that was found, since the last call. */
  #reportProgress(): void {
    const oldest = this.#database.oldestLog;
    // Report the batch first: when the store hears that a log is in SSTables, it looks up the batches in that log.
    if (this.#directWrite !== undefined && this.#directWrite.log < oldest) {
      const written = this.#directWrite;
      this.#directWrite = undefined;
      this.#reply({ kind: "written", ...written });
    }
    if (oldest - 1 > this.#lastLogInTables) {
      this.#lastLogInTables = oldest - 1;
      this.#reply({ kind: "inTables", log: this.#lastLogInTables });
    }
    while (this.#memtableWrites[0] !== undefined && this.#memtableWrites[0].log <= oldest) {
      const { id } = this.#memtableWrites.shift() as { readonly id: number };
      this.#reply({ kind: "done", id });
    }
    if (this.#isCorruptionReported) return;
    const corruptions = this.#database.pendingCorruptions();
    if (corruptions.length === 0) return;
    this.#isCorruptionReported = true;
    this.#reply({ kind: "corruptions", corruptions });
  }
}
