import { type Index, type NodeId, TICK_MS } from "../../base/index.ts";

/** The weight of the earlier measurements after each tick in which the replica was busy. */
const DECAY = 0.5;
/** A tick counts as at most this busy, so that one long command or pause is forgotten within a few ticks. */
const TICK_BUSY_MS_MAX = 2 * TICK_MS;
/** The weight of a new measurement in the average latency of a commit. */
const COMMIT_SAMPLE_WEIGHT = 1 / 4;
/** A node counts as a writer if it has sent at least this share of what the busiest node has sent. */
const WRITER_SHARE_MIN = 1 / 4;

/**
 * Measures how many commands a replica applies per ms while it has committed entries. That time includes waiting for
 * rows, for a flush and for the node's other work. A leader also measures how long its commits take, and how many nodes
 * send it writes.
 *
 * The chunks of a move are left out. Each is one command with thousands of rows, and the move sends only one at a time.
 * If they counted, clients would get the smallest budget for as long as the move lasts.
 */
export class ApplyRate {
  /** The average time from proposing an entry until it is committed. */
  commitMs = 0;
  #commands = 0;
  #busyMs = 0;
  /** The same two counts since the last tick. */
  #tickCommands = 0;
  #tickBusyMs = 0;
  /** Defined while committed entries wait to be applied. */
  #busySinceMs: number | undefined;
  #isImporting = false;
  /** The entry whose commit is being timed. */
  #timedIndex: Index | undefined;
  #proposedMs = 0;
  /** The recent writes by the node that has forwarded them. Those of local clients are counted separately. */
  readonly #forwarded: Map<NodeId, { writes: number }> = new Map();
  #localWrites = 0;

  /** Is infinite until a measurable time has passed. */
  get commandsPerMs(): number {
    return this.#busyMs === 0 ? Number.POSITIVE_INFINITY : this.#commands / this.#busyMs;
  }

  /** The number of nodes that share the replica's time, which is at least 1. */
  get writers(): number {
    const counts = [this.#localWrites, ...Array.from(this.#forwarded.values(), ({ writes }) => writes)];
    const least = WRITER_SHARE_MIN * Math.max(...counts);
    return counts.filter((writes) => writes >= least).length;
  }

  countWrite(sender: NodeId | undefined): void {
    if (sender === undefined) return void (this.#localWrites += 1);
    const forwarded = this.#forwarded.get(sender);
    if (forwarded === undefined) this.#forwarded.set(sender, { writes: 1 });
    else forwarded.writes += 1;
  }

  onProposed(index: Index, clock: { monotonicMs(): number }): void {
    // A lower index means that the timed entry has been replaced.
    if (this.#timedIndex !== undefined && this.#timedIndex < index) return;
    this.#timedIndex = index;
    this.#proposedMs = clock.monotonicMs();
  }

  onCommitted(lastIndex: Index, nowMs: number): void {
    this.#busySinceMs ??= nowMs;
    if (this.#timedIndex === undefined || lastIndex < this.#timedIndex) return;
    this.#timedIndex = undefined;
    this.commitMs += COMMIT_SAMPLE_WEIGHT * (nowMs - this.#proposedMs - this.commitMs);
  }

  /**
   * Call this after each time slice. `isDone` says that no committed entry is left, and `hasImported` that the slice
   * has run a chunk of a move, or has waited for its rows.
   */
  onApplied(commands: number, isDone: boolean, nowMs: number, hasImported: boolean): void {
    this.#isImporting = hasImported && !isDone;
    if (!hasImported) {
      this.#tickCommands += commands;
      this.#tickBusyMs += nowMs - (this.#busySinceMs ?? nowMs);
    }
    this.#busySinceMs = isDone ? undefined : nowMs;
  }

  /** Returns whether the replica has applied a command since the last tick. An idle one keeps its results. */
  tick(nowMs: number, hasEntries: boolean): boolean {
    // A snapshot or a configuration change can end the entries outside of a time slice.
    if (!hasEntries) this.#busySinceMs = undefined;
    if (hasEntries) this.onApplied(0, false, nowMs, this.#isImporting);
    else if (this.#tickCommands === 0) return false;
    const hasApplied = this.#tickCommands > 0;
    const share = Math.min(1, TICK_BUSY_MS_MAX / this.#tickBusyMs);
    this.#commands = DECAY * this.#commands + share * this.#tickCommands;
    this.#busyMs = DECAY * this.#busyMs + share * this.#tickBusyMs;
    this.#tickCommands = 0;
    this.#tickBusyMs = 0;
    this.#localWrites *= DECAY;
    for (const [node, forwarded] of this.#forwarded) {
      forwarded.writes *= DECAY;
      if (forwarded.writes < WRITER_SHARE_MIN) this.#forwarded.delete(node);
    }
    return hasApplied;
  }
}
