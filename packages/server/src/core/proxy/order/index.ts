/**
 * order: keeps an abandoned write from running after a later one. A client that has disconnected, or may be about to,
 * has a *claim* on the declared keys of its unfinished writes. So has a write in doubt, until it is cancelled. Other
 * writes on those keys wait.
 *
 * Invariants
 * - A write waits only for claims that are older than its client's input, and while it waits, its client has no such
 *   claim itself. So no clients wait for each other.
 * - A claim has one owner, a client or a cancellation, which releases it before it ends.
 * - A script holds up keys that it has not declared only while it is in doubt, and only in its own shard and slots.
 * - Without a claim, no key is looked at.
 *
 * It does not: decide when a client needs a claim, or cancel a write.
 */

export type { Claim } from "./claims.ts";
export { Doubts } from "./doubts.ts";
export { ALL_KEYS, changesDatabases, type Footprint, footprintOf } from "./footprint.ts";
export { WriteOrder } from "./write-order.ts";
