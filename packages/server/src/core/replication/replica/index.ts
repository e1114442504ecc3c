/**
 * One member of one Raft group. It turns requests into proposals and ReadIndex rounds, and committed entries into
 * replies.
 *
 * `Replica` follows the Raft role, and passes requests to `ReplicaRequests`. From there:
 * - A write is encoded into an entry by `ProposalBuilder`, and tracked by `Proposals` until its outcome is known.
 *   `Applier` applies the committed entry to the state machine, which produces the reply. A replica that lags reads
 *   its `CommittedEntries` back from the WAL, and `ApplyLag` estimates how long they will take.
 * - A read waits in `ReadIndexQueue` until it is safe to serve. `ReadServer` then runs it on the state machine.
 *
 * `SnapshotTransfers` sends and receives Raft snapshots. `LogHistory` summarizes the log, to detect a split.
 *
 * Invariants
 * - A write is acknowledged only after its entry has been applied here, and so after a quorum has it on disk.
 * - A request is rerouted only if it certainly has had no effect and will have none. An unknown outcome is reported as
 *   INDETERMINATE and is never retried here.
 * - A linearizable read is served only when the replica has applied all entries up to the read index, which is the
 *   leader's commit index at some moment after the read arrived.
 * - Before it serves such a read, the leader proves that no newer leader had replied to any client before the read
 *   arrived. The proof is a ReadIndex round, the term of a follower that has forwarded the read (`confirmsLeader`), or
 *   a valid `ReadLease`. See docs/inside/reads.md.
 * - The writes of one connection keep their order: nothing is proposed while the outcome of a proposal from an older
 *   term is unknown.
 * - An expensive read waits for admission control after its ReadIndex round. After the wait, the read can only see
 *   newer data, so the read stays linearizable.
 * - A follower stores and acknowledges entries without waiting for earlier ones to be applied.
 * - Entries are applied in order, command by command. A command runs when the rows that it needs are in memory.
 * - An exception while a command is applied ends the process before any reply or flush. `FailureTracker` records it.
 * - Once the Raft core has accepted a snapshot, no entry that the snapshot includes is applied.
 * - When the leader builds an entry, it limits how much memory and work applying that entry will take.
 *
 * This folder does not find leaders (`leadership/` and `routing/` do). It neither drives Raft's clock nor writes the
 * WAL: the node does that for all of its replicas.
 */

export { listKeys } from "./all-keys.ts";
export {
  type ApplyFailure,
  applyFailuresFileOf,
  FAILURES_BEFORE_STOP,
  type FailedCommand,
  readApplyFailures,
  stopsReplica,
} from "./apply-failures.ts";
export { ApplyQueue } from "./apply-queue.ts";
export { ApplyRate } from "./apply-rate.ts";
export { BackgroundRounds } from "./background-rounds.ts";
export { BlockedClients } from "./blocked-clients.ts";
export {
  ClusterSnapshotPins,
  FULL_DISK_WRITTEN_BYTES_MAX,
  PINNED_SNAPSHOTS_MAX,
  SNAPSHOT_LEASE_MS,
} from "./cluster-snapshot-pins.ts";
export { CommandCounter } from "./command-counter.ts";
export { type CommandStop, commandAt, FailureTracker } from "./failure-tracker.ts";
export type { HotKey } from "./hot-keys.ts";
export { ShardKeyViews } from "./key-views.ts";
export { LogHistory } from "./log-history.ts";
export { EXPORT_IDLE_MS, MOVE_LIMITS, type MoveLimits } from "./move-limits.ts";
export { Offers } from "./offers.ts";
export type { CopyStatus } from "./outgoing-copies.ts";
export { OverdueCheck } from "./overdue-check.ts";
export { PendingRead } from "./pending-read.ts";
export { ReadIndexQueue } from "./read-index-queue.ts";
export { ReadLease } from "./read-lease.ts";
export { ReadServer } from "./read-server.ts";
export {
  positionWithoutRows,
  type RecoveredReplica,
  type RecoveryPlan,
  recoverGroup,
} from "./recover.ts";
export { RemovalBarrier } from "./removal-barrier.ts";
export { type HostingNode, Replica } from "./replica.ts";
export { ReplicaRequests } from "./replica-requests.ts";
export { SlotExport } from "./slot-export.ts";
export { SlotLoad } from "./slot-load.ts";
export { COPY_FAILURES, type CopyFailure, RecentRate } from "./snapshot-progress.ts";
export { SnapshotTransfers } from "./snapshot-transfers.ts";
export { decodeTransfer, offersSnapshot } from "./transfer-codec.ts";
export type { PendingRequest, ReplyGate, Request, TermConfirmation, TransferHolder } from "./types.ts";
export { type ReplicaView } from "./types.ts";
export { loadLog, unappliedEntriesOf } from "./unapplied-entries.ts";
export { type PinnedPeer, WalPins } from "./wal-pins.ts";
