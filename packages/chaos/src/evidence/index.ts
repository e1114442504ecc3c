/**
 * evidence: records what was wrong in a cluster of real processes, and judges errors and outages by that record.
 *
 * Invariants
 * - The record and the excuses are those of the simulator. Nothing in this package has a list of excused errors.
 * - A stall is evidence only if it was measured outside the nodes' own code, so a node that hangs excuses nothing.
 *
 * This folder injects no faults, and sends no requests of clients.
 */
export { ClusterWatch } from "./cluster-watch.ts";
export { unexplainedOutage } from "./outages.ts";
export { Referee, type Sighting } from "./referee.ts";
export { describeStalls } from "./stalls.ts";
