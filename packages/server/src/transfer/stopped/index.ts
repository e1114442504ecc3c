/**
 * stopped: the source of `sherd export --data`, which reads the data directories of stopped nodes. For each shard it
 * takes the most advanced replica, applies that replica's whole log, and then resolves prepared cross-shard batches and
 * assigns slots as `sherd cluster recover` does. The result is the data that a recovery would keep if only these nodes
 * had survived.
 *
 * Invariants
 * - Nothing in a data directory is created, changed or deleted. The log is applied to a scratch store, which links to
 *   the directory's SSTables.
 * - A command that throws ends the replay of its shard, and none of its changes are exported.
 * - Whatever is missing or unreadable is named as left out, so the export is marked as incomplete.
 *
 * It does not: decode values or write files (`data/` does), or contact a node.
 */

export { checkLogs } from "./check-logs.ts";
export { openStoppedNodes } from "./source.ts";
