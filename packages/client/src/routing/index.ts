/**
 * Sends each call to the shard that serves its key, and retries until the call completes.
 *
 * Writes are deduplicated with client sessions, as in the Raft dissertation. The client opens a session with each shard
 * and numbers its writes. The shard stores the replies, and answers a retry with the stored reply.
 *
 * Invariants
 * - A write that may have taken effect is retried only with its session and sequence number. Without a session, such a
 *   write fails with `Indeterminate`.
 * - Calls to a shard are sent in submission order, on one connection at a time. When a call must be retried, later
 *   calls that have not been sent yet wait for it. Calls whose keys are in several slots are ordered only among
 *   themselves.
 * - Every call completes, with a reply or at its deadline. Queued and in-flight calls are bounded (`limits.ts`).
 *
 * This folder does not know individual commands; `client.ts` and `commands.ts` do.
 */
export { type Args, Call, type Request } from "./call.ts";
export { FORWARD } from "./leader-routes.ts";
export { closedError, Router } from "./router.ts";
