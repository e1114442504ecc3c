/**
 * Production nodes (`core/node`, WAL, store, Raft core) as processes on simulated hosts. `faults/` decides when they
 * fail, and `checkers/` checks what is observed here.
 *
 * Invariants
 * - A process may crash at any call to `env`. The calling code is unwound, and nothing of that process runs again. The
 *   host keeps only the disk and the engine's durable rows.
 * - The run fails if a process throws or exits without an injected fault that explains it.
 * - The wrappers between the node and `env` only observe. Deliberate bugs (`Sabotage`) are separate wrappers.
 */

export { drawComparisonLimits } from "./comparisons.ts";
export { SimEnv } from "./env.ts";
export { type HostProxy, SimHost } from "./host.ts";
export type { RecordedDirectory, Sizes } from "./host-options.ts";
export { isAboutSnapshotLease } from "./level-checker.ts";
export { replaceMethods } from "./observed-raft.ts";
export { type CrashKind, PlantedException, SimProcess } from "./process.ts";
export type { CommandOf, Sabotage, Sabotaged } from "./sabotage.ts";
export {
  ESCALATED,
  entryIndexOf,
  LSNS_PER_ENTRY,
  type Lsn,
  lsnAt,
  NO_CHECKS,
  type NodeWatcher,
  nextLsnOf,
  type RowChange,
  storedRow,
} from "./watcher.ts";
