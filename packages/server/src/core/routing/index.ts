/**
 * routing: the way of each request to the replica that runs it, here or at another node, and of its answer back.
 *
 * Invariants
 * - Writes that came in order to a shard take effect in order, whichever ways they take.
 * - A forwarded write takes effect once (`forward-out.ts`); an error that invites a retry means that nothing happened.
 * - What waits for a way is bounded, and told so when it has waited too long.
 *
 * It does not: know who leads (`leadership/`), or run anything (`replica/`).
 */
export { type RequestCounts, Requests } from "./requests.ts";
