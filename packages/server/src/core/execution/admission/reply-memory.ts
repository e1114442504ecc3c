import {
  KIB,
  type MemoryBudget,
  MIB,
  REPLY_BYTES_MAX,
  REPLY_OBJECT_BYTES,
  REPLY_OBJECTS_MAX,
} from "../../base/index.ts";
import { Semaphore } from "./semaphore.ts";

/** How large replies are handled. The simulator lowers these limits so that short runs reach them. */
export interface LargeReplyLimits {
  /**
   * A reply above this size, as measured by `replyBytes`, is large. It is sent and stored in pieces. This limit and the
   * next three decide how entries are applied, so they must be the same on all replicas and can never change.
   */
  readonly largeBytes: number;
  readonly pieceBytes: number;
  /** Below level 10, the total size of the large replies that one shard keeps. The newest is kept whatever its size. */
  readonly keptBytesMax: number;
  /** How long a shard keeps such a reply at most, in log time. */
  readonly keptMs: number;
  /** The soft limit of `ReplyMemory`. */
  readonly memoryBytesMax: number;
  /** The largest reply that this node builds for a read or receives for one. */
  readonly readBytesMax: number;
}

export const LARGE_REPLY_LIMITS: LargeReplyLimits = {
  // A value that fits into one row is not large.
  largeBytes: 8 * MIB + 64 * KIB,
  // Encoding or copying a piece takes 0.3 to 10 ms.
  pieceBytes: 1 * MIB,
  keptBytesMax: 256 * MIB,
  keptMs: 300_000,
  memoryBytesMax: 256 * MIB,
  readBytesMax: Number.POSITIVE_INFINITY,
};

/** Adapts the limits that replicas need not agree on to a node's memory budget. */
export const replyLimitsFor = ({ totalBytes, outputBytes }: MemoryBudget): LargeReplyLimits => ({
  ...LARGE_REPLY_LIMITS,
  memoryBytesMax: Math.min(LARGE_REPLY_LIMITS.memoryBytesMax, Math.floor(outputBytes / 2)),
  readBytesMax: Math.floor(totalBytes / 4),
});

/** A client that takes no piece of its reply for this long is disconnected. */
export const REPLY_STALL_MS_MAX = 60_000;
/**
 * Reads stop waiting when the memory has been full for this long, which is longer than a stalled client can hold it.
 */
const REPLY_MEMORY_WAIT_MS_MAX: number = REPLY_STALL_MS_MAX + 30_000;
/** Waiting reads are woken at this interval even if the memory is still full, so that they can give up. */
const WAKE_MS = 500;
/** A client whose read has been postponed keeps its place in the queue for this long. */
const QUEUE_POSITION_KEPT_MS = 5_000;
/** Further KEYS commands wait, because each one scans all shards at once. */
export const KEYS_IN_FLIGHT_MAX = 4;

/**
 * Limits the memory of the large replies that a node holds. A reply is built in one step, so that it shows the state at
 * one log position, and its size is not known in advance. The limit is therefore soft: another reply may be built as
 * long as the total is below it. Three kinds of memory are counted:
 * - `client`: a reply that is being received from another node or sent to a client.
 * - `peer`: a reply that another node has yet to fetch. These never keep this node from receiving, because two nodes
 *   would otherwise wait for each other.
 * - The memory of collectors, which are commands that combine the replies of several shards (`collect`). It never makes
 *   a read wait, because the collectors are waiting for reads themselves.
 */
export class ReplyMemory {
  readonly limits: LargeReplyLimits;
  /** No read may produce a large reply now. */
  isFull = false;
  readonly keysCommands: Semaphore = new Semaphore(KEYS_IN_FLIGHT_MAX, this);
  /** One collector at a time may exceed the limit, so that the oldest of those that did not fit always finishes. */
  readonly overflow: Semaphore = new Semaphore(1, this);
  /** Whether a release has made room since the last tick. */
  #hadRoom = false;
  readonly #bytes = { client: 0, peer: 0 };
  #collectedBytes = 0;
  #waiting: { readonly sinceMs: number; readonly wake: () => void }[] = [];
  readonly #queuePositions: Map<unknown, { readonly sinceMs: number; readonly untilMs: number }> = new Map();
  #nowMs = 0;
  #fullSinceMs = 0;
  #wokenMs = 0;

  constructor(limits: LargeReplyLimits = LARGE_REPLY_LIMITS) {
    this.limits = limits;
  }

  /** The size of all large replies that the node holds. */
  get bytes(): number {
    return this.#bytes.client + this.#bytes.peer + this.#collectedBytes;
  }

  /** Whether commands wait for a permit, and so need regular ticks. */
  get hasWaiters(): boolean {
    return this.keysCommands.hasWaiters || this.overflow.hasWaiters;
  }

  /** Whether the node may start to receive another large reply. */
  get mayReceive(): boolean {
    return this.#bytes.client < this.limits.memoryBytesMax;
  }

  /** The memory has been full for so long that reads should fail instead of waiting. */
  get isStuck(): boolean {
    return this.isFull && this.#nowMs - this.#fullSinceMs >= REPLY_MEMORY_WAIT_MS_MAX;
  }

  /** Writes cannot wait for memory, because they have taken effect. Their replies are bounded by this hard limit. */
  get hardBytesMax(): number {
    return this.limits.memoryBytesMax + REPLY_BYTES_MAX + REPLY_OBJECTS_MAX * REPLY_OBJECT_BYTES;
  }

  take(holder: "client" | "peer", bytes: number): void {
    this.#bytes[holder] += bytes;
    if (this.isFull) return;
    this.isFull = this.#bytes.client + this.#bytes.peer >= this.limits.memoryBytesMax;
    this.#fullSinceMs = this.#nowMs;
  }

  release(holder: "client" | "peer", bytes: number): void {
    this.#bytes[holder] -= bytes;
    this.isFull = this.#bytes.client + this.#bytes.peer >= this.limits.memoryBytesMax;
    this.#fullSinceMs = this.#nowMs;
    if (this.isFull) return;
    this.#hadRoom = true;
    this.#wake();
  }

  /** Whether the other collectors leave room for one that holds `heldBytes` to grow by `bytes`. */
  mayCollect(heldBytes: number, bytes: number): boolean {
    const isLarge = heldBytes + bytes > this.limits.largeBytes;
    return !isLarge || this.#collectedBytes - heldBytes < this.limits.memoryBytesMax;
  }

  /** The collector must call `endCollecting` with the sum of these bytes. */
  collect(bytes: number): void {
    this.#collectedBytes += bytes;
  }

  endCollecting(heldBytes: number): void {
    this.#collectedBytes -= heldBytes;
  }

  /**
   * Calls `wake` once, when the memory is no longer full or after a short time. `wake` may be called inside `release`,
   * so it must only queue work. Reads are woken in the order of `sinceMs`.
   */
  wait(sinceMs: number, wake: () => void): void {
    this.#waiting.push({ sinceMs, wake });
  }

  /**
   * A read that has waited since `sinceMs` is postponed, and its client will send it again. The client keeps its
   * position in the queue, because the read would otherwise start at the end each time, and starve.
   */
  keepQueuePosition(client: unknown, sinceMs: number): void {
    const earliestMs = Math.min(sinceMs, this.#queuePositions.get(client)?.sinceMs ?? sinceMs);
    this.#queuePositions.set(client, { sinceMs: earliestMs, untilMs: this.#nowMs + QUEUE_POSITION_KEPT_MS });
  }

  /** Returns the time that `keepQueuePosition` has recorded, once. */
  takeQueuePosition(client: unknown): number | undefined {
    const position = this.#queuePositions.get(client);
    this.#queuePositions.delete(client);
    return position?.sinceMs;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const [client, { untilMs }] of this.#queuePositions) if (nowMs >= untilMs) this.#queuePositions.delete(client);
    if (nowMs - this.#wokenMs >= WAKE_MS) this.#wake();
    const hadRoom = this.#hadRoom;
    this.#hadRoom = false;
    this.overflow.tick(nowMs, hadRoom);
    this.keysCommands.tick(nowMs, hadRoom);
  }

  #wake(): void {
    this.#wokenMs = this.#nowMs;
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { wake } of waiting.sort((one, other) => one.sinceMs - other.sinceMs)) wake();
  }
}
