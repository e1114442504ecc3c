import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { RunResult } from "../../execution/commands/index.ts";
import type { LockingBatch, RestartTracker, SlicedRead } from "../../execution/state-machine/index.ts";
import type { Pins } from "../../storage/store/index.ts";
import type { PendingRequest, ReplicaView } from "./types.ts";

/** The `ReadServer` that runs a read. */
interface ReadOwner {
  runTimeSlice(pending: PendingRead, workMax: number): boolean;
}

/** The state of a read that `ReadServer` could not answer at once. */
export class PendingRead implements ScheduledWork {
  readonly read: PendingRequest;
  readonly allowStale: boolean;
  /**
   * The applied version when the read first waited for anything other than admission. If the read's keys have changed since
   * then, the client's later requests may have run before it (see `Request.retried`).
   */
  firstRunVersion: number | undefined = undefined;
  /** The time against which the read checks TTLs. It is undefined until an attempt fixes it for all later attempts. */
  clockMs: number | undefined = undefined;
  /** The rows that have been fetched for the read. They stay in the cache until the read is done. */
  pinned: Pins[] | undefined = undefined;
  /** The last cross-shard batch whose locks the read has waited for. */
  awaitedBatch: LockingBatch | undefined = undefined;
  /** The number of times that the read has waited for locks. */
  lockWaits = 0;
  /** Records the read's cache misses, so that a read that keeps missing can load its rows synchronously. */
  restarts: RestartTracker | undefined = undefined;
  /** The progress of a read-only transaction that runs in time slices. */
  slices: SlicedRead | undefined = undefined;
  /** The applied version at which the replies in `slices` were last known to be valid. */
  slicesVersion = 0;
  /** The number of snapshots that the replica had installed when `slices` began. */
  slicesSnapshots = 0;
  /** How often `slices` had to be given up, because the data had changed. */
  slicedRestarts = 0;
  /**
   * Since when the read has been waiting for reply memory. It is set if the read is known or likely to have a large
   * reply, so that it does not run while that memory is full.
   */
  needsMemorySinceMs: number | undefined = undefined;
  readonly owner: ReadOwner;
  /** The seed for random elements in the reply. */
  readonly seed: number;

  constructor(owner: ReadOwner, read: PendingRequest, allowStale: boolean, seed: number) {
    this.owner = owner;
    this.seed = seed;
    this.read = read;
    this.allowStale = allowStale;
  }

  get client(): unknown {
    return this.read.request.client ?? this;
  }

  /** See `StateReader.run`. A read that has lost much work to cache misses keeps all that it reads pinned. */
  run(
    { stateMachine, keyspace }: Pick<ReplicaView, "stateMachine" | "keyspace">,
    clockMs: number,
    workMax: number,
    slices: SlicedRead | undefined,
  ): RunResult {
    const { request, args } = this.read;
    const { seed, restarts, allowStale, pinned } = this;
    const run = (): RunResult =>
      stateMachine.reads.run(request.spec, request.slot, args, clockMs, workMax, seed, slices, restarts, !allowStale);
    return pinned !== undefined && restarts?.isCostly === true ? keyspace.pinningReads(pinned, run) : run();
  }

  runTimeSlice(workMax: number): boolean {
    return this.owner.runTimeSlice(this, workMax);
  }
}

/** Releases the rows that were fetched for the read, and returns its request. */
export function unpin(pending: PendingRead): PendingRequest {
  // Most reads have no pins.
  if (pending.pinned !== undefined) for (const pins of pending.pinned) pins.release();
  pending.pinned = undefined;
  return pending.read;
}
