/**
 * Finds out that this node's links to a quorum are unstable or slow, which makes it ineligible to lead
 * (docs/inside/disk-health.md#unstable-and-slow-links).
 *
 * Invariants
 * - A node blames itself only if most of its peers report that they are better off.
 * - A stall of a process, a restart and a full link are no faults of the network.
 * - The verdict never keeps a replica from campaigning, and never makes a node unready.
 */

export { LinkRecord } from "./link-record.ts";
export { type NetworkHealth, NetworkMonitor, networkFindingOf } from "./monitor.ts";
export { ProcessStalls } from "./process-stalls.ts";
