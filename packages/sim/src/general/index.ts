/**
 * The run of every profile without a driver. It draws a cluster, workloads, operators and faults from the seed.
 *
 * Invariants
 * - Workloads, operators and faults do not know each other. `configuration.ts` and `profile.ts` state what cannot be combined.
 * - Every run ends with the same checks of the cluster's recovery.
 */
export { USUAL_SIZE } from "./configuration.ts";
export { GeneralRun } from "./run.ts";
