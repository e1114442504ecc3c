import { CONNECTION_OUTPUT_BYTES_MAX, coverageProbe, type GroupId } from "../../base/index.ts";
import {
  ABORTED,
  isExec,
  noEffectError,
  REPLY_MEMORY_FULL,
  type Reply,
  replyBytes,
} from "../../execution/commands/index.ts";
import {
  isClientCommand,
  isKeyRead,
  Opcode,
  SlicedRead,
  type StateMachine,
} from "../../execution/state-machine/index.ts";
import { type Keyspace, PREFETCH_KEYS_MAX } from "../../storage/store/index.ts";
import type { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import { KeyReads } from "./key-reads.ts";
import { LogTimeWaits, type Writer } from "./log-time-waits.ts";
import type { OverdueCheck } from "./overdue-check.ts";
import { PendingRead, unpin } from "./pending-read.ts";
import type { NodeServices, PendingRequest, ReplicaView } from "./types.ts";

/** What serving reads needs of the replica. */
export interface ServingReplica {
  readonly group: GroupId;
  readonly stateMachine: StateMachine;
  readonly keyspace: Keyspace;
  readonly leads: boolean;
  readonly clusterSnapshots: ClusterSnapshotPins;
  readonly indexes?: ReplicaView["indexes"];
}

/** The clock is read after this many cheap reads. */
export const READS_PER_CLOCK_CHECK = 512;
/**
 * A read-only transaction that runs in time slices restarts when its keys change. After this many attempts it runs
 * without interruption.
 */
const SLICED_ATTEMPTS_MAX = 3;
/**
 * A forwarded read that has waited this long is postponed: its sender is told to send it again. This is shorter than
 * FORWARD_RETRY_MS, after which the sender would assume that the read was lost.
 */
const FORWARDED_WAIT_MS = 1_500;
/**
 * A read that has waited for this many cross-shard batches runs without admission when the last one ends. The next batch
 * may follow at once, so a read that first queued for a time slice might find its keys locked every time.
 */
const LOCK_WAITS_MAX = 3;
/** The assumed size of a reply that was not built. Connections use it to decide how many reads to keep in flight. */
const POSTPONED_READ_BYTES: number = CONNECTION_OUTPUT_BYTES_MAX / 128;

const STILL_LOCKED: Reply = noEffectError(
  "CLUSTERDOWN",
  "The keys are locked by a cross-shard batch, whose coordinator does not answer",
);

/**
 * Runs reads on the local state machine. A linearizable read comes here once its read index has been applied. Most
 * reads are answered at once by `#tryFastPath`. Any other read becomes a `PendingRead`, which is run again from the
 * start after each of these waits:
 * - `#fetch`: the read's rows are not in memory, and are fetched from the engine.
 * - `#waitForAdmission`: the read turned out to be expensive and was preempted. It waits for a time slice from
 *   admission control, and its client's later reads queue behind it.
 * - `#waitForMemory`: the reply is large, and the node's memory for large replies is full (`ReplyMemory`).
 * - `#waitForUnlock`: a cross-shard batch has locked some of the keys.
 * - `#waitForLogTime`: a key has expired by the leader's clock, but not yet by log time (`LogTimeWaits`).
 */
export class ReadServer {
  readonly #node: NodeServices;
  readonly #replica: ServingReplica;
  readonly #keyReads: KeyReads;
  /**
   * The reads that wait for a callback from the store or from `ReplyMemory`. A fetch that meets a corrupt row never
   * calls back, and `takeAll` then reroutes its read.
   */
  #awaitingCallback: Set<PendingRead> = new Set();
  readonly #logTimeWaits: LogTimeWaits;
  /** The reads that wait for a cross-shard batch to release its locks, oldest first. */
  #locked: PendingRead[] = [];
  /** The number of reads that wait for admission. */
  #awaitingAdmission = 0;
  /** A counter that, together with the time, gives each read its random seed. */
  #seed = 0;
  /** The applied version of the last snapshot that was installed. */
  #snapshotVersion = 0;
  #snapshots = 0;

  constructor(node: NodeServices, replica: ServingReplica, writer: Writer) {
    this.#node = node;
    this.#replica = replica;
    this.#keyReads = new KeyReads(node, replica);
    this.#logTimeWaits = new LogTimeWaits(writer, () => this.#reroute(this.#takeAwaitingEntries()));
  }

  /** The number of reads that wait for anything. */
  get size(): number {
    return this.#awaitingCallback.size + this.#logTimeWaits.size + this.#locked.length + this.#awaitingAdmission;
  }

  get hasBlockedClients(): boolean {
    return !this.#keyReads.blockedClients.isEmpty;
  }

  get hasLockedReads(): boolean {
    return this.#locked.length > 0;
  }

  /** Whether reads are still waiting for a cross-shard batch that has finished. */
  get hasUnlockedReads(): boolean {
    return this.#locked.length > 0 && this.#locked[0]?.awaitedBatch !== this.#replica.stateMachine.lockingBatch;
  }

  /** A read that waits for log time is found through the entry that it waits for. */
  hasOverdue(check: OverdueCheck): boolean {
    if (this.size === 0) return false;
    // After a change of leader, the sender of a forwarded read has sent it to the new leader.
    const isAbandoned = ({ request }: PendingRequest): boolean =>
      !this.#replica.leads && (request.returnToSender !== undefined || request.unwanted === true);
    const isOverdue = ({ read }: PendingRead): boolean => check.matches(read) && !isAbandoned(read);
    for (const pending of this.#awaitingCallback) if (isOverdue(pending)) return true;
    if (this.#locked.some(isOverdue)) return true;
    return (
      this.#awaitingAdmission > 0 &&
      this.#node.admission.some((work) => work instanceof PendingRead && work.owner === this && isOverdue(work))
    );
  }

  get isExportingSlots(): boolean {
    return this.#keyReads.exports.isActive;
  }

  /**
   * Answers the reads, or makes them wait. With `allowStale` they accept the local state however old it is, and
   * check TTLs against the local clock.
   */
  serve(reads: readonly PendingRequest[], allowStale: boolean): void {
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
      if (isOutOfTime || !this.#tryFastPath(read, allowStale, nowMs, seed)) {
        const pending = new PendingRead(this, read, allowStale, seed);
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

  /**
   * Admission control calls this to let a read do `workMax` of work. Returns false if the read needs more and stays
   * queued.
   */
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

  /**
   * Fails the reads that have waited too long for locks. Postpones the forwarded reads that have waited long for
   * admission, because their clients may have gone. The sender repeats those that are still wanted.
   */
  tick(nowMs: number, arrivedBeforeMs: number): void {
    this.#keyReads.blockedClients.tick(nowMs, this.#nowMs());
    this.#keyReads.exports.tick(nowMs);
    // Recreate the Set, because V8 would otherwise keep its abandoned hash tables alive (docs/inside/speed.md).
    if (this.#awaitingCallback.size > 0) this.#awaitingCallback = new Set(this.#awaitingCallback);
    for (const pending of this.#takeLocked(({ read }) => read.arrivedMs <= arrivedBeforeMs)) {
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
    if (!this.#logTimeWaits.hasResumable && !this.hasUnlockedReads) return;
    const unlocked = this.#takeLocked(({ awaitedBatch }) => awaitedBatch !== lockingBatch);
    const resumable = this.#logTimeWaits.takeResumable().concat(unlocked);
    const nowMs = this.#nowMs();
    for (const pending of resumable) {
      const hasRun = pending.lockWaits >= LOCK_WAITS_MAX && this.#runWithin(pending, nowMs, Number.MAX_SAFE_INTEGER);
      if (!hasRun) this.#runOrQueue(pending, nowMs);
    }
  }

  /** A snapshot has replaced the state. Reads in flight continue on the new one. */
  stateReplaced(): void {
    this.#snapshots += 1;
    this.#snapshotVersion = this.#replica.stateMachine.applied.nextVersion;
  }

  /** Takes back the reads that need a leader, because this replica no longer leads. */
  takeLinearizable(): PendingRequest[] {
    this.#keyReads.blockedClients.onStepDown();
    return this.#takeAwaitingEntries().concat(this.#takeAwaitingAdmission(({ allowStale }) => !allowStale).map(unpin));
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

  /** Removes and returns the reads that wait for log time or for locks, which both take an entry to resolve. */
  #takeAwaitingEntries(): PendingRequest[] {
    return this.#logTimeWaits.takeAll().concat(this.#locked.splice(0)).map(unpin);
  }

  #nowMs(): number {
    return this.#node.clock.timeMs();
  }

  /**
   * Runs a cheap read, and either answers it or starts to fetch its rows. Returns false, without effect, if the read
   * needs `#runOrQueue`.
   */
  #tryFastPath(read: PendingRequest, allowStale: boolean, nowMs: number, seed: number): boolean {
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
      !allowStale,
    );
    if (stateMachine.reads.isBlockedByLock) return false;
    // An aborted read was either preempted or has missed rows. A completed one may still have to wait for log time.
    if (reply === ABORTED ? stateMachine.reads.wasPreempted : stateMachine.reads.awaitsLogTime && !allowStale)
      return false;
    admission.foregroundLoad.reads += 1;
    if (reply === ABORTED) this.#fetch(new PendingRead(this, read, allowStale, seed));
    else {
      stateMachine.reads.completeRead();
      if (!allowStale) this.#node.slotLoad.countReply(request, reply);
      request.complete(reply);
    }
    return true;
  }

  /** Runs the read with the small amount of work that needs no admission. If that is not enough, the read is queued. */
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

  /**
   * Runs the read, and answers it or starts one of its waits. Returns false, without effect, if the read needs more
   * work than `workMax`.
   */
  #runWithin(pending: PendingRead, nowMs: number, workMax: number): boolean {
    const { stateMachine } = this.#replica;
    const { request } = pending.read;
    if (isKeyRead(request.spec.opcode)) {
      this.#runKeyRead(pending, nowMs);
      return true;
    }
    if (pending.needsMemorySinceMs !== undefined && this.#node.admission.replies.isFull)
      return this.#waitForMemory(pending);
    // Once the time is fixed, every attempt checks TTLs against it. Among a thousand keys or hash fields one may expire
    // at any moment, so a read that took a new time for each attempt might never finish.
    const clockMs = Math.min(pending.clockMs ?? nowMs, nowMs);
    const slices = workMax === Number.POSITIVE_INFINITY ? this.#slicesOf(pending, clockMs) : undefined;
    const { replies } = this.#node.admission;
    const { largeBytes } = replies.limits;
    const isMemoryFull = replies.isFull && isClientCommand(request.spec.opcode);
    // The size of a reply is not known in advance. While the reply memory is full, a read is therefore preempted once
    // it has done the work of a large reply.
    const workAllowed = isMemoryFull ? Math.min(workMax, largeBytes) : workMax;
    const reply = pending.run(this.#replica, clockMs, workAllowed, isMemoryFull ? undefined : slices);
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
    } else if (stateMachine.reads.awaitsLogTime && !pending.allowStale) {
      pending.clockMs = clockMs;
      this.#waitForLogTime(pending);
    } else {
      const { nextVersion } = stateMachine.applied;
      if (this.#changedSince(pending, pending.firstRunVersion ?? nextVersion)) request.retried?.();
      stateMachine.reads.completeRead();
      unpin(pending);
      if (!pending.allowStale) this.#node.slotLoad.countReply(request, reply);
      request.complete(reply);
    }
    return true;
  }

  /** The read's rows are unpinned while it waits. A forwarded read is postponed after FORWARDED_WAIT_MS. */
  #waitForMemory(pending: PendingRead): true {
    coverageProbe("replica: read waits for reply memory");
    const { env, admission } = this.#node;
    const { request, arrivedMs } = unpin(pending);
    const isLate = request.returnToSender !== undefined && env.monotonicMs() - arrivedMs >= FORWARDED_WAIT_MS;
    pending.needsMemorySinceMs ??= admission.replies.takeQueuePosition(request.client) ?? arrivedMs;
    pending.firstRunVersion ??= this.#replica.stateMachine.applied.nextVersion;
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

  /** Whether the read's keys may have changed since the applied version `sinceVersion`. */
  #changedSince({ read: { request, args } }: PendingRead, sinceVersion: number, ignoresExpiry = false): boolean {
    const { stateMachine } = this.#replica;
    if (stateMachine.applied.nextVersion === sinceVersion) return false;
    // Changes from before a snapshot cannot be detected: SWAPDB, for example, changes no row's version.
    return (
      sinceVersion < this.#snapshotVersion ||
      stateMachine.reads.changedSince(request.spec, request.slot, args, sinceVersion, ignoresExpiry)
    );
  }

  /**
   * Returns the progress with which a read-only transaction or a large read continues, or undefined if the read is not run in time
   * slices. The transaction restarts if its keys have changed since its last time slice.
   */
  #slicesOf(pending: PendingRead, clockMs: number): SlicedRead | undefined {
    const { stateMachine } = this.#replica;
    const { spec } = pending.read.request;
    if (!isExec(spec) && spec.runsInSlices !== true) return undefined;
    const { nextVersion } = stateMachine.applied;
    const sinceVersion = pending.slicesVersion;
    pending.slicesVersion = nextVersion;
    // A paused handler refers to the state in which it began. A snapshot can replace that without changing the version.
    if (pending.slices !== undefined && pending.slicesSnapshots === this.#snapshots) {
      // A handler that runs in steps checks the expiry of its keys in its first step.
      if (!this.#changedSince(pending, sinceVersion, !isExec(spec))) return pending.slices;
      coverageProbe("replica: sliced read restarts");
    }
    pending.slicesSnapshots = this.#snapshots;
    // A restart after a cache miss does not count, because it has not lost its progress to a write.
    if (pending.slices !== undefined) pending.slicedRestarts += 1;
    // A transaction whose keys keep changing runs without interruption.
    pending.slices =
      pending.slicedRestarts >= SLICED_ATTEMPTS_MAX
        ? undefined
        : new SlicedRead(this.#node.admission.limits.sliceBytes);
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
    pending.firstRunVersion ??= stateMachine.applied.nextVersion;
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
   * Runs one of the internal reads that `KeyReads` answers, such as a step of SCAN. It sees the state of some later
   * moment, and pins no rows.
   */
  #runKeyRead(pending: PendingRead, nowMs: number): void {
    const { request, args } = pending.read;
    // A scan or a count may include any key, so it waits for the cross-shard batch that holds locks when it arrives,
    // but for a later one only if `KeyReads` asks for that. Scans, counts and RANDOMKEY have the opcodes below
    // `keyWait`, except for the statistics of slots, the reads of indexes and the views of keys.
    const { opcode } = request.spec;
    const seesAllKeys =
      opcode < Opcode.keyWait || opcode === Opcode.slotStats || (opcode >= Opcode.search && opcode <= Opcode.keyView);
    const mayMeetLocks = !pending.allowStale && pending.awaitedBatch === undefined && seesAllKeys;
    if (mayMeetLocks && this.#replica.stateMachine.lockingBatch !== undefined) return this.#waitForUnlock(pending);
    // The time is fixed for the same reason as in `#runWithin`.
    pending.clockMs = Math.min(pending.clockMs ?? nowMs, nowMs);
    this.#awaitingCallback.add(pending);
    this.#keyReads.read(request, args, pending.clockMs, (reply, awaitsLogTime, isBlockedByLock) => {
      // The read has been rerouted meanwhile.
      if (!this.#awaitingCallback.delete(pending)) return;
      if (awaitsLogTime && !pending.allowStale) return this.#waitForLogTime(pending);
      if (isBlockedByLock !== true || pending.allowStale) return request.complete(reply);
      // The batch may have finished while the store was scanning.
      if (this.#replica.stateMachine.lockingBatch === undefined) this.#runKeyRead(pending, nowMs);
      else this.#waitForUnlock(pending);
    });
  }

  #waitForUnlock(pending: PendingRead): void {
    if (!this.#replica.leads) return this.#reroute([unpin(pending)]);
    coverageProbe("replica: read waits for a cross-shard batch");
    const { applied, lockingBatch } = this.#replica.stateMachine;
    pending.firstRunVersion ??= applied.nextVersion;
    pending.awaitedBatch = lockingBatch;
    pending.lockWaits += 1;
    this.#locked.push(pending);
  }

  #waitForLogTime(pending: PendingRead): void {
    if (!this.#replica.leads) return this.#reroute([unpin(pending)]);
    coverageProbe("replica: read waits for log time");
    pending.firstRunVersion ??= this.#replica.stateMachine.applied.nextVersion;
    this.#logTimeWaits.add(pending);
  }

  #reroute(reads: readonly PendingRequest[]): void {
    if (reads.length > 0) this.#node.reroute(this.#replica.group, reads);
  }
}
