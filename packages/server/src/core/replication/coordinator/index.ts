/**
 * The coordinator of requests over several shards (docs/inside/cross-shard.md). The leader of a shard without slots
 * runs them in batches, one batch at a time, and commits each by two-phase commit.
 *
 * Invariants
 * - A batch is committed exactly when its commit record is in the log of the coordinator's group. Clients are answered
 *   only after that record has been applied, even for a batch that changes nothing.
 * - A batch is aborted only before its record is proposed, if the record can never be applied, or by a later coordinator
 *   that has applied all records.
 * - Every shard that was sent a lock or a prepare gets a `finish`, from this coordinator or from the next one.
 * - Writes take effect in the order in which they were submitted.
 *
 * This folder does not run commands (`execution/cross-shard` does), keep locks (each shard's state machine does), or
 * decide which requests need the coordinator (the client's node and the shards do).
 */
export { Coordinator } from "./coordinator.ts";
export { RecoveryRepair } from "./recovery-repair.ts";
export type { TransferProgress } from "./slot-transfer.ts";
export type { CoordinatorCounts } from "./types.ts";
