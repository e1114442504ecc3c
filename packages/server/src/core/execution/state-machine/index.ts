/**
 * The state machine of a shard. It applies committed Raft entries to the shard's rows, and produces the replies.
 *
 * Where to start
 * - `shard-state-machine.ts` is the apply loop. It passes each client command to `running/command-runner.ts`, which
 *   calls the command's handler.
 * - The handler reads rows through `rows/row-lookups.ts` and writes them through `rows/row-context.ts`. The pages of a
 *   large value go through `pages/`. `limits/` bounds a command's work, and `cache-misses/` keeps its restarts few.
 * - `reads/shard-reader.ts` runs read-only commands, which are not logged.
 * - `keyspace/` counts and lists the keys, and `notifications/` tells the node about their changes.
 * - `sessions/` recognizes retried writes, and `replies/` encodes replies for sessions and for other nodes.
 * - `features/` holds the replicated features, such as expiry and sessions. A feature has its own log operations
 *   (internal commands in the Raft log), stored state, and background jobs on the leader (`feature.ts`).
 * - `two-phase/` and `moves/` hold a shard's state and messages for cross-shard commits and for moving slots.
 *
 * Terms
 * - A *run* is one attempt to execute a command. After a cache miss, the command *restarts* with a new run.
 * - A *handover* is the two-phase commit that gives a range of slots to another shard (`features/slot-moves.ts`).
 * - A *cluster snapshot* is a view of all shards' keys at one point in time. It is not a Raft snapshot.
 *
 * Invariants
 * - The same entries give the same rows and replies on every replica. Applying uses no clock, no randomness and no
 *   setting. The state machine asks the node only for the cluster's initial assignment of slots, which never changes.
 * - A command is atomic. Its rows, its session, the key counts and the applied position change without yielding to the
 *   event loop, so a flush to the storage engine contains all of these changes or none. At format level 1 (the first
 *   version of the log and storage formats), the whole entry is atomic.
 * - An entry is applied by the rules of the format level that was in force before the entry.
 * - Every row that a command touches is charged, that is, counted against the command's limits, whether or not the row
 *   was cached. A command therefore reaches its limits at the same point on every replica.
 * - A retried command, with the same session and sequence number, takes effect once.
 * - A command that fails produces an error reply, and the next command is applied as usual. An entry that cannot be
 *   decoded stops the replica and is never skipped.
 *
 * This folder does not fetch rows: it reports the missing ones and is called again when they are in memory. It knows
 * nothing of Raft roles, and does not talk to clients.
 */

export type { ShardMessage } from "../scripting/index.ts";
export { type AppliedPosition, AppliedState, initialSystemRows, joiningSystemRows } from "./applied.ts";
export { type ApplyResult, type CacheMiss, ENTRY_APPLIED } from "./apply-result.ts";
export { QueueReadAhead } from "./cache-misses/queue-read-ahead.ts";
export type { RestartTracker } from "./cache-misses/restart-tracker.ts";
export {
  assembledBytesOf,
  type CommandPart,
  CommandSplitter,
  decodeAssembledCommand,
  decodeCommandPart,
} from "./command-parts.ts";
export {
  type DecodedCommand,
  decodeCommandArgs,
  decodeDatabase,
  decodeSequence,
  EntryDecoder,
  EntryEncoder,
  encodeCommandArgs,
  encodeDatabase,
  encodeSequence,
  NO_PIPELINE,
  NO_SESSION,
  PIPELINE_ID_MAX,
  type SessionHeader,
  slotField,
} from "./entry.ts";
export { AccessTable } from "./eviction/access-table.ts";
export { type EvictionCondition, encodeEvictionCondition } from "./eviction/format.ts";
export { BUCKETS, planEviction } from "./eviction/plan.ts";
export type { EvictionPlan, EvictionPolicy, EvictionReport, EvictionServices } from "./eviction/types.ts";
export { InternalRequest, type JobServices, type LeaderJob } from "./feature.ts";
export {
  CHECK_PROGRESS_CODEC,
  type CheckProgress,
  COMPARED_RANGE_CODEC,
  type ComparedRange,
  ComparisonFeature,
  type RowPosition,
} from "./features/comparison.ts";
export { DecisionFeature, type Decisions, RECOVERIES_MAX } from "./features/decisions.ts";
export { EvictionFeature } from "./features/eviction.ts";
export { fieldExpiryOf } from "./features/expiry.ts";
export { LogTimeFeature } from "./features/log-time.ts";
export { LOWERING_CODEC } from "./features/log-time-format.ts";
export { LogTimeRepair } from "./features/log-time-repair.ts";
export { ParticipantFeature } from "./features/participant.ts";
export { encodeLeases } from "./features/read-leases.ts";
export { RecoveryFeature } from "./features/recovery.ts";
export { SessionFeature } from "./features/sessions.ts";
export { SlotMoveFeature } from "./features/slot-moves.ts";
export { stagedPartOf } from "./features/staging.ts";
export { WriteFenceFeature } from "./features/write-fence.ts";
export { forcedTermOf, makeOnlyVoter } from "./forced-term.ts";
export {
  ANNOUNCE,
  CLEAR_KEYS,
  CLIENT_SESSION_CLOSE,
  CLIENT_SESSION_OPEN,
  CLUSTER_SNAPSHOT_STEP,
  COMPARE_PROGRESS,
  COMPARE_RANGE,
  DECIDE,
  DESCRIBE_SHARD,
  END_RECOVERY,
  EVICT_KEY,
  FETCH,
  FINISH,
  IMPORT_ROWS,
  IMPORT_ROWS_DENY_OOM,
  LOCK,
  MAP_VERSION,
  MEMBERS,
  operationTraits,
  PREPARE,
  PREPARE_DENY_OOM,
  RAISE_LEVEL,
  REASSIGN_SLOTS,
  RECORD_PUBLISH,
  REFUSE,
  RELEASE_REPLY,
  SEAL,
  SESSION_OPEN,
  SET_LEASES,
  SWAP,
  TAKE_REPLY,
  TIME,
  USERS,
  VALIDATE,
} from "./internal-commands.ts";
export {
  ALL_DATABASES,
  type BlockingKey,
  CURSOR_IDS_END,
  decodeDatabaseCounts,
  decodeKeyOffer,
  decodeKeyScanReply,
  decodeKeyScanRequest,
  decodeKeyWait,
  decodeLastSlot,
  EXPORT_ROWS,
  encodeDatabaseCounts,
  encodeKeyOffer,
  encodeKeyScanReply,
  encodeKeyScanRequest,
  encodeKeyWait,
  encodeLastSlot,
  isValidKeyRead,
  KEY_SCAN,
  KEY_WAIT,
  type KeyScanReply,
  type KeyScanRequest,
  keyReadOf,
  LAST_BATCH,
  NO_POLL_ID,
  RANDOM_KEY,
  SHARD_KEYS,
  SLOT_KEYS,
  SLOT_LOAD,
  SLOT_STATS,
  SNAPSHOT_FLUSH,
  SNAPSHOT_OPEN,
  SNAPSHOT_READ,
  WITHOUT_SIZES,
} from "./key-reads.ts";
export { KeylessStateMachine } from "./keyless-state-machine.ts";
export { Databases } from "./keyspace/databases.ts";
export { ShardKeyHistory } from "./keyspace/key-history.ts";
export { KeyspaceStatistics } from "./keyspace/keyspace-statistics.ts";
export { LISTED_LONG_KEYS_BYTES_MAX, longKeyBytesOf } from "./keyspace/listed-keys.ts";
export {
  type KeyList,
  type KeysToList,
  LISTING_BYTES_TARGET,
  ListedSlots,
  NO_SLOT_KEYS,
  packSlotKeys,
  type SlotKeys,
  type SlotListing,
  type SlotsToList,
  type StoredPage,
  slotKeysBytes,
} from "./keyspace/listed-slots.ts";
export { decodeLevel, encodeLevel, LevelState } from "./level-state.ts";
export { boundedReadLimitsOf, needsOrdinaryRead, runBoundedRead, runBoundedWrite } from "./limits/bounded-read.ts";
export { COMMAND_LIMITS, type CommandLimits } from "./limits/command-limits.ts";
export { limitsWithShare, memoryShareOf, readLimitsWithShare, WHOLE_SHARE } from "./limits/memory-share.ts";
export * from "./moves/export-format.ts";
export {
  type OwnedRange,
  SLOT_REPORT_CODEC,
  type SlotReport,
  TRANSFER_STEP_CODEC,
  type TransferStep,
  versionOffsetOfEpoch,
} from "./moves/format.ts";
export { SLOTS_ROW, SlotOwnership } from "./moves/ownership.ts";
export * from "./moves/recovery-format.ts";
export { SEAL_CODEC } from "./moves/seal.ts";
export { RANDOM_BASE_MIN, sessionIdOfBase } from "./moves/session-merge.ts";
export {
  decodeSlotLoads,
  decodeSlotStats,
  encodeSlotLoads,
  encodeSlotStats,
  type SlotLoadReport,
  type SlotStats,
} from "./moves/slot-stats.ts";
export type { SlotSource } from "./moves/source.ts";
export { newShardRows } from "./new-shard.ts";
export { type ChangeObserver, NO_WRITER, type WriterId } from "./notifications/change-observer.ts";
export { readKeyEvents, writeKeyEvents } from "./notifications/key-event-format.ts";
export { KeyNotifier } from "./notifications/key-notifier.ts";
export type { ReadyKeyTracker } from "./notifications/ready-keys.ts";
export { readShardMessage, SHARD_MESSAGES_CODEC, writeShardMessage } from "./notifications/shard-messages.ts";
export { isClientCommand, isFromCoordinator, isKeyRead, isSlotRead, Opcode } from "./opcodes.ts";
export { PageGarbage } from "./pages/page-garbage.ts";
export { fillPageName, PAGE_NAME_BYTES, pageNumberOf, valueIdOfPage } from "./pages/page-names.ts";
export type { OldPages } from "./pages/shard-pages.ts";
export { type CommandKeyspace, type PageBudget, ShardPages } from "./pages/shard-pages.ts";
export * from "./reads/cluster-snapshot-format.ts";
export { DocumentSource, hasPages, isOfType, type Moment, ttlOf, valueIdOf } from "./reads/document-source.ts";
export * from "./reads/key-view-format.ts";
export * from "./reads/search-reads.ts";
export { decodeReply, encodeReply } from "./replies/reply.ts";
export { piecesOf, ReplyAssembler } from "./replies/reply-pieces.ts";
export { withoutPlaceholderExpiry } from "./rows/placeholder-expiry.ts";
export { RowContext } from "./rows/row-context.ts";
export { RowLookups } from "./rows/row-lookups.ts";
export type { CommandGate, LoggedCommand } from "./running/command-gate.ts";
export { CommandRunner } from "./running/command-runner.ts";
export { SlicedRead, SlicedTransaction } from "./running/sliced-transaction.ts";
export {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  decodeSessionNumber,
  encodeSessionNumber,
  SEQUENCE_AHEAD_MAX,
} from "./sessions/client-sessions.ts";
export { NodeSessions, SESSION_ERROR, SESSION_LIMITS, type SessionLimits } from "./sessions/node-sessions.ts";
export { REPLY_ROOM_LIMITS, type ReplyRoomLimits } from "./sessions/reply-room.ts";
export { ShardStateMachine } from "./shard-state-machine.ts";
export { decodeTerms, encodeTerms, HISTORY_TERMS_MAX, type HistorySummary, type TermRecord } from "./term-records.ts";
export {
  NO_CHANGES,
  ScriptAction,
  type ScriptChange,
  type SessionReply,
  type ShardChanges,
  type ValueChange,
} from "./two-phase/changes.ts";
export { tryDecode } from "./two-phase/decode-argument.ts";
export * from "./two-phase/fetch-format.ts";
export { LockingBatch } from "./two-phase/locking-batch.ts";
export * from "./two-phase/operations.ts";
export { ValidationRun } from "./two-phase/validation.ts";
export * from "./two-phase/validation-format.ts";
export { type BatchId, compareBatchIds, NO_BATCH, readBatchId, type SlotKey } from "./two-phase/wire.ts";
export type { ReplySink, ShardLimits, StateMachine } from "./types.ts";
export { putVoteOnlyRows, VoteOnlyStateMachine, walKeptAfter } from "./vote-only-state-machine.ts";
