import { FORWARDS_INFLIGHT_MAX, type LargeRequestLimits, PEER_QUEUE_BYTES_MAX } from "../../base/index.ts";
import type { PendingRequest } from "../replica/index.ts";
import { countedBytesOf } from "./limits.ts";

/**
 * The limit for the arguments of all requests in flight. A link drops messages when its queue is full, so half of the
 * queue is left for message headers.
 */
const IN_FLIGHT_BYTES_MAX: number = PEER_QUEUE_BYTES_MAX / 2;

/** Limits the number and the size of the requests that this node has forwarded and that have no reply yet. */
export class InFlightLimit {
  count = 0;
  #bytes = 0;
  readonly #largeRequests: LargeRequestLimits;

  constructor(largeRequests: LargeRequestLimits) {
    this.#largeRequests = largeRequests;
  }

  get isReached(): boolean {
    return this.count >= FORWARDS_INFLIGHT_MAX || this.#bytes >= IN_FLIGHT_BYTES_MAX;
  }

  add({ args }: PendingRequest): void {
    this.count += 1;
    this.#bytes += countedBytesOf(args, this.#largeRequests);
  }

  remove({ args }: PendingRequest): void {
    this.count -= 1;
    this.#bytes -= countedBytesOf(args, this.#largeRequests);
  }
}
