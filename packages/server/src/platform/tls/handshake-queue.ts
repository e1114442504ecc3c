import { MessageChannel } from "node:worker_threads";
import { ADMISSION_LIMITS, type AdmissionControl } from "../../core/execution/admission/index.ts";
import { Lane } from "./lane.ts";
import { TLS_HANDSHAKES_MAX, TLS_HANDSHAKES_PER_ADDRESS_MAX } from "./limits.ts";

/** A handshake whose client has sent its first message. */
export interface QueuedHandshake {
  readonly portName: string;
  readonly address: string;
  /** Starts the handshake. Node.js answers the client's message in a `nextTick` callback. */
  start(): void;
}

const laneOf = ({ portName, address }: QueuedHandshake): string => `${portName} ${address}`;

/**
 * Starts the TLS handshakes of clients in time slices. Answering a client's first message takes a signature, and thus a
 * millisecond or more. If Node.js did that as the messages arrive, a crowd would block the thread for seconds.
 *
 * The handshakes of one address on one port form a lane, and the lanes take turns. A health check therefore does not
 * wait for a crowd on another port or from another host.
 */
export class HandshakeQueue {
  readonly #nowMs: () => number;
  /** The lanes in the order of their next turns. None is empty. */
  readonly #lanes: Map<string, Lane<QueuedHandshake>> = new Map();
  readonly #started: Set<QueuedHandshake> = new Set();
  readonly #startedByAddress: Map<string, number> = new Map();
  /** A slice has been requested, or is running. */
  #isScheduled = false;
  /** A process without admission control, such as the proxy, runs one slice per turn of its loop. */
  #requestSlice: () => void = () => this.#beginSlice();

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** From now on, each slice waits for its turn among a node's other expensive work. */
  runUnder(admission: Pick<AdmissionControl, "enqueue">): void {
    const runTimeSlice = (): true => {
      this.#beginSlice();
      return true;
    };
    this.#requestSlice = () => admission.enqueue({ client: this, runTimeSlice }, true);
  }

  add(handshake: QueuedHandshake): void {
    const name = laneOf(handshake);
    const lane = this.#lanes.get(name) ?? new Lane();
    lane.add(handshake, this.#nowMs());
    this.#lanes.set(name, lane);
    this.#schedule();
  }

  /** Call this when a handshake has ended in any way, whether or not it has started. */
  remove(handshake: QueuedHandshake): void {
    const name = laneOf(handshake);
    const lane = this.#lanes.get(name);
    lane?.delete(handshake);
    if (lane?.oldest === undefined) this.#lanes.delete(name);
    if (!this.#started.delete(handshake)) return;
    const left = (this.#startedByAddress.get(handshake.address) as number) - 1;
    if (left === 0) this.#startedByAddress.delete(handshake.address);
    else this.#startedByAddress.set(handshake.address, left);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#nextLane() === undefined) return;
    this.#isScheduled = true;
    this.#requestSlice();
  }

  /** At most two addresses can be at their limit, so this passes only a few lanes. */
  #nextLane(): Lane<QueuedHandshake> | undefined {
    if (this.#started.size >= TLS_HANDSHAKES_MAX) return undefined;
    for (const lane of this.#lanes.values()) {
      const { address } = lane.oldest as QueuedHandshake;
      if ((this.#startedByAddress.get(address) ?? 0) < TLS_HANDSHAKES_PER_ADDRESS_MAX) return lane;
    }
    return undefined;
  }

  /**
   * The slice runs in the loop's next poll phase, which is where a message arrives. Node.js completes the write of its
   * answer only in the check phase after that. If it read the client's next message earlier, it would close a refused
   * connection without sending the alert, and the client could not tell why.
   */
  #beginSlice(): void {
    const { port1, port2 } = new MessageChannel();
    port1.once("message", () => {
      port1.close();
      this.#continueSlice(this.#nowMs() + ADMISSION_LIMITS.iterationMs);
    });
    port2.postMessage(undefined);
  }

  #continueSlice(endsMs: number): void {
    const nowMs = this.#nowMs();
    const lane = nowMs < endsMs ? this.#nextLane() : undefined;
    if (lane === undefined) {
      this.#isScheduled = false;
      return this.#schedule();
    }
    const handshake = lane.take(nowMs);
    const name = laneOf(handshake);
    this.#lanes.delete(name);
    if (lane.oldest !== undefined) this.#lanes.set(name, lane);
    this.#started.add(handshake);
    this.#startedByAddress.set(handshake.address, (this.#startedByAddress.get(handshake.address) ?? 0) + 1);
    handshake.start();
    // This callback follows the one in which Node.js does the work, so the clock then includes that work.
    process.nextTick(() => this.#continueSlice(endsMs));
  }
}
