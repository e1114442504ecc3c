import { type Index, type ReplicaId, snapshotKeptMs, type Term } from "../../base/index.ts";
import type { ConfState } from "../../raft/index.ts";
import type { SnapshotReader } from "../../storage/store/index.ts";
import { RecentRate, type SnapshotProgress } from "./snapshot-progress.ts";

const ESTIMATE_INTERVAL_MS = 5_000;

export interface SnapshotPosition {
  readonly index: Index;
  readonly term: Term;
  readonly confState: ConfState;
}

/**
 * The snapshot that a leader reads for one peer. It outlives an interrupted transfer, so that the next transfer can
 * resume at any chunk.
 */
export class OpenSnapshot {
  readonly peer: ReplicaId;
  /** An id that is unique for this replica. The receiver recognizes the snapshot by it. */
  readonly name: number;
  readonly position: SnapshotPosition;
  readonly #reader: SnapshotReader;
  /**
   * The snapshot is closed at this time unless a transfer is running. Every new chunk that the peer acknowledges
   * extends the time.
   */
  untilMs: number;
  #acknowledgedChunks = 0;
  #acknowledgedMs: number;
  #rate: RecentRate = new RecentRate();
  #estimatedBytes: number | undefined;
  #nextEstimateMs = 0;
  /** The number of all chunks, once the last one has been read. */
  #totalChunks: number | undefined;
  /** The number of chunks that have been read. */
  #chunksRead = 0;
  #next = 0;
  /** A chunk is being read, perhaps for a transfer that has ended. */
  #isReading = false;
  #whenIdle: (() => void) | undefined;

  constructor(peer: ReplicaId, name: number, position: SnapshotPosition, reader: SnapshotReader, nowMs: number) {
    this.peer = peer;
    this.name = name;
    this.position = position;
    this.#reader = reader;
    this.#acknowledgedMs = nowMs;
    this.untilMs = nowMs + snapshotKeptMs(0);
  }

  /** The snapshot can no longer be read, so a new one has to be opened. */
  get isLost(): boolean {
    return this.#reader.isLost;
  }

  get acknowledgedChunks(): number {
    return this.#acknowledgedChunks;
  }

  bytesBefore(chunk: number): number {
    return this.#reader.bytesBefore(chunk);
  }

  /** The peer has all that the rate limit has allowed, so it is not idle. */
  throttled(nowMs: number): void {
    this.#acknowledgedMs = nowMs;
  }

  progressAt(nowMs: number): SnapshotProgress {
    const bytes = this.#reader.bytesBefore(this.#acknowledgedChunks);
    const estimate =
      this.#totalChunks === undefined ? this.#estimatedBytes : this.#reader.bytesBefore(this.#totalChunks);
    const totalBytes = estimate === undefined ? undefined : Math.max(estimate, bytes);
    return {
      peer: this.peer,
      bytes,
      totalBytes,
      bytesPerSecond: this.#rate.perSecond,
      remainingMs: totalBytes === undefined ? undefined : this.#rate.msFor(totalBytes - bytes),
      idleMs: nowMs - this.#acknowledgedMs,
    };
  }

  /** Updates the rate and the estimated size. A running transfer calls this at every tick. */
  measure(nowMs: number): void {
    this.#rate.sample(this.#reader.bytesBefore(this.#acknowledgedChunks), nowMs);
    if (nowMs < this.#nextEstimateMs || this.#totalChunks !== undefined) return;
    this.#nextEstimateMs = Number.POSITIVE_INFINITY;
    this.#reader.estimateBytes((bytes) => {
      this.#estimatedBytes = bytes;
      this.#nextEstimateMs = nowMs + ESTIMATE_INTERVAL_MS;
    });
  }

  /** The peer has this many chunks. */
  acknowledged(chunks: number, nowMs: number): void {
    if (chunks <= this.#acknowledgedChunks) return;
    this.#acknowledgedChunks = chunks;
    this.#acknowledgedMs = nowMs;
    this.untilMs = nowMs + snapshotKeptMs(chunks);
  }

  /**
   * Resumes after the chunks that the peer has, and returns their number. Returns 0 if they cannot be from this
   * snapshot.
   */
  resumeAfter(chunks: number): number {
    this.#next = chunks <= this.#chunksRead ? chunks : 0;
    this.#acknowledgedChunks = this.#next;
    this.#rate = new RecentRate();
    return this.#next;
  }

  /** Calls `ready` as soon as `next` may be called. */
  whenIdle(ready: () => void): void {
    const begin = (): void => {
      this.#reader.seek(this.#next);
      ready();
    };
    if (this.#isReading) this.#whenIdle = begin;
    else begin();
  }

  next(done: (chunk: Uint8Array | undefined) => void): void {
    this.#isReading = true;
    this.#reader.next((chunk) => {
      this.#isReading = false;
      const waiting = this.#whenIdle;
      this.#whenIdle = undefined;
      if (waiting !== undefined) return waiting();
      if (chunk === undefined) this.#totalChunks = this.#next;
      else this.#next += 1;
      this.#chunksRead = Math.max(this.#chunksRead, this.#next);
      done(chunk);
    });
  }

  close(): void {
    this.#reader.close();
  }
}
