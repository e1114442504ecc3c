import { type GroupId, mark, type SlotRange, TICK_MS } from "../../base/index.ts";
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
  SLOT_REPORT_CODEC,
  TRANSFER_STEP_CODEC,
  VOTE_CODEC,
} from "../../execution/state-machine/index.ts";
import { MOVE_LIMITS, type MoveLimits } from "../replica/index.ts";
import type { Participants } from "./participants.ts";
import type { Task, TaskMutex } from "./tasks.ts";
import { type CoordinatorCounts, type CoordinatorDependencies } from "./types.ts";

/** After the scan, the backlog must shrink by a tenth within this many chunks. Otherwise the writers are faster than the copy. */
const PROGRESS_CHUNKS = 8;
/** The longest time for which the range is locked. */
const PAUSE_MS_MAX = 3_200;

const NO_ROWS = CHANGES_CODEC.encode(NO_CHANGES);

/** What a transfer needs of the coordinator. */
export interface TransferServices {
  readonly deps: CoordinatorDependencies;
  readonly counts: CoordinatorCounts;
  readonly shards: Participants;
  /** Only its holder may run a batch. */
  readonly mutex: TaskMutex;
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
export class Transfer implements TransferProgress {
  readonly range: SlotRange;
  readonly from: GroupId | undefined;
  readonly to: GroupId;
  rows = 0;
  bytes = 0;
  readonly #services: TransferServices;
  readonly #isWanted: () => boolean;
  readonly #id: BatchId;
  readonly #limits: MoveLimits;
  #chunk = 0;
  /** The backlog that the last chunk has reported. */
  #backlog = 0;
  /** The rate limit allows the next chunk at this time. */
  #nextChunkMs = 0;

  constructor(
    services: TransferServices,
    job: Pick<TransferProgress, "range" | "from" | "to">,
    isWanted: () => boolean,
  ) {
    this.range = job.range;
    this.from = job.from;
    this.to = job.to;
    this.#services = services;
    this.#limits = services.deps.moveLimits ?? MOVE_LIMITS;
    this.#isWanted = isWanted;
    this.#id = services.nextId();
  }

  /** Returns false if the transfer has failed or has been cancelled. */
  *run(): Task<boolean> {
    if (!(yield* this.#import(NO_ROWS, false))) return false;
    if (this.from !== undefined) return yield* this.#move(this.from);
    for (;;) {
      const chunk = yield* this.#pacedStep();
      if (chunk === undefined || chunk.isScanned) return chunk !== undefined;
    }
  }

  *#move(from: GroupId): Task<boolean> {
    let pauseMs = this.#limits.pauseMsMin;
    let afterLastPause = Number.POSITIVE_INFINITY;
    for (;;) {
      if (!(yield* this.#copyWhileGaining(pauseMs > this.#limits.pauseMsMin ? 1 : PROGRESS_CHUNKS))) return false;
      const outcome = yield* this.#services.mutex.run(this.#pause(from, pauseMs));
      if (outcome !== "behind") return outcome === "handed over";
      mark("move: writers paused without a handover");
      if (this.#backlog > 0.9 * afterLastPause) pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs);
      afterLastPause = this.#backlog;
    }
  }

  /** Copies while clients write, until the backlog is small or does not shrink within `chunks`. Returns false on a failure. */
  *#copyWhileGaining(chunks: number): Task<boolean> {
    let [reference, left] = [Number.POSITIVE_INFINITY, chunks];
    for (;;) {
      const chunk = yield* this.#pacedStep();
      if (chunk === undefined) return false;
      const { isScanned, backlog } = chunk;
      if (backlog >= this.#limits.pausingBacklog || (isScanned && backlog <= this.#limits.handoverBacklog)) return true;
      if (!isScanned) continue;
      if (backlog <= 0.9 * reference || backlog <= reference - chunks * chunk.rows * 0.25)
        [reference, left] = [backlog, chunks];
      else left -= 1;
      if (left <= 0) return true;
    }
  }

  /**
   * Locks the range and copies for up to `pauseMs`. If that empties the backlog, the same batch hands the range over.
   * Writes to the range are refused meanwhile, and wait for the coordinator's next batch.
   */
  *#pause(from: GroupId, pauseMs: number): Task<"handed over" | "behind" | "failed"> {
    const { deps, shards } = this.#services;
    yield* shards.refresh();
    if (shards.isDown(from) || shards.isDown(this.to)) return "failed";
    const batch = this.#services.nextId();
    const lock = LOCK_CODEC.encode({ batch, keys: [], isWholeShard: false, listed: [], range: this.range });
    const [locked] = yield* shards.call([{ group: from, spec: LOCK, args: [lock] }]);
    const untilMs = deps.env.monotonicMs() + pauseMs;
    let chunk = locked && (yield* this.#step(true));
    while (chunk !== undefined && chunk.handover === undefined && deps.env.monotonicMs() < untilMs) {
      chunk = yield* this.#step(true);
    }
    if (locked === undefined || chunk?.handover === undefined) {
      shards.finish([from], batch);
      return chunk === undefined ? "failed" : "behind";
    }
    const isPrepared = yield* this.#prepare(batch, from, chunk.handover, LOCK_REPLY_CODEC.decode(locked).logTimeMs);
    if (isPrepared) yield* this.#services.commit(batch, [from, this.to]);
    shards.finish([from, this.to], batch);
    if (isPrepared) this.#services.counts.movedSlots += this.range.to - this.range.from + 1;
    return isPrepared ? "handed over" : "failed";
  }

  /** The destination takes the source's log time, so that no key that has expired there is alive again. */
  *#prepare(batch: BatchId, from: GroupId, { source, destination }: Handover, timeMs: number): Task<boolean> {
    const common = { batch, timeMs, validUntilMs: Number.MAX_SAFE_INTEGER, reads: [] };
    const votes = yield* this.#services.shards.call([
      { group: from, spec: PREPARE, args: [PREPARE_CODEC.encode({ ...common, changes: source })] },
      { group: this.to, spec: PREPARE, args: [PREPARE_CODEC.encode({ ...common, changes: destination })] },
    ]);
    return votes.every((vote) => vote !== undefined && VOTE_CODEC.decode(vote).isYes);
  }

  *#pacedStep(): Task<ExportedChunk | undefined> {
    const { env, map } = this.#services.deps;
    if (env.monotonicMs() < this.#nextChunkMs) yield () => env.monotonicMs() >= this.#nextChunkMs || !this.#isWanted();
    if (!this.#isWanted()) return undefined;
    const startedMs = env.monotonicMs();
    const chunk = yield* this.#step(false);
    const rate = map.current.reshard?.bytesPerSecond ?? Number.POSITIVE_INFINITY;
    // Waiting ends at a tick, so the schedule may lag by one without losing the time.
    this.#nextChunkMs =
      Math.max(this.#nextChunkMs, startedMs - TICK_MS) + (1_000 * (chunk?.changes.length ?? 0)) / rate;
    return chunk;
  }

  /** Exports the next chunk and imports it. Returns undefined on a failure. */
  *#step(isLocked: boolean): Task<ExportedChunk | undefined> {
    const { shards } = this.#services;
    this.#chunk += 1;
    const bytes = yield* shards.ask({
      group: this.from ?? this.to,
      spec: EXPORT_ROWS,
      args: [this.#describe(isLocked)],
    });
    const chunk = bytes && EXPORTED_CHUNK_CODEC.decode(bytes);
    if (chunk === undefined || !(yield* this.#import(chunk.changes, chunk.isScanned))) return undefined;
    this.rows += chunk.rows;
    this.bytes += chunk.changes.length;
    this.#backlog = chunk.backlog;
    if (this.from !== undefined) this.#services.counts.movedBytes += chunk.changes.length;
    return chunk;
  }

  *#import(changes: Uint8Array, isFinal: boolean): Task<boolean> {
    const { shards } = this.#services;
    const spec = this.from === undefined ? IMPORT_ROWS : IMPORT_ROWS_GROWING;
    const report = yield* shards.ask({ group: this.to, spec, args: [this.#describe(isFinal), changes] });
    if (report !== undefined) shards.takeReport(this.to, SLOT_REPORT_CODEC.decode(report));
    else shards.requestReport(this.to);
    return report !== undefined;
  }

  #describe(isFinal: boolean): Uint8Array {
    const { range, from } = this;
    return TRANSFER_STEP_CODEC.encode({
      transfer: this.#id,
      range,
      isCleanup: from === undefined,
      chunk: this.#chunk,
      isFinal,
    });
  }
}
