import type { Index, ReplicaId } from "../../base/index.ts";
import { type CopyFailure, RecentRate, type SnapshotProgress } from "./snapshot-progress.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** The Raft core asks at every heartbeat that the peer answers. After this time, the peer is gone or needs no copy. */
const NEEDED_MS = 3_000;
/** A copy that has not advanced for this long no longer keeps the leadership in place. */
const STALLED_MS = 30_000;
/** It costs little to repeat a copy that is younger than this. */
const CHEAP_MS = 10_000;
/** A peer has caught up when it has the entries that the log had at most this long ago. */
const ROUND_MS = 1_000;

/** The state of a copy, as its leader sees it. The names of these fields are public. See also `SnapshotProgress`. */
export interface CopyStatus {
  /** The receiver. */
  readonly replica: ReplicaId;
  readonly phase: "waiting" | "copying" | "interrupted" | "catching-up";
  readonly bytes: number;
  readonly totalBytes?: number | undefined;
  readonly bytesPerSecond?: number | undefined;
  /** The entries that the receiver lacks while it catches up. */
  readonly entriesLeft?: number | undefined;
  /** The estimated time until the end of the phase. */
  readonly remainingMs?: number | undefined;
  /** Why the copy is interrupted. */
  readonly cause?: CopyFailure | undefined;
}

interface Copy {
  phase: CopyStatus["phase"];
  /** The most recent number of bytes that the peer had. It remains when the snapshot is closed. */
  bytes: number;
  cause?: CopyFailure | undefined;
  neededMs: number;
  begunMs: number;
  advancedMs: number;
  matched: number;
  round?: { readonly last: Index; readonly endMs: number } | undefined;
  /** How fast the peer gains on the log. */
  gain: RecentRate;
}

interface Snapshots {
  progressOf(peer: ReplicaId): SnapshotProgress | undefined;
}

/**
 * Follows a leader's copies during one term. A copy lasts from the moment that a peer needs a snapshot, through any
 * number of transfers, until the peer has caught up from the log.
 */
export class OutgoingCopies {
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  readonly #snapshots: Snapshots;
  readonly #copies: Map<ReplicaId, Copy> = new Map();

  constructor(node: NodeServices, replica: ReplicaView, snapshots: Snapshots) {
    this.#node = node;
    this.#replica = replica;
    this.#snapshots = snapshots;
  }

  get status(): CopyStatus[] {
    return Array.from(this.#copies, ([replica, { phase, bytes, cause, matched, gain }]) => {
      if (phase === "catching-up") {
        const entriesLeft = this.#node.log.last(this.#replica.group) - matched;
        return { replica, phase, bytes, totalBytes: bytes, entriesLeft, remainingMs: gain.msFor(entriesLeft) };
      }
      const { bytes: kept = 0, totalBytes, bytesPerSecond, remainingMs } = this.#snapshots.progressOf(replica) ?? {};
      const details = phase === "copying" ? { bytesPerSecond, remainingMs } : { cause };
      return { replica, phase, bytes: kept, totalBytes, ...details };
    });
  }

  /** Another leader would lack the open snapshot or the pinned entries that a peer needs. */
  get needsThisLeader(): boolean {
    return [...this.#copies].some(
      ([peer, copy]) => this.#advances(copy) || this.#snapshots.progressOf(peer) !== undefined,
    );
  }

  get isAdvancing(): boolean {
    return [...this.#copies.values()].some((copy) => copy.bytes > 0 && this.#advances(copy));
  }

  /** A copy is advancing, and has done too much work to repeat it without need. */
  get isCostlyToRepeat(): boolean {
    return [...this.#copies.values()].some(
      (copy) => this.#advances(copy) && copy.advancedMs - copy.begunMs >= CHEAP_MS,
    );
  }

  #advances({ phase, advancedMs }: Copy): boolean {
    return (phase === "copying" || phase === "catching-up") && this.#node.env.monotonicMs() - advancedMs < STALLED_MS;
  }

  /** The log does not reach back far enough for the peer. */
  needed(peer: ReplicaId): void {
    const neededMs = this.#node.env.monotonicMs();
    const copy = this.#copies.get(peer);
    if (copy === undefined) {
      const times = { neededMs, begunMs: neededMs, advancedMs: neededMs };
      this.#copies.set(peer, { phase: "waiting", bytes: 0, matched: 0, gain: new RecentRate(), ...times });
      return;
    }
    copy.neededMs = neededMs;
    if (copy.phase === "catching-up") this.interrupted(peer, "log-truncated");
  }

  /** The peer has granted a transfer, which continues after `chunks`. */
  granted(peer: ReplicaId, chunks: number): void {
    const copy = this.#copies.get(peer);
    if (copy === undefined) return;
    copy.advancedMs = this.#node.env.monotonicMs();
    if (chunks === 0) {
      if (copy.bytes > 0 && copy.cause !== undefined) this.#node.onCopyRestarted(this.#replica.group, peer, copy.cause);
      copy.bytes = 0;
      copy.begunMs = copy.advancedMs;
    }
    copy.phase = "copying";
    copy.cause = undefined;
  }

  acknowledged(peer: ReplicaId, bytes: number): void {
    const copy = this.#copies.get(peer);
    if (copy === undefined) return;
    copy.bytes = bytes;
    copy.advancedMs = this.#node.env.monotonicMs();
  }

  /** The first cause remains. A peer that refuses a transfer before it has begun is merely busy. */
  interrupted(peer: ReplicaId, cause: CopyFailure): void {
    const copy = this.#copies.get(peer);
    if (copy === undefined || copy.phase === "waiting") return;
    copy.phase = "interrupted";
    copy.cause ??= cause;
  }

  installed(peer: ReplicaId, index: Index): void {
    const copy = this.#copies.get(peer);
    if (copy === undefined) return;
    copy.phase = "catching-up";
    copy.matched = index;
    copy.gain = new RecentRate();
    copy.round = undefined;
    copy.advancedMs = this.#node.env.monotonicMs();
  }

  clear(): void {
    this.#copies.clear();
  }

  tick(): void {
    if (this.#copies.size === 0) return;
    const progress = this.#node.raft.progress(this.#replica.group);
    for (const [peer, copy] of this.#copies) {
      const matched = progress.find((other) => other.peer === peer)?.matched;
      if (matched === undefined || !this.#follow(copy, matched)) this.#copies.delete(peer);
    }
  }

  /** Returns false when the copy is over. */
  #follow(copy: Copy, matched: Index): boolean {
    const { env, log } = this.#node;
    const nowMs = env.monotonicMs();
    if (copy.phase === "copying") return true;
    if (copy.phase === "waiting") return nowMs - copy.neededMs < NEEDED_MS;
    const last = log.last(this.#replica.group);
    if (matched > copy.matched) {
      copy.matched = matched;
      copy.advancedMs = nowMs;
    }
    copy.gain.sample(copy.matched - last, nowMs);
    if (copy.round === undefined || nowMs > copy.round.endMs) copy.round = { last, endMs: nowMs + ROUND_MS };
    return matched < copy.round.last;
  }
}
