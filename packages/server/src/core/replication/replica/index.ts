/**
 * One member of one Raft group. It turns requests into proposals and ReadIndex rounds, and committed entries into
 * replies.
 *
 * Invariants
 * - A write is acknowledged only after its entry has been applied here, and so after a quorum has it on disk.
 * - A request is rerouted only if it certainly has had no effect and will have none. An unknown outcome is reported as
 *   INDETERMINATE and is never retried.
 * - A read is served only when the replica has applied up to its read index. That is the commit index at some moment
 *   after the read arrived, when no newer leader can have replied to a client yet. The proof is a ReadIndex round, the
 *   term of the follower that forwarded the read (`confirmsLeader`), or a `ReadLease`.
 * - The writes of one connection keep their order: nothing is proposed while the outcome of a batch from an older term
 *   is unknown.
 * - An expensive read waits for admission after its ReadIndex round, so the wait can only make its state newer.
 * - Entries are applied in order, command by command. A command runs when its rows are in memory.
 * - Once the Raft core has accepted a snapshot, no entry that the snapshot includes is applied.
 * - The leader limits the memory and the work of applying an entry when it builds the entry.
 *
 * This folder does not find leaders (`leadership/` and `routing/` do). It does not tick or write the WAL: the node
 * does that for all of its replicas.
 */

export { readAllKeys } from "./all-keys.ts";
export type { HotKey } from "./hot-keys.ts";
export { MOVE_LIMITS, type MoveLimits } from "./move-limits.ts";
export { PinnedSnapshots } from "./pinned-snapshots.ts";
export { ReadLease } from "./read-lease.ts";
export { positionWithoutRows, type RecoveryPlan, recoverGroup } from "./recover.ts";
export { type HostingNode, Replica } from "./replica.ts";
export { ReplicaRequests } from "./replica-requests.ts";
export { SlotExport } from "./slot-export.ts";
export { SlotLoad } from "./slot-load.ts";
export type { Request, Rerouted, TermConfirmation, TransferHolder } from "./types.ts";
