import {
  CONNECTION_OUTPUT_BYTES_MAX,
  coverageProbe,
  type GroupId,
  REQUEST_MS_MAX,
  type Slot,
  slot,
} from "../../base/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import { ABORTED, errorReply, REPLY_MEMORY_FULL, type Reply, replyBytes } from "../../execution/commands/index.ts";
import {
  isClientCommand,
  isKeyRead,
  type LockingBatch,
  Opcode,
  type RestartTracker,
  SlicedRead,
  type StateMachine,
  TIME,
} from "../../execution/state-machine/index.ts";
import { type Keyspace, type Pins, PREFETCH_KEYS_MAX } from "../../storage/store/index.ts";
import type { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import { KeyReads } from "./key-reads.ts";
import type { NodeServices, PendingRequest, Request } from "./types.ts";

/** What serving reads needs of the replica. */
export interface ServingReplica {
  readonly group: GroupId;
  readonly stateMachine: StateMachine;
  readonly keyspace: Keyspace;
  readonly leads: boolean;
  readonly clusterSnapshots: ClusterSnapshotPins;
}

interface Writer {
  submitWrite(request: Request, args: readonly Uint8Array[]): void;
}

/** The clock is read after this many cheap reads. */
export const READS_PER_CLOCK_CHECK = 512;
/** A read-only transaction starts at most this often in time slices. After that it runs in one piece. */
const SLICED_ATTEMPTS_MAX = 3;
const NO_ARGS: readonly Uint8Array[] = [];
const NO_SLOT: Slot = slot(0);
/** A forwarded read that has waited this long is postponed. Any later, its sender would take it for lost. */
const FORWARDED_WAIT_MS = 1_500;
/** The assumed size of a reply that was not built. Connections use it to decide how many reads to keep in flight. */
const POSTPONED_READ_BYTES: number = CONNECTION_OUTPUT_BYTES_MAX / 128;

const STILL_LOCKED: Reply = errorReply(
  "CLUSTERDOWN",
  "The keys are locked by a cross-shard batch, whose coordinator does not answer",
);

/** A read that may be served from the local state and has not been answered yet. */
class PendingRead implements ScheduledWork {
  readonly read: PendingRequest;
  readonly stale: boolean;
  /** The LSN that was next to be applied when the read first had to wait, and could first be overtaken. */
  firstRunLsn: number | undefined = undefined;
  /** Once the read has met a key that expired only by the clock, it judges expiry by this time at most. */
  clockMs: number | undefined = undefined;
  pinned: Pins[] | undefined = undefined;
  /** The last batch of the coordinator whose locks the read has waited for. */
  awaitedBatch: LockingBatch | undefined = undefined;
  restarts: RestartTracker | undefined = undefined;
  /**
   * The progress of a transaction that runs in time slices, and the applied LSN at which all its replies so far were
   * right.
   */
  slices: SlicedRead | undefined = undefined;
  slicesLsn = 0;
  slicedAttempts = 0;
  /**
   * Since when the read has been waiting for reply memory. It is set if the read is known or likely to have a large
   * reply, so that it does not run while that memory is full.
   */
  needsMemorySinceMs: number | undefined = undefined;
  readonly owner: ReadServer;
  /** The seed for random elements in the reply. */
  readonly seed: number;

  constructor(owner: ReadServer, read: PendingRequest, stale: boolean, seed: number) {
    this.owner = owner;
    this.seed = seed;
    this.read = read;
    this.stale = stale;
  }

  get client(): unknown {
    return this.read.request.client ?? this;
  }

  runTimeSlice(workMax: number): boolean {
    return this.owner.runTimeSlice(this, workMax);
  }
}

/**
 * Serves reads from the local state. These things can delay a read:
 * - Its reply is large, and the node's memory for large replies is full (`ReplyMemory`).
 * - It is expensive. It stops as soon as that shows, and waits for admission together with its client's later reads.
 * - It has met keys that a batch of the coordinator has locked. It runs again when the batch has finished.
 * - Its rows are not in memory. They are fetched, and it runs again.
 * - It has met a key that expires between log time and the leader's clock. If it reported the key as gone, a later
 *   leader with a slower clock could show the key again. So an entry that advances log time is committed first.
 */
export class ReadServer {
  readonly #node: NodeServices;
  readonly #replica: ServingReplica;
  readonly #writer: Writer;
  readonly #keyReads: KeyReads;
  /**
   * The reads that wait for rows or for reply memory. A fetch that meets a corrupt row never completes, and `takeAll`
   * then reroutes them.
   */
  #awaitingCallback: Set<PendingRead> = new Set();
  /** The reads that wait for an entry that advances log time. If there are any, such an entry is in flight. */
  #awaitingLogTime: PendingRead[] = [];
  /** The reads whose entry has been applied. They run again between entries. */
  #resumable: PendingRead[] = [];
  /** The reads that wait for a batch of the coordinator, oldest first. */
  #locked: PendingRead[] = [];
  /** The number of reads that wait for admission. */
  #awaitingAdmission = 0;
  /** Together with the time, this gives each read its seed. */
  #seed = 0;
  /** The applied LSN of the last snapshot that was installed. */
  #snapshotLsn = 0;

  constructor(node: NodeServices, replica: ServingReplica, writer: Writer) {
    this.#writer = writer;
    this.#node = node;
    this.#replica = replica;
    this.#keyReads = new KeyReads(node, replica);
  }

  /** The number of reads that wait for anything. */
  get size(): number {
    return (
      this.#awaitingCallback.size +
      this.#awaitingLogTime.length +
      this.#resumable.length +
      this.#locked.length +
      this.#awaitingAdmission
    );
  }

  get isExportingSlots(): boolean {
    return this.#keyReads.exports.isActive;
  }

  /** `stale` reads accept the local state however old it is, and judge expiry by the local clock. */
  serve(reads: readonly PendingRequest[], stale: boolean): void {
    // The clock is read once for all reads. Reading it for each would cost as much as finding the row.
    const nowMs = this.#nowMs();
    const { env, admission } = this.#node;
    let count = 0;
    let untilMs = Number.POSITIVE_INFINITY;
    let isOutOfTime = false;
    for (const read of reads) {
      if (count % PREFETCH_KEYS_MAX === 0 && !isOutOfTime)
        this.#replica.stateMachine.reads.warmCpuCache?.(reads, count);
      this.#seed = (this.#seed + 0x9e37_79b9) | 0;
      const seed = (this.#seed + nowMs) | 0;
      if (isOutOfTime || !this.#tryFastPath(read, stale, nowMs, seed)) {
        const pending = new PendingRead(this, read, stale, seed);
        // The time slice is over, so the read waits however cheap it is.
        if (isOutOfTime) this.#waitForAdmission(pending, false);
        else this.#runOrQueue(pending, nowMs);
      }
      count += 1;
      if (count % READS_PER_CLOCK_CHECK > 0) continue;
      const checkedMs = env.monotonicMs();
      untilMs = Math.min(untilMs, checkedMs + admission.limits.iterationMs);
      isOutOfTime = checkedMs >= untilMs;
    }
  }

  /** Admission control lets the read do `workMax` of work. Returns false if the read needs more and keeps waiting. */
  runTimeSlice(pending: PendingRead, workMax: number): boolean {
    const { request } = pending.read;
    if (request.unwanted === true) {
      unpin(pending);
      request.postpone?.(POSTPONED_READ_BYTES);
    } else if (!this.#runWithin(pending, this.#nowMs(), workMax)) {
      return false;
    }
    this.#awaitingAdmission -= 1;
    return true;
  }

  /** Postpones forwarded reads that have waited long, because their clients may have gone. The sender asks again. */
  tick(nowMs: number, graceMs = 0): void {
    this.#keyReads.blockedClients.tick(nowMs);
    this.#keyReads.exports.tick(nowMs);
    // A Set with constant insertions and deletions is rebuilt now and then (docs/inside/speed.md).
    if (this.#awaitingCallback.size > 0) this.#awaitingCallback = new Set(this.#awaitingCallback);
    for (const pending of this.#takeLocked(({ read }) => nowMs - read.arrivedMs >= REQUEST_MS_MAX + graceMs)) {
      unpin(pending).request.complete(STILL_LOCKED);
    }
    if (this.#awaitingAdmission === 0) return;
    const late = this.#takeAwaitingAdmission(({ read: { arrivedMs, request }, slices }) => {
      // A transaction that has begun will be answered soon.
      if (slices !== undefined) return false;
      return (
        request.returnToSender !== undefined && request.postpone !== undefined && nowMs - arrivedMs >= FORWARDED_WAIT_MS
      );
    });
    for (const pending of late) this.#postpone(pending);
  }

  #postpone(pending: PendingRead): void {
    const { request } = unpin(pending);
    const { needsMemorySinceMs } = pending;
    if (needsMemorySinceMs !== undefined)
      this.#node.admission.replies.keepQueuePosition(request.client, needsMemorySinceMs);
    request.postpone?.(POSTPONED_READ_BYTES);
  }

  /** Call this after entries have been applied. */
  resume(): void {
    this.#keyReads.blockedClients.sendHeldReplies();
    const { lockingBatch } = this.#replica.stateMachine;
    const isUnlocked = this.#locked.length > 0 && this.#locked[0]?.awaitedBatch !== lockingBatch;
    if (this.#resumable.length === 0 && !isUnlocked) return;
    const resumable = this.#resumable.concat(this.#takeLocked(({ awaitedBatch }) => awaitedBatch !== lockingBatch));
    this.#resumable = [];
    const nowMs = this.#nowMs();
    for (const pending of resumable) this.#runOrQueue(pending, nowMs);
  }

  /** A snapshot has replaced the state. Reads in flight continue on the new one. */
  stateReplaced(): void {
    this.#snapshotLsn = this.#replica.stateMachine.applied.lsn;
  }

  /** Takes back the reads that need a leader, because this replica no longer leads. */
  takeLinearizable(): PendingRequest[] {
    this.#keyReads.blockedClients.onStepDown();
    return this.#takeAwaitingEntries().concat(this.#takeAwaitingAdmission(({ stale }) => !stale).map(unpin));
  }

  takeAll(): PendingRequest[] {
    const taken = Array.from(this.#awaitingCallback, unpin);
    this.#awaitingCallback.clear();
    return taken.concat(this.#takeAwaitingEntries(), this.#takeAwaitingAdmission(() => true).map(unpin));
  }

  #takeAwaitingAdmission(which: (pending: PendingRead) => boolean): PendingRead[] {
    const taken: PendingRead[] = [];
    this.#node.admission.remove((work) => {
      if (!(work instanceof PendingRead) || work.owner !== this || !which(work)) return false;
      taken.push(work);
      return true;
    });
    this.#awaitingAdmission -= taken.length;
    return taken;
  }

  #takeLocked(which: (pending: PendingRead) => boolean): PendingRead[] {
    const taken = this.#locked.filter(which);
    if (taken.length > 0) this.#locked = this.#locked.filter((pending) => !which(pending));
    return taken;
  }

  #takeAwaitingEntries(): PendingRequest[] {
    const taken = this.#awaitingLogTime.concat(this.#resumable, this.#locked.splice(0));
    this.#awaitingLogTime = [];
    this.#resumable = [];
    return taken.map((pending) => unpin(pending));
  }

  #nowMs(): number {
    return Math.floor(this.#node.env.wallMs());
  }

  /**
   * The fast path for cheap reads, which are answered or start a fetch. Returns false, without effect, if the read
   * needs `#begin`.
   */
  #tryFastPath(read: PendingRequest, stale: boolean, nowMs: number, seed: number): boolean {
    const { request, args } = read;
    const { admission } = this.#node;
    if (isKeyRead(request.spec.opcode) || admission.hasQueuedWork(request.client) || admission.replies.isFull)
      return false;
    const { stateMachine } = this.#replica;
    const reply = stateMachine.reads.run(
      request.spec,
      request.slot,
      args,
      nowMs,
      admission.limits.freeReadBytes,
      seed,
      undefined,
      undefined,
      !stale,
    );
    if (stateMachine.reads.isBlockedByLock) return false;
    if (reply === ABORTED ? stateMachine.reads.wasPreempted : stateMachine.reads.awaitsLogTime && !stale) return false;
    admission.foregroundLoad.reads += 1;
    if (reply === ABORTED) this.#fetch(new PendingRead(this, read, stale, seed));
    else {
      stateMachine.reads.completeRead();
      if (!stale) this.#node.slotLoad.countReply(request, reply);
      request.complete(reply);
    }
    return true;
  }

  #runOrQueue(pending: PendingRead, nowMs: number): void {
    const { admission } = this.#node;
    if (admission.hasQueuedWork(pending.read.request.client)) this.#waitForAdmission(pending, false);
    else if (this.#runWithin(pending, nowMs, admission.limits.freeReadBytes)) admission.foregroundLoad.reads += 1;
    else this.#waitForAdmission(pending, true);
  }

  #waitForAdmission(pending: PendingRead, isExpensive: boolean): void {
    this.#awaitingAdmission += 1;
    this.#node.admission.enqueue(pending, isExpensive);
  }

  /** Returns false, without effect, if the read needs more work than `workMax`. */
  #runWithin(pending: PendingRead, nowMs: number, workMax: number): boolean {
    const { stateMachine } = this.#replica;
    const { request, args } = pending.read;
    if (isKeyRead(request.spec.opcode)) {
      this.#runKeyRead(pending, nowMs);
      return true;
    }
    if (pending.needsMemorySinceMs !== undefined && this.#node.admission.replies.isFull)
      return this.#waitForMemory(pending);
    // Every attempt judges expiry by the time of the first. Among a thousand keys or hash fields one may expire at any
    // moment, so a read that took a new time for each attempt might never finish.
    const clockMs = Math.min(pending.clockMs ?? nowMs, nowMs);
    const slices = workMax === Number.POSITIVE_INFINITY ? this.#slicesOf(pending, clockMs) : undefined;
    const { replies } = this.#node.admission;
    const { largeBytes } = replies.limits;
    const isMemoryFull = replies.isFull && isClientCommand(request.spec.opcode);
    // While the memory is full, a read stops when it has done as much work as a large reply takes.
    const workAllowed = isMemoryFull ? Math.min(workMax, largeBytes) : workMax;
    const reply = stateMachine.reads.run(
      request.spec,
      request.slot,
      args,
      clockMs,
      workAllowed,
      pending.seed,
      isMemoryFull ? undefined : slices,
      pending.restarts,
      !pending.stale,
    );
    const wasPreempted = reply === ABORTED && stateMachine.reads.wasPreempted;
    if (isMemoryFull && (wasPreempted ? workAllowed < workMax : reply !== ABORTED && replyBytes(reply) > largeBytes)) {
      return this.#waitForMemory(pending);
    }
    if (wasPreempted) return false;
    pending.slices = undefined;
    if (stateMachine.reads.isBlockedByLock) {
      this.#waitForUnlock(pending);
    } else if (reply === ABORTED) {
      this.#fetch(pending);
    } else if (stateMachine.reads.awaitsLogTime && !pending.stale) {
      pending.clockMs = clockMs;
      this.#waitForLogTime(pending);
    } else {
      const { lsn } = stateMachine.applied;
      if (this.#changedSince(pending, pending.firstRunLsn ?? lsn)) request.retried?.();
      stateMachine.reads.completeRead();
      unpin(pending);
      if (!pending.stale) this.#node.slotLoad.countReply(request, reply);
      request.complete(reply);
    }
    return true;
  }

  /** The read holds no rows while it waits. A forwarded read is postponed before its sender would take it for lost. */
  #waitForMemory(pending: PendingRead): true {
    coverageProbe("replica: read waits for reply memory");
    const { env, admission } = this.#node;
    const { request, arrivedMs } = unpin(pending);
    const isLate = request.returnToSender !== undefined && env.monotonicMs() - arrivedMs >= FORWARDED_WAIT_MS;
    pending.needsMemorySinceMs ??= admission.replies.takeQueuePosition(request.client) ?? arrivedMs;
    pending.firstRunLsn ??= this.#replica.stateMachine.applied.lsn;
    if (admission.replies.isStuck) request.complete(REPLY_MEMORY_FULL);
    else if (isLate) this.#postpone(pending);
    else {
      this.#awaitingCallback.add(pending);
      admission.replies.wait(
        pending.needsMemorySinceMs,
        () => this.#awaitingCallback.delete(pending) && this.#waitForAdmission(pending, true),
      );
    }
    return true;
  }

  /** Whether the read may see something else now than it did at the applied LSN `since`. */
  #changedSince({ read: { request, args } }: PendingRead, sinceLsn: number): boolean {
    const { stateMachine } = this.#replica;
    if (stateMachine.applied.lsn === sinceLsn) return false;
    // A snapshot does not say what happened before it: SWAPDB, for example, changes no row's version.
    return sinceLsn < this.#snapshotLsn || stateMachine.reads.changedSince(request.spec, request.slot, args, sinceLsn);
  }

  /** The progress of an expensive read-only transaction. It starts again if something that it reads has changed. */
  #slicesOf(pending: PendingRead, clockMs: number): SlicedRead | undefined {
    const { stateMachine } = this.#replica;
    if (pending.read.request.spec.commandsIn === undefined) return undefined;
    const { lsn } = stateMachine.applied;
    const sinceLsn = pending.slicesLsn;
    pending.slicesLsn = lsn;
    if (pending.slices !== undefined) {
      if (!this.#changedSince(pending, sinceLsn)) return pending.slices;
      coverageProbe("replica: sliced read restarts");
    }
    pending.slicedAttempts += 1;
    // A transaction whose keys keep changing runs in one piece.
    pending.slices =
      pending.slicedAttempts > SLICED_ATTEMPTS_MAX ? undefined : new SlicedRead(this.#node.admission.limits.sliceBytes);
    // No key may expire between the time slices.
    pending.clockMs = clockMs;
    return pending.slices;
  }

  /**
   * Fetches and pins the missing rows, and runs the read again on the state of that later moment. Rows that were in
   * memory the first time may have been evicted by then, so the pins accumulate until all rows are there.
   */
  #fetch(pending: PendingRead): void {
    coverageProbe("replica: read fetches its rows");
    const { stateMachine, keyspace } = this.#replica;
    pending.firstRunLsn ??= stateMachine.applied.lsn;
    pending.restarts = stateMachine.reads.recordCacheMiss?.(pending.restarts);
    this.#awaitingCallback.add(pending);
    keyspace.fetch(stateMachine.reads.missingRows, (pins) => {
      // The read has been rerouted meanwhile.
      if (!this.#awaitingCallback.delete(pending)) return pins.release();
      pending.pinned ??= [];
      pending.pinned.push(pins);
      this.#runOrQueue(pending, this.#nowMs());
    });
  }

  /**
   * Runs a read about keys. It reads a page of keys from the store at some moment after now, and needs no rows in
   * memory.
   */
  #runKeyRead(pending: PendingRead, nowMs: number): void {
    const { request, args } = pending.read;
    // The read may meet any key, so it waits for the batch that holds locks when it arrives, but not for later ones.
    const mayMeetLocks = !pending.stale && pending.awaitedBatch === undefined && request.spec.opcode < Opcode.keyWait;
    if (mayMeetLocks && this.#replica.stateMachine.lockingBatch !== undefined) return this.#waitForUnlock(pending);
    // The time is fixed for the same reason as in `#runWithin`.
    pending.clockMs = Math.min(pending.clockMs ?? nowMs, nowMs);
    this.#awaitingCallback.add(pending);
    this.#keyReads.read(request, args, pending.clockMs, (reply, awaitsLogTime) => {
      // The read has been rerouted meanwhile.
      if (!this.#awaitingCallback.delete(pending)) return;
      if (awaitsLogTime && !pending.stale) return this.#waitForLogTime(pending);
      request.complete(reply);
    });
  }

  #waitForUnlock(pending: PendingRead): void {
    if (!this.#replica.leads) return this.#reroute([unpin(pending)]);
    coverageProbe("replica: read waits for a batch");
    const { applied, lockingBatch } = this.#replica.stateMachine;
    pending.firstRunLsn ??= applied.lsn;
    pending.awaitedBatch = lockingBatch;
    this.#locked.push(pending);
  }

  #waitForLogTime(pending: PendingRead): void {
    if (!this.#replica.leads) return this.#reroute([unpin(pending)]);
    coverageProbe("replica: read waits for log time");
    pending.firstRunLsn ??= this.#replica.stateMachine.applied.lsn;
    this.#awaitingLogTime.push(pending);
    if (this.#awaitingLogTime.length > 1) return;
    const reroute = (): void => this.#reroute(this.#takeAwaitingEntries());
    const complete = (reply: Reply): void => {
      if (reply.type === "error") return reroute();
      // This runs in the middle of an entry. The reads continue when `resume` is called after it.
      this.#resumable = this.#resumable.concat(this.#awaitingLogTime);
      this.#awaitingLogTime = [];
    };
    const request: Request = {
      spec: TIME,
      args: NO_ARGS,
      slot: NO_SLOT,
      redirect: false,
      stale: false,
      complete,
      returnToSender: reroute,
    };
    this.#writer.submitWrite(request, NO_ARGS);
  }

  #reroute(reads: readonly PendingRequest[]): void {
    if (reads.length > 0) this.#node.reroute(this.#replica.group, reads);
  }
}

function unpin(pending: PendingRead): PendingRequest {
  // Most reads have no pins.
  if (pending.pinned !== undefined) for (const pins of pending.pinned) pins.release();
  pending.pinned = undefined;
  return pending.read;
}
