import { coverageProbe, type GroupId, type SlotRange, TICK_MS } from "../../base/index.ts";
import {
  type BatchId,
  CHANGES_CODEC,
  EXPORT_ROWS,
  EXPORTED_CHUNK_CODEC,
  type ExportedChunk,
  type Handover,
  IMPORT_ROWS,
  IMPORT_ROWS_GROWING,
  LOCK,
  LOCK_CODEC,
  LOCK_REPLY_CODEC,
  NO_CHANGES,
  PREPARE,
  PREPARE_CODEC,
  type ShardChanges,
  SLOT_REPORT_CODEC,
  TRANSFER_STEP_CODEC,
  VOTE_CODEC,
} from "../../execution/state-machine/index.ts";
import { MOVE_LIMITS, type MoveLimits } from "../replica/index.ts";
import type { Participants, ShardMessage } from "./participants.ts";
import { startTask, type Task, type TaskMutex } from "./tasks.ts";
import { type CoordinatorCounts, type CoordinatorDependencies } from "./types.ts";

/** After the scan, the backlog must shrink by a tenth within this many chunks. Otherwise the writers are faster than the copy. */
const PROGRESS_CHUNKS = 8;
/** The longest time for which the range is locked. */
const PAUSE_MS_MAX = 3_200;

/** After a pause, the next one waits at most this long for the requests that have queued up meanwhile. */
const QUEUED_MS_MAX = 500;

const NO_ROWS = CHANGES_CODEC.encode(NO_CHANGES);

const isYes = (vote: Uint8Array | undefined): boolean => vote !== undefined && VOTE_CODEC.decode(vote).isYes;

/** What a transfer needs of the coordinator. */
export interface BatchLoopServices {
  readonly deps: CoordinatorDependencies;
  readonly counts: CoordinatorCounts;
  readonly shards: Participants;
  /** Only its holder may run a batch. */
  readonly mutex: TaskMutex;
  /** The number of requests that wait for a batch. */
  queuedRequests(): number;
  nextId(): BatchId;
  /** Commits a prepared batch that has no requests. */
  commit(id: BatchId, participants: readonly GroupId[]): Task<void>;
}

/** The progress of the running transfer. */
export interface TransferProgress {
  readonly range: SlotRange;
  /** Undefined for a cleanup. */
  readonly from: GroupId | undefined;
  readonly to: GroupId;
  readonly rows: number;
  readonly bytes: number;
}

/** One attempt to move a range of slots, or to delete the rows that a move has left. Any failure ends it without effect. */
export class SlotTransfer implements TransferProgress {
  readonly range: SlotRange;
  readonly from: GroupId | undefined;
  readonly to: GroupId;
  rows = 0;
  bytes = 0;
  /** The rate limit allows the next chunk at this time. It passes to the next transfer, so that small ranges count too. */
  nextChunkMs = 0;
  readonly #services: BatchLoopServices;
  readonly #isStillPlanned: () => boolean;
  readonly #id: BatchId;
  readonly #limits: MoveLimits;
  #chunkNumber = 0;
  #lastChunk: Pick<ExportedChunk, "exportId" | "isScanned" | "backlog"> | undefined;
  /** A pause has not been enough, so the rate limit no longer applies: it would only make the pauses longer. */
  #ignoresRateLimit = false;
  /** The import of the latest chunk. It runs while the source exports the next one. */
  #importing: Task<boolean> | undefined;

  constructor(
    services: BatchLoopServices,
    job: Pick<TransferProgress, "range" | "from" | "to">,
    isStillPlanned: () => boolean,
  ) {
    this.range = job.range;
    this.from = job.from;
    this.to = job.to;
    this.#services = services;
    this.#limits = services.deps.moveLimits ?? MOVE_LIMITS;
    this.#isStillPlanned = isStillPlanned;
    this.#id = services.nextId();
  }

  /** Returns false if the transfer has failed or has been cancelled. */
  *run(): Task<boolean> {
    if (!(yield* this.#import(NO_ROWS, false))) return false;
    if (this.from !== undefined) {
      const hasMoved = yield* this.#move(this.from);
      yield* this.#awaitImport();
      return hasMoved;
    }
    let chunk = yield* this.#copyChunkThrottled();
    while (chunk?.isScanned === false) chunk = yield* this.#copyChunkThrottled();
    return (yield* this.#awaitImport()) && chunk !== undefined;
  }

  /** While the writers are faster than the copy, first the time between pauses shrinks, and then the pauses grow. */
  *#move(from: GroupId): Task<boolean> {
    let [pauseMs, chunks] = [this.#limits.pauseMsMin, PROGRESS_CHUNKS];
    let afterLastPause = Number.POSITIVE_INFINITY;
    for (;;) {
      if (!(yield* this.#copyWhileBacklogShrinks(chunks)) || !(yield* this.#awaitImport())) return false;
      const rowsBefore = this.rows;
      const outcome = yield* this.#services.mutex.run(this.#pauseAndHandOver(from, pauseMs));
      if (outcome !== "behind") return outcome === "handed over";
      coverageProbe("move: writers paused without a handover");
      const { isScanned = false, backlog = 0 } = this.#lastChunk ?? {};
      const isGaining = afterLastPause - backlog > (this.rows - rowsBefore) / 4;
      // During the scan, it is enough that the backlog stays at its limit.
      if (!isGaining && (isScanned || backlog >= this.#limits.pausingBacklog)) {
        if (chunks > 1) chunks = 1;
        else pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs);
      }
      afterLastPause = backlog;
      this.#ignoresRateLimit = true;
      if (!(yield* this.#copyUntilQueueDrains())) return false;
    }
  }

  /** Copies while clients write, until the backlog is small or does not shrink within `chunks`. Returns false on a failure. */
  *#copyWhileBacklogShrinks(chunks: number): Task<boolean> {
    const { env } = this.#services.deps;
    let [reference, left] = [Number.POSITIVE_INFINITY, chunks];
    for (;;) {
      const chunk = yield* this.#copyChunkThrottled();
      if (chunk === undefined) return false;
      const { isScanned, backlog, isCollecting } = chunk;
      if (backlog >= this.#limits.pausingBacklog) return true;
      if (!isScanned) continue;
      if (isCollecting) {
        coverageProbe("move: handover waits for garbage collection");
        const untilMs = env.monotonicMs() + TICK_MS;
        if (backlog === 0) yield () => env.monotonicMs() >= untilMs;
        continue;
      }
      if (backlog <= this.#limits.handoverBacklog) return true;
      if (backlog <= 0.9 * reference || backlog <= reference - chunks * chunk.rows * 0.25)
        [reference, left] = [backlog, chunks];
      else left -= 1;
      if (left <= 0) return true;
    }
  }

  /** Copies until the requests that a pause has held up have run, so that none has to wait for a second pause. */
  *#copyUntilQueueDrains(): Task<boolean> {
    const { deps, counts, queuedRequests } = this.#services;
    const [served, untilMs] = [counts.requests + queuedRequests(), deps.env.monotonicMs() + QUEUED_MS_MAX];
    while (queuedRequests() > 0 && counts.requests < served && deps.env.monotonicMs() < untilMs) {
      if ((yield* this.#copyChunkThrottled()) === undefined) return false;
    }
    return true;
  }

  /**
   * Locks the range and copies for up to `pauseMs`. If that empties the backlog, the same batch hands the range over.
   * Writes to the range are refused meanwhile, and wait for the coordinator's next batch.
   */
  *#pauseAndHandOver(from: GroupId, pauseMs: number): Task<"handed over" | "behind" | "failed"> {
    const { deps, shards } = this.#services;
    yield* shards.refresh();
    if (shards.isDown(from) || shards.isDown(this.to) || !this.#isStillPlanned()) return "failed";
    const batch = this.#services.nextId();
    const lock = LOCK_CODEC.encode({ batch, keys: [], isWholeShard: false, listed: [], range: this.range });
    const [locked] = yield* shards.sendAll([{ group: from, spec: LOCK, args: [lock] }]);
    const untilMs = deps.env.monotonicMs() + pauseMs;
    let chunk = locked && (yield* this.#copyChunk(true));
    while (chunk !== undefined && !(chunk.isScanned && chunk.backlog === 0) && deps.env.monotonicMs() < untilMs) {
      chunk = yield* this.#copyChunk(true);
    }
    if (locked === undefined || chunk?.handover === undefined) {
      shards.finish([from], batch);
      return chunk === undefined ? "failed" : "behind";
    }
    const isPrepared = yield* this.#prepareHandover(
      batch,
      from,
      chunk.handover,
      LOCK_REPLY_CODEC.decode(locked).logTimeMs,
    );
    if (isPrepared) yield* this.#services.commit(batch, [from, this.to]);
    shards.finish([from, this.to], batch);
    if (isPrepared) this.#services.counts.movedSlots += this.range.to - this.range.from + 1;
    return isPrepared ? "handed over" : "failed";
  }

  /**
   * The destination takes the source's log time, so that no key that has expired there is alive again. The last import is
   * still in flight, which shortens the pause. If the prepare overtakes it, the destination votes no and is asked again.
   */
  *#prepareHandover(batch: BatchId, from: GroupId, { source, destination }: Handover, timeMs: number): Task<boolean> {
    const { shards } = this.#services;
    const callOf = (group: GroupId, changes: ShardChanges): ShardMessage => {
      const prepare = { batch, timeMs, validUntilMs: Number.MAX_SAFE_INTEGER, reads: [], changes };
      return { group, spec: PREPARE, args: [PREPARE_CODEC.encode(prepare)] };
    };
    const toDestination = callOf(this.to, destination);
    const [ofSource, ofDestination] = yield* shards.sendAll([callOf(from, source), toDestination]);
    const isImported = yield* this.#awaitImport();
    if (!isYes(ofSource) || ofDestination === undefined) return false;
    return isYes(ofDestination) || (isImported && (yield* shards.sendAll([toDestination])).every(isYes));
  }

  *#copyChunkThrottled(): Task<ExportedChunk | undefined> {
    const { env, map } = this.#services.deps;
    if (env.monotonicMs() < this.nextChunkMs)
      yield () => env.monotonicMs() >= this.nextChunkMs || !this.#isStillPlanned();
    if (!this.#isStillPlanned()) return undefined;
    const startedMs = env.monotonicMs();
    const chunk = yield* this.#copyChunk(false);
    const rate = (this.#ignoresRateLimit ? undefined : map.current.reshard?.bytesPerSecond) ?? Number.POSITIVE_INFINITY;
    // Waiting ends at a tick, so the schedule may lag by one without losing the time.
    this.nextChunkMs = Math.max(this.nextChunkMs, startedMs - TICK_MS) + (1_000 * (chunk?.changes.length ?? 0)) / rate;
    return chunk;
  }

  /** Exports the next chunk and starts its import. Returns undefined on a failure. */
  *#copyChunk(isLocked: boolean): Task<ExportedChunk | undefined> {
    const { shards } = this.#services;
    this.#chunkNumber += 1;
    const bytes = yield* shards.sendOutsideBatch({
      group: this.from ?? this.to,
      spec: EXPORT_ROWS,
      args: [this.#encodeStep(isLocked)],
    });
    const chunk = bytes && EXPORTED_CHUNK_CODEC.decode(bytes);
    if (chunk === undefined || chunk.exportId !== (this.#lastChunk ?? chunk).exportId) return undefined;
    if (!(yield* this.#awaitImport())) return undefined;
    this.#importing = startTask(this.#import(chunk.changes, chunk.isScanned));
    this.rows += chunk.rows;
    this.bytes += chunk.changes.length;
    this.#lastChunk = chunk;
    if (this.from !== undefined) this.#services.counts.movedBytes += chunk.changes.length;
    return chunk;
  }

  /** Returns false if the import in flight fails. */
  *#awaitImport(): Task<boolean> {
    const importing = this.#importing;
    this.#importing = undefined;
    return importing === undefined || (yield* importing);
  }

  *#import(changes: Uint8Array, isFinal: boolean): Task<boolean> {
    const { shards } = this.#services;
    const spec = this.from === undefined ? IMPORT_ROWS : IMPORT_ROWS_GROWING;
    const report = yield* shards.sendOutsideBatch({ group: this.to, spec, args: [this.#encodeStep(isFinal), changes] });
    if (report !== undefined) shards.recordReport(this.to, SLOT_REPORT_CODEC.decode(report));
    else shards.requestReport(this.to);
    return report !== undefined;
  }

  #encodeStep(isFinal: boolean): Uint8Array {
    const { range, from } = this;
    return TRANSFER_STEP_CODEC.encode({
      transfer: this.#id,
      range,
      isCleanup: from === undefined,
      chunk: this.#chunkNumber,
      isFinal,
    });
  }
}
