/**
 * The coordinator runs the requests whose keys are in several shards (docs/inside/cross-shard.md). It is the leader of
 * a Raft group that owns no slots. It groups the waiting requests into a cross-shard batch ("batch" in this folder),
 * runs one batch at a time, and commits each by two-phase commit:
 *
 * 1. `BatchAttempt` runs the requests on rows that it fetches, and sends a `prepare` to each shard involved.
 * 2. `CommitProposal` writes the commit record to the log of the coordinator's group, and then replies to the clients.
 * 3. `Participants` sends a `finish` to each shard, which applies or discards the changes and releases its locks.
 *
 * `BatchLoop` drives these steps. Step 1 of a batch may overlap with step 3 of the previous one.
 * Batches also hand slots over to another shard (`SlotMover`) and take cluster
 * snapshots (`ClusterSnapshotTaker`).
 *
 * Invariants
 * - A batch is committed exactly when its commit record is committed in the log of the coordinator's group. Clients get
 *   their results only after that record has been applied. Only a batch of reads that has taken no locks needs no record
 *   (`ReadValidator`).
 * - A batch is aborted in only three cases: its commit record has not been proposed, the record can never be applied,
 *   or a later coordinator has applied its whole log and has found no record.
 * - Every shard that was sent a `lock` or a `prepare` gets a `finish`, from this coordinator or from the next one.
 * - A shard prepares a batch only after it has finished the previous one. The shard itself ensures that.
 * - Writes take effect in the order in which they were submitted.
 *
 * This folder does not run commands (`execution/cross-shard` does), keep locks (each shard's state machine does), or
 * decide which requests need the coordinator (the client's node and the shards do).
 */
export { BatchAttempt } from "./batch-attempt.ts";
export { Coordinator } from "./coordinator.ts";
export { FetchPolicy } from "./fetch-policy.ts";
export { Participants } from "./participants.ts";
export { ReadValidator } from "./read-validator.ts";
export { RecoveryRepair } from "./recovery-repair.ts";
export { CoordinatorSaturation } from "./saturation.ts";
export type { TransferProgress } from "./slot-transfer.ts";
export type { CoordinatorCounts } from "./types.ts";
