import { CONNECTION_OUTPUT_BYTES_MAX } from "../../../base/index.ts";
import { type Reply, replyBytes } from "../../../execution/commands/index.ts";

/**
 * Limits a client's reads in flight, like TCP's slow start. The size of a reply is unknown until it arrives: a hundred
 * pipelined GETs may return 8 MiB each, of which only two can be buffered for a client that does not read. The others
 * would be dropped after the nodes had produced them, and read again. A client therefore starts with one read. It may
 * then have as many reads as could be buffered if every reply were as large as the largest recent one. With small
 * replies, the window reaches thousands after four round trips.
 */
export class ReadWindow {
  #inFlight = 0;
  #likelyBytes = CONNECTION_OUTPUT_BYTES_MAX;

  get mayStart(): boolean {
    return this.#inFlight === 0 || (this.#inFlight + 1) * this.#likelyBytes <= CONNECTION_OUTPUT_BYTES_MAX;
  }

  /** Records that a read starts, possibly as a repetition. */
  started(): void {
    this.#inFlight += 1;
  }

  completed(reply: Reply): void {
    this.#inFlight -= 1;
    this.#likelyBytes = Math.max(this.#likelyBytes / 2, replyBytes(reply));
  }
}
