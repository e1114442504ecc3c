import type { NodeId } from "sherd/core/base";
import type { Random, World } from "../world/index.ts";

/** A one-directional link between two nodes, with its latency, bandwidth and partition state. */
export class Link {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The probability that a write needs a retransmission, which also holds up the later writes of its connection. */
  packetLoss = 0;
  /** A larger write never arrives, as on a path whose MTU is too small. */
  packetBytesMax: number = Number.POSITIVE_INFINITY;
  /** How many connections and whole messages faults have destroyed. */
  brokenConnections = 0;
  lostMessages = 0;
  /** The open connections whose data will never arrive. */
  readonly stalledConnections: Set<object> = new Set();
  /** For each stalled connection that its sender has closed, whether the other end still waits. */
  readonly halfOpenConnections: (() => boolean)[] = [];
  readonly #world: World;
  readonly #random: Random;
  readonly #latencyMs: readonly [number, number];
  #addedMs = 0;
  #bytesPerMs: number = Number.POSITIVE_INFINITY;
  #blocked = false;
  #waiting: (() => void)[] = [];
  #freeMs = 0;
  readonly #inFlight: Set<() => void> = new Set();

  constructor(world: World, random: Random, from: NodeId, to: NodeId, latencyMs: readonly [number, number]) {
    this.#world = world;
    this.#random = random;
    this.from = from;
    this.to = to;
    this.#latencyMs = latencyMs;
  }

  /** Sets the additional latency and the bandwidth. */
  slow(addedMs: number, bytesPerMs: number): void {
    this.#addedMs = addedMs;
    this.#bytesPerMs = bytesPerMs;
    // Reschedule the data that was queued at the old speed.
    this.#freeMs = 0;
    for (const event of this.#inFlight) this.#world.after(this.#random.between(...this.#latencyMs), event);
  }

  get isSlow(): boolean {
    return this.#addedMs > 0 || Number.isFinite(this.#bytesPerMs);
  }

  get blocked(): boolean {
    return this.#blocked;
  }

  /** Blocks the link. Data in flight and new data wait, because TCP retransmits unacknowledged data. */
  block(): void {
    this.#blocked = true;
  }

  unblock(): void {
    if (!this.#blocked) return;
    this.#blocked = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const arrive of waiting) this.#later(0, arrive);
  }

  /** Delivers reliably, unless the link stays blocked forever. Deliveries may be reordered. */
  carry(bytes: number, arrive: () => void): void {
    this.#later(bytes, () => {
      if (this.#blocked) this.#waiting.push(arrive);
      else arrive();
    });
  }

  /** Delivers a packet that is not retransmitted, so a blocked link loses it. */
  attempt(arrive: () => void): void {
    this.#later(0, () => this.#blocked || arrive());
  }

  #later(bytes: number, event: () => void): void {
    const { nowMs } = this.#world;
    // All connections share the link's bandwidth.
    this.#freeMs = Math.max(this.#freeMs, nowMs) + bytes / this.#bytesPerMs;
    const delayMs = this.#freeMs - nowMs + this.#addedMs + this.#random.between(...this.#latencyMs);
    const arrive = (): void => {
      if (this.#inFlight.delete(arrive)) event();
    };
    this.#inFlight.add(arrive);
    this.#world.after(delayMs, arrive);
  }
}
