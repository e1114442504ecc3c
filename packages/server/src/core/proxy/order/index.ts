/**
 * order: keeps an abandoned write from running after a later one. A client that has disconnected, or may be about to,
 * has a *claim* on the keys of its unfinished writes. So has a write in doubt, until it is cancelled. Other writes on
 * those keys wait.
 *
 * Invariants
 * - A write waits only for claims that are older than its client's input, and while it waits, its client has no such
 *   claim itself. So no clients wait for each other.
 * - Without a claim, no key is looked at.
 *
 * It does not: decide when a client needs a claim, or cancel a write.
 */

export { type Footprint, footprintOf, UNKNOWN_FOOTPRINT } from "./footprint.ts";
export { type Claim, WriteOrder } from "./write-order.ts";
