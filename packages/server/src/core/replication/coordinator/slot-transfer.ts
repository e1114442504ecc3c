import { coverageProbe, type GroupId, type SlotRange, TICK_MS } from "../../base/index.ts";
import {
  type BatchId,
  type Handover,
  LOCK,
  LOCK_CODEC,
  LOCK_REPLY_CODEC,
  PREPARE,
  PREPARE_CODEC,
  type ShardChanges,
  VOTE_CODEC,
} from "../../execution/state-machine/index.ts";
import { MOVE_LIMITS, type MoveLimits } from "../replica/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import { ChunkCopier, type RateLimit, type TransferJob } from "./chunk-copier.ts";
import type { ShardMessage } from "./participants.ts";
import type { Task } from "./tasks.ts";

/** If the backlog does not shrink within this many chunks, the writers are faster than the copy, and are paused. */
const PROGRESS_CHUNKS = 8;
/** The longest time for which a pause copies rows while the range is locked. */
const PAUSE_MS_MAX = 3_200;
/** After a pause, the requests that it has held up get at most this long to run before the next pause. */
const QUEUE_DRAIN_MS_MAX = 500;

const isYes = (vote: Uint8Array | undefined): boolean => vote !== undefined && VOTE_CODEC.decode(vote).isYes;

/** The running transfer, with the rows and bytes that it has copied so far. */
export interface TransferProgress extends TransferJob {
  readonly rows: number;
  readonly bytes: number;
}

/**
 * One attempt to move a range of slots, or to clean up the rows that a move has left behind. A move works like the live
 * migration of a virtual machine (pre-copy, then stop-and-copy):
 *
 * 1. The source scans the range, and its rows are copied while clients keep writing. The rows that change meanwhile
 *    form the backlog, which is copied too.
 * 2. When the backlog is small, the writers are paused by a lock on the range, and the rest of the backlog is copied.
 * 3. Under the same lock, a two-phase commit hands the range over to the destination.
 *
 * If a pause ends before the backlog is empty, the transfer returns to step 1. Any failure ends the transfer, and the
 * source still owns the range.
 */
export class SlotTransfer implements TransferProgress {
  readonly range: SlotRange;
  readonly from: GroupId | undefined;
  readonly to: GroupId;
  readonly #services: BatchLoopServices;
  readonly #isStillPlanned: () => boolean;
  readonly #limits: MoveLimits;
  readonly #copier: ChunkCopier;

  constructor(services: BatchLoopServices, job: TransferJob, rateLimit: RateLimit, isStillPlanned: () => boolean) {
    this.range = job.range;
    this.from = job.from;
    this.to = job.to;
    this.#services = services;
    this.#limits = services.deps.moveLimits ?? MOVE_LIMITS;
    this.#isStillPlanned = isStillPlanned;
    this.#copier = new ChunkCopier(services, job, rateLimit, isStillPlanned);
  }

  get rows(): number {
    return this.#copier.rows;
  }

  get bytes(): number {
    return this.#copier.bytes;
  }

  /** Returns false if the transfer has failed or has been cancelled. */
  *run(): Task<boolean> {
    if (!(yield* this.#copier.begin())) return false;
    if (this.from !== undefined) {
      const hasMoved = yield* this.#move(this.from);
      yield* this.#copier.awaitImport();
      return hasMoved;
    }
    let chunk = yield* this.#copier.copyChunkThrottled();
    while (chunk?.isScanned === false) chunk = yield* this.#copier.copyChunkThrottled();
    return (yield* this.#copier.awaitImport()) && chunk !== undefined;
  }

  /**
   * Alternates between copying and pausing until a pause ends in the handover. As long as the writers are faster than
   * the copy, first the time between the pauses shrinks, and then the pauses double in length.
   */
  *#move(from: GroupId): Task<boolean> {
    let pauseMs = this.#limits.pauseMsMin;
    let progressChunks = PROGRESS_CHUNKS;
    let backlogAfterLastPause = Number.POSITIVE_INFINITY;
    for (;;) {
      if (!(yield* this.#copyWhileBacklogShrinks(progressChunks)) || !(yield* this.#copier.awaitImport())) return false;
      const rowsBefore = this.rows;
      const outcome = yield* this.#services.mutex.run(this.#pauseAndHandOver(from, pauseMs));
      if (outcome !== "backlog remains") return outcome === "handed over";
      coverageProbe("move: writers paused without a handover");
      const { isScanned = false, backlog = 0 } = this.#copier.lastChunk ?? {};
      const isCatchingUp = backlogAfterLastPause - backlog > (this.rows - rowsBefore) / 4;
      // While the scan is running, the backlog need not shrink. It only has to stay below `pausingBacklog`.
      if (!isCatchingUp && (isScanned || backlog >= this.#limits.pausingBacklog)) {
        if (progressChunks > 1) progressChunks = 1;
        else pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs);
      }
      backlogAfterLastPause = backlog;
      // From now on the rate limit would only make the pauses longer.
      this.#copier.ignoresRateLimit = true;
      if (!(yield* this.#copyUntilQueueDrains())) return false;
    }
  }

  /**
   * Copies while clients keep writing, until it is time to pause them: the backlog is small enough for a handover, is
   * too large, or has not shrunk within `progressChunks` chunks. Returns false on a failure.
   */
  *#copyWhileBacklogShrinks(progressChunks: number): Task<boolean> {
    const { env } = this.#services.deps;
    let backlogAtLastProgress = Number.POSITIVE_INFINITY;
    let chunksLeft = progressChunks;
    for (;;) {
      const chunk = yield* this.#copier.copyChunkThrottled();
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
      // The backlog must shrink by a tenth, or by a quarter of the rows that `progressChunks` chunks copy.
      const hasProgressed =
        backlog <= 0.9 * backlogAtLastProgress || backlog <= backlogAtLastProgress - progressChunks * chunk.rows * 0.25;
      if (hasProgressed) backlogAtLastProgress = backlog;
      chunksLeft = hasProgressed ? progressChunks : chunksLeft - 1;
      if (chunksLeft <= 0) return true;
    }
  }

  /** Copies until the requests that the last pause has held up have run, so that none of them waits for two pauses. */
  *#copyUntilQueueDrains(): Task<boolean> {
    const { deps, counts, queuedRequests } = this.#services;
    const countWhenDrained = counts.requests + queuedRequests();
    const untilMs = deps.env.monotonicMs() + QUEUE_DRAIN_MS_MAX;
    while (queuedRequests() > 0 && counts.requests < countWhenDrained && deps.env.monotonicMs() < untilMs) {
      if ((yield* this.#copier.copyChunkThrottled()) === undefined) return false;
    }
    return true;
  }

  /**
   * Locks the range and copies for up to `pauseMs`. If that empties the backlog, the same batch hands the range over.
   * Meanwhile the source escalates writes to the range, so they wait in the coordinator's queue.
   */
  *#pauseAndHandOver(from: GroupId, pauseMs: number): Task<"handed over" | "backlog remains" | "failed"> {
    const { deps, shards } = this.#services;
    yield* shards.refresh();
    if (shards.isDown(from) || shards.isDown(this.to) || !this.#isStillPlanned()) return "failed";
    const batch = this.#services.nextId();
    const lock = LOCK_CODEC.encode({ batch, keys: [], isWholeShard: false, listed: [], range: this.range });
    const [lockReply] = yield* shards.sendAll([{ group: from, spec: LOCK, args: [lock] }]);
    const untilMs = deps.env.monotonicMs() + pauseMs;
    let chunk = lockReply && (yield* this.#copier.copyChunk(true));
    while (chunk !== undefined && !(chunk.isScanned && chunk.backlog === 0) && deps.env.monotonicMs() < untilMs) {
      chunk = yield* this.#copier.copyChunk(true);
    }
    if (lockReply === undefined || chunk?.handover === undefined) {
      shards.finish([from], batch);
      return chunk === undefined ? "failed" : "backlog remains";
    }
    const isPrepared = yield* this.#prepareHandover(
      batch,
      from,
      chunk.handover,
      LOCK_REPLY_CODEC.decode(lockReply).logTimeMs,
    );
    if (isPrepared) yield* this.#services.commit(batch, [from, this.to]);
    shards.finish([from, this.to], batch);
    if (isPrepared) this.#services.counts.movedSlots += this.range.to - this.range.from + 1;
    return isPrepared ? "handed over" : "failed";
  }

  /**
   * Prepares the handover in both shards, and returns whether both have voted yes. `timeMs` is the source's log time.
   * The destination adopts it, so that no expired key comes back.
   *
   * To shorten the pause, the `prepare` is sent while the last import is still in flight. If the `prepare` arrives
   * first, the destination votes no, and is asked again after the import.
   */
  *#prepareHandover(batch: BatchId, from: GroupId, { source, destination }: Handover, timeMs: number): Task<boolean> {
    const { shards } = this.#services;
    const prepareFor = (group: GroupId, changes: ShardChanges): ShardMessage => {
      const prepare = { batch, timeMs, validUntilMs: Number.MAX_SAFE_INTEGER, reads: [], changes };
      return { group, spec: PREPARE, args: [PREPARE_CODEC.encode(prepare)] };
    };
    // A shard without slots takes no part in suspending expiry or in fencing, so it adopts the source's state.
    const suspended = shards.suspendedIn(from) === shards.suspendedIn(this.to) ? undefined : shards.suspendedIn(from);
    const fence = shards.fenceOf(from)?.version === shards.fenceOf(this.to)?.version ? undefined : shards.fenceOf(from);
    const toDestination = prepareFor(this.to, { ...destination, suspended, fence });
    const [sourceVote, destinationVote] = yield* shards.sendAll([prepareFor(from, source), toDestination]);
    const isImported = yield* this.#copier.awaitImport();
    if (!isYes(sourceVote) || destinationVote === undefined) return false;
    return isYes(destinationVote) || (isImported && (yield* shards.sendAll([toDestination])).every(isYes));
  }
}
