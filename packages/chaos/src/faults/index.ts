/**
 * faults: schedules, injects and heals faults.
 *
 * Invariants
 * - The schedule (kinds, nodes, durations and order) depends only on the seed and the options.
 * - No more nodes fail at once than the replication factor tolerates, except when all nodes are killed together.
 * - Every fault is healed, after its duration or when the run stops.
 * - An unexpected exit of a node is a violation, unless its disk was full.
 *
 * This folder does not check what the clients observed.
 */
export { FaultInjector, type InjectedFault } from "./fault-injector.ts";
export { NodeSupervisor } from "./node-supervisor.ts";
export { describeFault, FAULT_KINDS, type FaultKind, schedule } from "./schedule.ts";
