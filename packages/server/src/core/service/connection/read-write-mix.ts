/** The shares are moving averages over about this many requests. */
const AVERAGED_REQUESTS = 512;
/** A pipeline that stalls less often still sends large batches. */
const STALL_SHARE_MIN = 1 / 128;
/** Every replica runs a logged read, so a connection that mostly reads keeps its reads off the log. */
const WRITE_SHARE_MIN = 1 / 4;
/** Logging ends the stalls, so it is suspended after this many requests, to see whether they return. */
export const LOGGING_REQUESTS = 16_384;
/** A client has stopped pipelining when this many requests in a row have found no other in flight. */
const LONE_REQUESTS_MAX = 4;

/**
 * Recognizes a connection whose reads and writes keep waiting for each other, and which is faster with all its small
 * reads logged. The more shards there are, the less likely a read finds a write to its own shard in flight. It is then
 * not logged, and the next write to that shard stalls the whole connection for a round trip.
 */
export class ReadWriteMix {
  #writeShare = 0;
  #stallShare = 0;
  #loggingRequestsLeft = 0;
  #loneRequests = 0;

  get logsReads(): boolean {
    return this.#loggingRequestsLeft > 0 && this.#writeShare >= WRITE_SHARE_MIN;
  }

  onStarted(isWrite: boolean, isAlone: boolean): void {
    this.#writeShare = decayed(this.#writeShare) + (isWrite ? 1 / AVERAGED_REQUESTS : 0);
    this.#stallShare = decayed(this.#stallShare);
    if (this.#loggingRequestsLeft > 0) this.#loggingRequestsLeft -= 1;
    this.#loneRequests = isAlone ? this.#loneRequests + 1 : 0;
    if (this.#loneRequests >= LONE_REQUESTS_MAX) this.#loggingRequestsLeft = 0;
  }

  /** A read has to wait for logged requests, or a logged request for reads. */
  onStalled(): void {
    this.#loneRequests = 0;
    this.#stallShare += 1 / AVERAGED_REQUESTS;
    if (this.#stallShare >= STALL_SHARE_MIN) this.#loggingRequestsLeft = LOGGING_REQUESTS;
  }
}

/** The result is never a subnormal number, with which arithmetic is slow. */
const decayed = (share: number): number => (share < Number.EPSILON ? 0 : share - share / AVERAGED_REQUESTS);
