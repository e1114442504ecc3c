/**
 * The fault schedule: what goes wrong, and when. The mechanisms are in `disk/`, `network/` and `node/`.
 *
 * Invariants
 * - A run's faults are a list of steps that is drawn from the seed before the run starts. Each step has its own random
 *   stream, so omitting one does not change the others.
 * - Only the disks of a minority of each group are corrupted, unless the run is marked as beyond the budget. Everything
 *   else may fail any number of times, on all nodes at once.
 * - After `stop`, only disk corruption remains: all nodes are started, all links work, and all disks respond.
 */
export { Budget } from "./budget.ts";
export type { FaultPlan } from "./fault.ts";
export { Faults } from "./faults.ts";
export { Launcher } from "./launcher.ts";
export { beginLongCommand } from "./process-faults.ts";
export {
  ADDRESS_FAULTS,
  CLOCK_FAULTS,
  CORRUPTION_FAULTS,
  DISK_FAULTS,
  FAULT_KINDS,
  NETWORK_FAULTS,
  PROCESS_FAULTS,
} from "./schedule.ts";
export type { FaultStep } from "./step.ts";
