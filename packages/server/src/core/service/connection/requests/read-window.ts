import { CONNECTION_OUTPUT_BYTES_MAX } from "../../../base/index.ts";

/**
 * Limits a client's reads in flight, like TCP's slow start.
 *
 * The size of a reply is unknown until it arrives. A hundred pipelined GETs may return 8 MiB each, but only two such
 * replies can be buffered for a client that does not read. The nodes would produce the others in vain, and then have to
 * read them again.
 *
 * A client therefore starts with one read in flight. The window is the number of replies of the estimated size that fit
 * into the buffer. Each reply halves the estimate, or raises it to that reply's size. With small replies, the window
 * reaches about 2,000 after three round trips.
 */
export class ReadWindow {
  #inFlight = 0;
  #estimatedReplyBytes = CONNECTION_OUTPUT_BYTES_MAX;

  get estimatedReplyBytes(): number {
    return this.#estimatedReplyBytes;
  }

  get mayStart(): boolean {
    return this.#inFlight === 0 || (this.#inFlight + 1) * this.#estimatedReplyBytes <= CONNECTION_OUTPUT_BYTES_MAX;
  }

  /** Records that a read starts, possibly as a repetition. */
  started(): void {
    this.#inFlight += 1;
  }

  completed(replyBytes: number): void {
    this.#inFlight -= 1;
    this.#estimatedReplyBytes = Math.max(this.#estimatedReplyBytes / 2, replyBytes);
  }
}
