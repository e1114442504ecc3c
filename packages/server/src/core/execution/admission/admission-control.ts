import { coverageProbe } from "../../base/index.ts";
import { FairQueue, type ScheduledWork } from "./fair-queue.ts";
import { ForegroundLoad } from "./foreground-load.ts";
import { ADMISSION_LIMITS, type AdmissionLimits, COOLDOWN_FACTOR, LONG_WORK_MS, TIME_SLICE_MS } from "./limits.ts";
import { ReplyMemory } from "./reply-memory.ts";

/** Converts estimated cost to time. See the measurements in `limits.ts`. */
const MS_PER_BYTE = 0.5e-6;

export interface AdmissionDependencies {
  readonly env: { monotonicMs(): number; requestIteration(): void };
  readonly store: { readonly memtableBytes: number; flush(done: () => void): void };
}

/**
 * Decides when a node's expensive work may run: reads, writes, commands that the node handles itself, and active
 * expiry. A request of a few bytes can cause such work. It blocks this node's event loop and, for a write, those of all
 * replicas.
 *
 * - Synchronous work runs in time slices at the end of an event-loop iteration, fairly among clients and in order for
 *   each client. While cheap requests are arriving, it gets as much time as they have taken since its last turn.
 * - The total cost of writes in flight is limited, and writes that would fill the memtable wait for a flush.
 * - Long work cannot be preempted, so it is throttled while cheap requests are arriving (`ForegroundLoad`). It is then
 *   followed by a cooldown several times as long, in which no other long work starts.
 */
export class AdmissionControl {
  readonly limits: AdmissionLimits;
  readonly foregroundLoad: ForegroundLoad = new ForegroundLoad();
  readonly replies: ReplyMemory;
  readonly #deps: AdmissionDependencies;
  readonly #queue: FairQueue = new FairQueue();
  /** The work whose time slice is running. Its next call of `runIfAdmitted` or `beginWrite` succeeds. */
  #admitted: ScheduledWork | undefined;
  /** The work that `runIfAdmitted` or `beginWrite` has queued and that is still waiting. */
  readonly #deferred: Set<ScheduledWork> = new Set();
  /** Time spent on expensive work in this event-loop iteration. */
  #usedMs = 0;
  /** The time after which no further time slice starts in this iteration. */
  #allowedMs = 0;
  /** When the last time slice ended. */
  #sliceEndMs = 0;
  #cooldownUntilMs = 0;
  /** The total estimated cost of the writes in flight. */
  #inFlightBytes = 0;
  #flushing = false;
  /**
   * True after a flush. The next write is then admitted unconditionally, even if other writes have refilled the
   * memtable.
   */
  #flushed = false;

  constructor(
    deps: AdmissionDependencies,
    limits: AdmissionLimits = ADMISSION_LIMITS,
    replies: ReplyMemory = new ReplyMemory(),
  ) {
    this.replies = replies;
    this.#deps = deps;
    this.limits = limits;
  }

  /** True if the client has waiting work. Its later requests must then wait too, to preserve their order. */
  hasQueuedWork(client: unknown): boolean {
    return this.#queue.hasQueuedWork(client);
  }

  /** Queues work for a time slice. Among clients that have received equal service, cheap work runs first. */
  enqueue(work: ScheduledWork, isExpensive: boolean, bytes = 0): void {
    coverageProbe("admission: work waits for a time slice");
    this.#queue.add({ work, isExpensive, bytes, isLong: bytes >= this.limits.longBytes });
    // This is needed even during an iteration, whose time slices may already be over.
    this.#deps.env.requestIteration();
  }

  /**
   * Calls `run` now if the work is admitted. Otherwise it returns undefined, and calls `work.runTimeSlice` when the
   * caller should retry.
   */
  runIfAdmitted<Result>(work: ScheduledWork, run: () => Result): Result | undefined {
    if (this.#takeAdmission(work)) return run();
    if (this.#queue.current !== undefined || this.#deferred.size > 0 || this.#usedMs >= this.limits.iterationMs) {
      this.#defer(work, 0);
      return undefined;
    }
    const startMs = this.#deps.env.monotonicMs();
    const result = run();
    this.#recordElapsed(startMs);
    return result;
  }

  /**
   * Admits a write with an estimated cost of `bytes`. If this returns true, the caller must call `endWrite` later.
   * Otherwise `work.runTimeSlice` is called when the caller should retry.
   */
  beginWrite(work: ScheduledWork, bytes: number): boolean {
    if (this.#takeAdmission(work)) this.#queue.charge(bytes * MS_PER_BYTE);
    else if (
      this.#deferred.size > 0 ||
      (bytes >= this.limits.longBytes && this.#isCoolingDown()) ||
      !this.#hasCapacityFor(bytes)
    ) {
      this.#defer(work, bytes);
      return false;
    }
    this.#inFlightBytes += bytes;
    this.#flushed = false;
    return true;
  }

  /** Call when an admitted write has finished, whatever its outcome. */
  endWrite(bytes: number): void {
    this.#inFlightBytes -= bytes;
    this.foregroundLoad.expensiveWrites += 1;
    this.#startCooldown(bytes * MS_PER_BYTE);
    if (!this.#queue.isEmpty) this.#deps.env.requestIteration();
  }

  /** Work that can pause should end its running time slice after this long. */
  get sliceMs(): number {
    return Math.max(TIME_SLICE_MS, this.#allowedMs - this.#usedMs);
  }

  /** Removes matching work from the queue. */
  remove(matches: (work: ScheduledWork) => boolean): void {
    this.#queue.remove(matches);
  }

  /** Whether any waiting work matches. */
  some(matches: (work: ScheduledWork) => boolean): boolean {
    return this.#queue.some(matches);
  }

  /**
   * Call once per event-loop iteration, after the replies to cheap requests have been written. Runs one time slice, and
   * more until the time budget is used. The next iteration writes their replies.
   */
  runIteration(): void {
    let position = this.#nextPosition();
    if (position >= 0) {
      this.#allowedMs = this.#timeBudgetMs();
      this.#deps.env.requestIteration();
    }
    // Work that waits for a cooldown or for write capacity runs in a later iteration, at the latest after the next
    // tick.
    while (position >= 0) {
      this.#runTimeSlice(position);
      position = this.#usedMs < this.#allowedMs ? this.#nextPosition() : -1;
    }
    this.#usedMs = 0;
    this.#queue.forgetIdleClients();
  }

  /** A write takes two or three iterations, so a fixed budget would cost a few quick writers most of their rate. */
  #timeBudgetMs(): number {
    const nowMs = this.#deps.env.monotonicMs();
    const { iterationMs } = this.limits;
    if (!this.foregroundLoad.isActive(nowMs)) return iterationMs;
    return Math.min(iterationMs, Math.max(TIME_SLICE_MS, nowMs - this.#sliceEndMs));
  }

  #takeAdmission(work: ScheduledWork): boolean {
    const admitted = this.#admitted === work;
    if (admitted) this.#admitted = undefined;
    return admitted;
  }

  #defer(work: ScheduledWork, bytes: number): void {
    if (this.#deferred.has(work)) return;
    this.#deferred.add(work);
    this.enqueue(work, bytes > 0, bytes);
  }

  /** Returns the queue position of the next client to run, or -1 if none may start now. */
  #nextPosition(): number {
    if (this.#queue.isEmpty) return -1;
    const isCoolingDown = this.#isCoolingDown();
    let isFull = false;
    return this.#queue.find(
      ({ bytes, isLong }) => {
        if (isLong && isCoolingDown) return false;
        // Smaller writes must not overtake a write that does not fit, or a large write would starve.
        if (bytes > 0) isFull ||= !this.#hasCapacityFor(bytes);
        return bytes === 0 || !isFull;
      },
      () => isFull,
    );
  }

  #runTimeSlice(position: number): void {
    const client = this.#queue.beginSlice(position);
    const startMs = this.#deps.env.monotonicMs();
    let tookMs = 0;
    let continues = false;
    do {
      const queued = client.waiting.shift();
      if (queued === undefined) break;
      this.#deferred.delete(queued.work);
      this.#admitted = queued.work;
      const isDone = queued.work.runTimeSlice(this.#isCoolingDown() ? this.limits.longBytes : Number.POSITIVE_INFINITY);
      this.#admitted = undefined;
      tookMs = this.#deps.env.monotonicMs() - startMs;
      if (isDone) continue;
      queued.isLong = true;
      client.waiting.unshift(queued);
      continues = true;
      break;
    } while (tookMs < TIME_SLICE_MS && client.waiting[0]?.isExpensive === false);
    this.#recordElapsed(startMs);
    this.#sliceEndMs = startMs + tookMs;
    this.#queue.endSlice(tookMs, continues);
  }

  #recordElapsed(startMs: number): void {
    const tookMs = this.#deps.env.monotonicMs() - startMs;
    this.#usedMs += tookMs;
    this.#startCooldown(tookMs);
  }

  #startCooldown(tookMs: number): void {
    if (tookMs < LONG_WORK_MS) return;
    const cooldownMs = Math.min(tookMs * COOLDOWN_FACTOR, this.limits.cooldownMsMax);
    this.#cooldownUntilMs = Math.max(this.#cooldownUntilMs, this.#deps.env.monotonicMs() + cooldownMs);
  }

  #isCoolingDown(): boolean {
    const nowMs = this.#deps.env.monotonicMs();
    return nowMs < this.#cooldownUntilMs && this.foregroundLoad.isActive(nowMs);
  }

  /** True if a write of this cost fits now. Starts a flush if the memtable is what prevents it. */
  #hasCapacityFor(bytes: number): boolean {
    const { env, store } = this.#deps;
    if (this.#inFlightBytes > 0 && this.#inFlightBytes + bytes > this.limits.writesBytesMax) return false;
    if (this.#flushing) return false;
    if (this.#flushed || store.memtableBytes < this.limits.memtableBytesMax) return true;
    const startMs = env.monotonicMs();
    if (!this.foregroundLoad.isActive(startMs)) return true;
    coverageProbe("admission: writes wait for a flush");
    this.#flushing = true;
    store.flush(() => {
      this.#flushing = false;
      this.#flushed = true;
      // The flush also delayed the shared write-ahead log, so it counts as long work.
      this.#startCooldown(env.monotonicMs() - startMs);
      env.requestIteration();
    });
    return this.#flushed;
  }
}
