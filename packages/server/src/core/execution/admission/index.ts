/**
 * Admission control for a node's expensive work, whatever its source (docs/inside/admission-control.md).
 *
 * Invariants
 * - Cost is either charged where rows are accessed (`CommandContext`) or measured as elapsed time. A command need not
 *   declare its cost in advance, except for how much a write can grow values.
 * - The work of one client runs in order. Among clients, the one that has received the least service runs next.
 * - No queued work starves.
 *
 * This folder knows nothing of commands, rows or connections.
 */

export { AdmissionControl } from "./admission-control.ts";
export type { ScheduledWork } from "./fair-queue.ts";
export * from "./limits.ts";
export { LongSearches, type LongSearchLimits, type Turn, tooManyLongSearches } from "./long-searches.ts";
export * from "./reply-memory.ts";
export { PERMIT_WAIT_MS_MAX, type PermitRequest, Semaphore } from "./semaphore.ts";
export { SlicedTasks, SOCKET_WORK_BYTES, type Task } from "./sliced-tasks.ts";
export { WorkMeter } from "./work-meter.ts";
export { type AdmittedWrite, BUDGET_TICKS, WriteBudget, WriteBudgets } from "./write-budgets.ts";
