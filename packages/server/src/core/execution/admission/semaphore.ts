/** A request gives up after it has waited this long for a permit, even if the queue is moving. */
export const PERMIT_WAIT_MS_MAX = 600_000;
/**
 * The limit for a client that has closed its side. It may still read, as `nc` does. But a client that has timed out
 * looks the same, and its retries must not fill the queue and use up the node's connections.
 */
const HALF_CLOSED_WAIT_MS_MAX = 10_000;

/** A request that needs a permit. At most one of `start` and `giveUp` is called for each `acquire`. */
export interface PermitRequest {
  /** Whether the request should leave the queue, for example because the client has disconnected. */
  isUnwanted(): boolean;
  /** Whether the client has closed its side of the connection. */
  mayBeUnwanted?(): boolean;
  /** The request has a permit now, and must release it. */
  start(): void;
  /** The request has left the queue, because it is unwanted or has waited too long. */
  giveUp(): void;
}

/** The memory that the replies of the requests will need. */
interface Memory {
  readonly isFull: boolean;
  readonly isStuck: boolean;
}

/**
 * Limits how many requests build a reply at once. The others wait in the order of their arrival. The queue pauses while
 * the memory for replies is full, so that it does not produce replies faster than clients read them. Its length is
 * bounded by the limits on connections and on commands in flight.
 *
 * A holder must never wait for its client, or for a request that may need a permit of the same semaphore.
 */
export class Semaphore {
  readonly #permits: number;
  readonly #memory: Memory;
  readonly #holders: Set<PermitRequest> = new Set();
  /** The waiting requests, oldest first, each with the time of the first tick that has seen it. */
  readonly #waiting: Map<PermitRequest, number | undefined> = new Map();
  #isAdvancing = false;

  constructor(permits: number, memory: Memory) {
    this.#permits = permits;
    this.#memory = memory;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether a new request would have to wait. */
  get isBusy(): boolean {
    return this.hasWaiters || this.#holders.size >= this.#permits;
  }

  /** Like `acquire`, but even a free permit is granted only when the memory has room. */
  enqueue(request: PermitRequest): void {
    this.#waiting.set(request, undefined);
    this.advance();
  }

  /** The request may start before this returns. */
  acquire(request: PermitRequest): void {
    if (this.isBusy) this.#waiting.set(request, undefined);
    else this.#start(request);
  }

  /** Frees the request's permit or its place in the queue, if it has one. Others may start before this returns. */
  release(request: PermitRequest): void {
    this.#waiting.delete(request);
    if (this.#holders.delete(request)) this.advance();
  }

  /**
   * If the memory has had room since the last tick, one request starts even if it is full again. Reads that do not use
   * this queue could otherwise always take the room first.
   */
  tick(nowMs: number, hadRoom: boolean): void {
    if (!this.hasWaiters) return;
    for (const [request, sinceMs] of this.#waiting) {
      const waitMsMax = request.mayBeUnwanted?.() === true ? HALF_CLOSED_WAIT_MS_MAX : PERMIT_WAIT_MS_MAX;
      if (request.isUnwanted() || this.#memory.isStuck || nowMs - (sinceMs ?? nowMs) >= waitMsMax) {
        this.#waiting.delete(request);
        request.giveUp();
      } else if (sinceMs === undefined) this.#waiting.set(request, nowMs);
    }
    this.advance(hadRoom);
  }

  /** Starts the requests whose turn has come. An owner without ticks calls this when it has freed memory. */
  advance(hadRoom = false): void {
    // A request can finish inside `start`, and a long queue of those would overflow the stack.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    let ignoresMemory = hadRoom;
    for (const request of this.#waiting.keys()) {
      if (this.#holders.size >= this.#permits || (this.#memory.isFull && !ignoresMemory)) break;
      ignoresMemory = false;
      this.#waiting.delete(request);
      if (request.isUnwanted()) request.giveUp();
      else this.#start(request);
    }
    this.#isAdvancing = false;
  }

  #start(request: PermitRequest): void {
    this.#holders.add(request);
    request.start();
  }
}
