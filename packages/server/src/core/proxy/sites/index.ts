/**
 * sites: decides which node the proxy uses, and of which cluster. A *site* is one cluster, with the sessions that the
 * proxy has opened there. `Peers` is the table of its nodes, and `Silence` judges a request that one of them leaves
 * without a reply.
 *
 * Invariants
 * - The proxy leaves a node only for one that has just answered, and that is in a better state.
 * - It uses only nodes with the site's cluster id.
 * - It never uses a standby that has not been promoted, and never returns to a site that it has left unless that site
 *   has been promoted again.
 * - A session has one owner at a time, and returns to the pool only if no attempt is in doubt.
 *
 * It does not: know about clients.
 */

export { Cancellations } from "./cancellations.ts";
export { Inquiry } from "./inquiry.ts";
export type { Peer } from "./peer.ts";
export type { Session } from "./session-pool.ts";
export { Silence } from "./silence.ts";
export { Site } from "./site.ts";
export { type Change, Sites } from "./sites.ts";
export type { Target } from "./target.ts";
