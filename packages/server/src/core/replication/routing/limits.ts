/** Limits that several files of this folder share. Times are in milliseconds. */

import {
  COORDINATED_MS_MAX,
  encodedBytesOf,
  isLargeRequest,
  type LargeRequestLimits,
  REQUEST_MS_MAX,
} from "../../base/index.ts";

/** A request to the coordinator may wait in the coordinator's queue, so its timeout is longer by this much. */
export const COORDINATOR_QUEUE_MS: number = COORDINATED_MS_MAX - REQUEST_MS_MAX;

/**
 * If no forwarded command of a shard has been answered for this long, all are sent again, because a message may have
 * been lost. This timer and the next are the last resort, and do not run while a link is full (`FullLinks`).
 */
export const FORWARD_RETRY_MS = 2_000;
/**
 * A command counts as lost, and is sent again, when a command that was sent this much later has been answered. This is
 * longer than FORWARD_RETRY_MS, because small replies routinely overtake large ones.
 */
export const FORWARD_OVERTAKEN_MS = 5_000;
/**
 * The same for the writes of a session, whose replies are small and mostly in order. With sparse writes, FORWARD_RETRY_MS
 * comes on top, and a lost reply must cost less than 5 s in all.
 */
export const SESSION_OVERTAKEN_MS = 2_500;

/**
 * The size with which a request counts against the limits for waiting and forwarded requests. A large request, which is
 * sent in parts, counts only as one part, because its full size would exhaust those limits. The input limits of the
 * client's node already bound the memory of large requests.
 */
export const countedBytesOf = (args: readonly Uint8Array[], limits: LargeRequestLimits): number =>
  isLargeRequest(args, limits) ? limits.partBytes : encodedBytesOf(args) - 4 * args.length;

/** The receiver of a large reply repeats its request if no piece has arrived for this long. */
export const REPLY_PULL_AGAIN_MS = 1_000;
/** Either side gives up the transfer of a large reply when the other has been silent for this long. */
export const REPLY_TRANSFER_SILENCE_MS = 20_000;
