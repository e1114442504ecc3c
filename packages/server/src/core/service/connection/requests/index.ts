/**
 * requests: one client's commands in flight, and the order of their replies.
 *
 * Redis runs a pipeline one command at a time. Here many commands of a pipeline are in flight at once, so four
 * mechanisms keep their order:
 * 1. Replies can arrive in any order. `ReplyQueue` holds each one back until the earlier replies are encoded.
 * 2. Reads skip the Raft log, so a read and a write could overtake each other. `ShardOrder` never lets both be in
 *    flight to the same shard. To spare a request that wait, `PathChooser` may send it along the path of the earlier
 *    ones: a read is logged, or a request joins others at the coordinator.
 *    With `ordered-pipelines slot`, `SlotOrder` decides which requests conflict with a cross-shard request.
 * 3. The node may have to retry a read, for example after a change of leader. The retry could see newer data than a
 *    later read has seen. `ReplyQueue` therefore drops the replies of the later reads, and repeats those reads.
 * 4. A shard cannot run a request if one of its keys is locked by a cross-shard transaction, or belongs to another
 *    shard. The shard then escalates the request. `EscalatedRequests` sends such requests again
 *    in the order of the commands: to the shard once the lock is released, or else to the coordinator.
 *
 * Invariants
 * - A request changes its state only as `request-state.ts` allows. All counts of requests follow from those changes.
 * - A client never sees the internal reply with which a shard escalates a request.
 * - The output that is buffered for a client that does not read is bounded. If a read's reply does not fit, the reply
 *   is dropped and the read is repeated later.
 *
 * It does not: parse commands, or send them to shards.
 */
export type { ClientSocket } from "./client-socket.ts";
export { EscalatedRequests } from "./escalated-requests.ts";
export {
  InFlightRequest,
  QueuedReply,
  type RequestOwner,
  SEVERAL_SHARDS,
  spansShards,
  TO_COORDINATOR,
} from "./in-flight-request.ts";
export { Lane, proxiedAddressOf } from "./lane.ts";
export { PendingLocalCommand } from "./pending-local-command.ts";
export { CONNECTION_OUTPUT_BYTES_PAUSE, ReplyQueue } from "./reply-queue.ts";
export { RequestCounts, RequestState } from "./request-state.ts";
export { RewrittenRequest } from "./rewritten-request.ts";
export { ShardOrder } from "./shard-order.ts";
export { SlotOrder } from "./slot-order.ts";
