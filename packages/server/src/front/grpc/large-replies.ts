import { type PermitRequest, Semaphore } from "../../core/execution/admission/index.ts";
import {
  flatItemsOf,
  isAggregate,
  itemCountOf,
  REPLY_MEMORY_FULL,
  type Reply,
  replyBytes,
} from "../../core/execution/commands/index.ts";
import type { Work } from "./call.ts";
import { LARGE_REPLIES_BYTES_MAX, LARGE_REPLY_BYTES_MIN, REPLY_ELEMENTS_MAX, SEND_BYTES_MAX } from "./limits.ts";

/** The part of a call that says when its stream has closed. grpc-js emits `cancelled` then, also after success. */
export interface ClosingCall {
  readonly cancelled: boolean;
  once(event: "cancelled", listener: () => void): unknown;
}

/** Limits the replies of the gRPC port. A reply is one message, which is encoded at once and held until it is sent. */
export class LargeReplies {
  /** Each call's deadline bounds its wait. */
  readonly isStuck = false;
  readonly #queue: Semaphore = new Semaphore(1, this);
  #heldBytes = 0;

  get isFull(): boolean {
    return this.#heldBytes >= LARGE_REPLIES_BYTES_MAX;
  }

  /**
   * Wraps a read so that it discards a large reply for which there is no room, and runs again in its turn. `mayWait` is
   * called before and after the wait.
   */
  waitingForRoom(read: Work, mayWait: (hasWaited: boolean) => boolean): Work {
    let waiting: PermitRequest | undefined;
    let hasEnded = false;
    const wait = (complete: (reply: Reply) => void): void => {
      const finish = (reply: Reply): void => {
        waiting = undefined;
        complete(reply);
        this.#queue.release(request);
      };
      const request: PermitRequest = {
        isUnwanted: () => !mayWait(true),
        start: () => {
          waiting = undefined;
          read.run(finish);
        },
        giveUp: () => finish(REPLY_MEMORY_FULL),
      };
      waiting = request;
      this.#queue.enqueue(request);
    };
    return {
      ...read,
      run: (complete) =>
        read.run((reply) => (this.#mustWait(reply) && !hasEnded && mayWait(false) ? wait(complete) : complete(reply))),
      stopWaiting: () => {
        hasEnded = true;
        read.stopWaiting?.();
        waiting?.giveUp();
      },
    };
  }

  #mustWait(reply: Reply): boolean {
    if (!this.isFull && !this.#queue.isBusy) return false;
    const bytes = replyBytes(reply);
    return bytes >= LARGE_REPLY_BYTES_MIN && bytes <= SEND_BYTES_MAX;
  }

  /**
   * Returns an error message if the reply is too large to send. An accepted large reply counts toward the limit until
   * its call has closed.
   */
  refusalOf(call: ClosingCall, reply: Reply): string | undefined {
    const bytes = replyBytes(reply);
    if (bytes < LARGE_REPLY_BYTES_MIN || call.cancelled) return undefined;
    if (bytes > SEND_BYTES_MAX || elementsOf(reply) > REPLY_ELEMENTS_MAX) {
      return `the reply exceeds ${SEND_BYTES_MAX} bytes or ${REPLY_ELEMENTS_MAX} elements, which is the limit for gRPC; ask for less at once, or use a Redis client`;
    }
    if (this.isFull) {
      return `the node is sending ${LARGE_REPLIES_BYTES_MAX} bytes of large replies to other gRPC calls; try again later`;
    }
    this.#heldBytes += bytes;
    call.once("cancelled", () => {
      this.#heldBytes -= bytes;
      this.#queue.advance();
    });
    return undefined;
  }
}

/** Counts the elements of a reply, including nested ones. It stops once the count exceeds the limit. */
function elementsOf(reply: Reply): number {
  if (!isAggregate(reply)) return 0;
  let count = itemCountOf(reply);
  if (count > REPLY_ELEMENTS_MAX) return count;
  for (const item of flatItemsOf(reply)) {
    count += elementsOf(item);
    if (count > REPLY_ELEMENTS_MAX) break;
  }
  return count;
}
