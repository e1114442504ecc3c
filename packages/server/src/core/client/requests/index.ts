/**
 * requests: the commands of one client that are under way, and the order of their replies.
 *
 * Invariants
 * - Replies leave in the order of the commands, whatever order they are answered in.
 * - A read that saw an older state than one before it is read again; so is one whose reply was too much to hold.
 * - What waits for a client that does not read is bounded.
 *
 * It does not: take commands from the input, or give them to shards.
 */
export type { ClientSocket } from "./client-socket.ts";
export { LateReply } from "./late-reply.ts";
export { OpenRequest, type RequestOwner } from "./open-request.ts";
export { CONNECTION_OUTPUT_BYTES_PAUSE, ReplyQueue } from "./reply-queue.ts";
export { RewrittenRequest } from "./rewritten-request.ts";
export { ShardOrder } from "./shard-order.ts";
