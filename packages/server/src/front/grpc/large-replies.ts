import { flatItemsOf, isAggregate, itemCountOf, type Reply, replyBytes } from "../../core/execution/commands/index.ts";
import { LARGE_REPLIES_BYTES_MAX, LARGE_REPLY_BYTES_MIN, REPLY_ELEMENTS_MAX, SEND_BYTES_MAX } from "./limits.ts";

/** The part of a call that says when its stream has closed. grpc-js emits `cancelled` then, also after success. */
export interface ClosingCall {
  readonly cancelled: boolean;
  once(event: "cancelled", listener: () => void): unknown;
}

/** Limits the replies of the gRPC port. A reply is one message, which is encoded at once and held until it is sent. */
export class LargeReplies {
  #heldBytes = 0;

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
    if (this.#heldBytes >= LARGE_REPLIES_BYTES_MAX) {
      return `the node is sending ${LARGE_REPLIES_BYTES_MAX} bytes of large replies to other gRPC calls; try again later`;
    }
    this.#heldBytes += bytes;
    call.once("cancelled", () => {
      this.#heldBytes -= bytes;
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
