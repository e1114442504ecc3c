/**
 * Routes each request to the replica that runs it, on this node or another, and brings the reply back.
 *
 * A request passes through these classes, which `Routing` connects:
 * 1. `Router` chooses the route. If the local replica leads, it gets the request.
 * 2. Otherwise `Forwarder` sends the request over the link (the connection between two nodes) to the leader's node.
 * 3. There, `ForwardReceiver` validates the request and passes it to that node's `Router`. A node that does not lead
 *    never forwards a request again. It returns the request to its sender.
 * 4. `ReplyFlowControl` sends the reply back. A reply of many megabytes is only offered, and the client's node fetches
 *    it when it has the memory (`ReplySender` and `ReplyReceiver`).
 *
 * Invariants
 * - Writes that arrive in order for a shard take effect in that order, whichever routes they take. The exception is a
 *   large write (`isLargeRequest`), which later writes may overtake.
 * - A forwarded write takes effect at most once (`session-forwarder.ts`). A retryable error means that the write had no
 *   effect.
 * - A request is not sent again while it or its reply may be waiting for a full link (`full-links.ts`).
 * - The requests that wait for a route are limited in number and size, and they fail when they have waited too long.
 *
 * This folder does not track leaders (`leadership/` does) or run commands (`replica/` does).
 */
export { FINISH_DELAY_MS_MAX, FinishDeferral } from "./finish-deferral.ts";
export { REFUSAL_NOT_LOGGED } from "./forward-receiver.ts";
export { FullLinks } from "./full-links.ts";
export { type LocalReadCompletion, LocalReads, type ReadPart } from "./local-read.ts";
export { Routing, type RoutingCounts } from "./routing.ts";
export { TimeGuard } from "./time-guard.ts";
export { Timeouts } from "./timeouts.ts";
