/**
 * requests: one client's commands in flight, and the order of their replies.
 *
 * Invariants
 * - Replies are sent in the order of the commands, whatever order the commands complete in.
 * - A read that may have seen an older state than an earlier read is repeated. So is a read whose reply was too large
 *   to buffer.
 * - Requests that a shard has escalated (handed back without running them) reach the cross-shard coordinator in the
 *   order of the commands.
 * - The output buffered for a client that does not read is bounded.
 *
 * This folder does not parse commands or send them to shards.
 */
export type { ClientSocket } from "./client-socket.ts";
export { EscalatedRequests } from "./escalated-requests.ts";
export { COORDINATOR, InFlightRequest, type RequestOwner } from "./in-flight-request.ts";
export { PendingLocalCommand } from "./pending-local-command.ts";
export { CONNECTION_OUTPUT_BYTES_PAUSE, ReplyQueue } from "./reply-queue.ts";
export { RewrittenRequest } from "./rewritten-request.ts";
export { ShardOrder } from "./shard-order.ts";
