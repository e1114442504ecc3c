/**
 * routing: sends each call to the shard that serves its key, and retries until the call completes.
 *
 * Invariants
 * - A write that may have taken effect is retried only with its session and sequence number, so that the shard
 *   deduplicates it. Without a session, such a write fails with `Indeterminate`.
 * - Calls to a shard are sent in submission order, on one connection at a time. When a call must be retried, later
 *   calls that have not been sent yet wait for it. Calls whose keys span slots have an order of their own.
 * - Every call completes, with a reply or at its deadline. Queued and in-flight calls are bounded (`limits.ts`).
 *
 * This folder does not know individual commands; `client.ts` and `commands.ts` do.
 */
export { type Args, Call, type Request } from "./call.ts";
export { FORWARD } from "./leader-routes.ts";
export { closedError, Router } from "./router.ts";
