import type { NodeApi } from "../../node/index.ts";
import type { Receiver } from "./subscriber.ts";

const KIB = 1024;
const MIB = 1024 * 1024;
/**
 * A subscriber with more unread output than this is disconnected. It is the hard limit of Redis'
 * `client-output-buffer-limit pubsub`.
 */
export const SUBSCRIBER_UNREAD_BYTES_MAX: number = 32 * MIB;
/** The soft limit: a subscriber that exceeds it for SUBSCRIBER_UNREAD_SOFT_MS is disconnected. */
export const SUBSCRIBER_UNREAD_BYTES_SOFT: number = 8 * MIB;
/** How long a subscriber may exceed the soft limit. */
export const SUBSCRIBER_UNREAD_SOFT_MS = 60_000;
/** A subscriber is tracked while it has more unread output than this. */
const SUBSCRIBER_UNREAD_BYTES_WATCHED: number = 64 * KIB;
/**
 * The maximum unread output of all tracked subscribers together, if the memory budget allows as much. Above it, the
 * subscriber with the most is disconnected.
 */
export const SUBSCRIBERS_UNREAD_BYTES_MAX: number = 256 * MIB;

interface Unread {
  bytes: number;
  /** The time since which the subscriber has exceeded the soft limit, if it does. */
  sinceMs: number | undefined;
}

/**
 * Enforces the output buffer limits of subscribers: a hard limit, a soft limit, and a limit for all subscribers
 * together. Slow subscribers are disconnected, so a publisher never waits.
 */
export class SubscriberOutputLimits {
  /** The number of subscribers disconnected since the start of the process. */
  closed = 0;
  readonly #node: Pick<NodeApi, "warnRateLimited">;
  readonly #bytesMax: number;
  readonly #watched: Map<Receiver, Unread> = new Map();
  /** The total unread output of the tracked subscribers, as last measured. */
  #bytes = 0;
  #nowMs = 0;

  constructor(node: Pick<NodeApi, "warnRateLimited">, outputBytes: number) {
    this.#node = node;
    this.#bytesMax = Math.min(SUBSCRIBERS_UNREAD_BYTES_MAX, outputBytes);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Must be called after a message was sent to the subscriber. */
  pushed(subscriber: Receiver): void {
    const bytes = subscriber.unsentBytes;
    if (bytes <= SUBSCRIBER_UNREAD_BYTES_WATCHED) return;
    this.#track(subscriber, bytes);
    if (bytes > SUBSCRIBER_UNREAD_BYTES_MAX) this.#close(subscriber, "its unread output exceeded the hard limit");
    while (this.#bytes > this.#bytesMax) this.#closeLargest();
  }

  onTick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const subscriber of this.#watched.keys()) {
      const { unsentBytes } = subscriber;
      if (unsentBytes <= SUBSCRIBER_UNREAD_BYTES_WATCHED) {
        this.forget(subscriber);
        continue;
      }
      const { sinceMs } = this.#track(subscriber, unsentBytes);
      if (sinceMs !== undefined && nowMs - sinceMs >= SUBSCRIBER_UNREAD_SOFT_MS) {
        this.#close(subscriber, "its unread output exceeded the soft limit for too long");
      }
    }
  }

  /** Stops tracking a subscriber that has unsubscribed or caught up. */
  forget(subscriber: Receiver): void {
    const unread = this.#watched.get(subscriber);
    if (unread === undefined) return;
    this.#bytes -= unread.bytes;
    this.#watched.delete(subscriber);
  }

  #track(subscriber: Receiver, bytes: number): Unread {
    let unread = this.#watched.get(subscriber);
    if (unread === undefined) {
      unread = { bytes: 0, sinceMs: undefined };
      this.#watched.set(subscriber, unread);
    }
    this.#bytes += bytes - unread.bytes;
    unread.bytes = bytes;
    if (bytes <= SUBSCRIBER_UNREAD_BYTES_SOFT) unread.sinceMs = undefined;
    else unread.sinceMs ??= this.#nowMs;
    return unread;
  }

  #closeLargest(): void {
    let largest: Receiver | undefined;
    let most = 0;
    for (const [subscriber, { bytes }] of this.#watched) {
      if (bytes <= most) continue;
      most = bytes;
      largest = subscriber;
    }
    if (largest !== undefined)
      this.#close(largest, "the unread output of all subscribers exceeded the limit, and this subscriber had the most");
  }

  #close(subscriber: Receiver, why: string): void {
    const unreadBytes = this.#watched.get(subscriber)?.bytes;
    this.forget(subscriber);
    this.closed += 1;
    const fields = { client: subscriber.publicId, name: subscriber.name, remote: subscriber.socket.remoteAddress };
    // All slow subscribers share one rate-limit key, so a thousand disconnects produce one log line with a count.
    const all = { ...fields, why, unreadBytes, closedSinceStart: this.closed };
    this.#node.warnRateLimited("slow subscriber", "a subscriber that does not read its messages was closed", all);
    subscriber.kill();
  }
}
