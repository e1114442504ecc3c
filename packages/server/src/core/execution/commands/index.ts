/**
 * The command table, and the handlers of all commands that run on a shard. Start with `types.ts`, and then read SET in
 * `families/strings/string.ts` or HSET in `families/hashes/hash.ts`. Each command has one declaration, which
 * `machinery/spec/define.ts` turns into a `CommandSpec`, and which `table.ts` lists.
 *
 * - `families/` has the commands, in one folder for each data type or subject. `families/collections/` has what hashes,
 *   lists, sets and sorted sets share.
 * - `machinery/` has what all families use: declarations (`spec`), `arguments`, `replies`, costs and `limits`, and the
 *   `runtime` in which a handler reads and writes rows.
 * - `value-types/` describes each type of value to the commands that accept any key.
 *
 * Invariants:
 * - An opcode identifies its command for ever, because log entries, messages between nodes and sessions contain it.
 * - A handler sees only the shard and its arguments, so all replicas that apply the same entries produce the same
 *   replies. A handler changes nothing until it has found every row that it needs in memory.
 * - A command that `validateCommand` rejects is never replicated. A write whose handler returns an error has been
 *   replicated, but has changed nothing. The exception is a script that raises an error: its earlier writes remain.
 * - COMMAND, the ACL categories and docs/use/commands.md are derived from the table.
 * - Keyspace notifications (`machinery/events/`) follow from a rule in the command's declaration. Recording them
 *   changes no result.
 * - `machinery/level-1/` holds the fixed limits with which entries of format level 1 are applied. The cost estimates
 *   for admission control (`machinery/limits/costs.ts`) do not depend on it.
 *
 * This folder knows nothing about connections, protocols or the location of shards. Local commands, such as PING and
 * INFO, are declared here too, but their handlers are in `service/`.
 */

export { abortCommand } from "../../storage/btree/index.ts";
export { type AwaitedCommand, awaitReply, parseAwait } from "./awaited-command.ts";
export { closeCollectionReaders } from "./families/collections/collection-reader.ts";
export { Packer, packer } from "./families/collections/packer.ts";
export { peekQueue, type QueueEnd } from "./families/collections/queue-end.ts";
export {
  type ConnectionState,
  LANE_REFUSALS,
  LANE_REPLY_BYTES_MAX,
  type LaneState,
  type LanesView,
  type NodeView,
  type ProxyReport,
  proxyCommands,
  reportText,
  sortedAddresses,
  type Topology,
  VIEW_CONNECTIONS_MAX,
  WAITS_FOR_NODE,
} from "./families/connection/proxy.ts";
export { closeSession, once, openSession } from "./families/connection/sessions.ts";
export { deleteExpiredFields, prefetchExpiredFields } from "./families/hashes/expired-fields.ts";
export { Hash } from "./families/hashes/hash-slow-path.ts";
export { StoredDocument } from "./families/json/stored-document.ts";
export { databaseNamed } from "./families/keys/databases.ts";
export { suspensionSteps } from "./families/keys/expiry-suspension.ts";
export { areUnchanged, decodeObservation, type Observation } from "./families/keys/observe.ts";
export {
  checkFlushMode,
  databasesToSwap,
  wholeKeyspace,
  wholeKeyspaceCommandOf,
} from "./families/keys/whole-keyspace.ts";
export { restrictedScript, scripts, unwrapRestrictedScript } from "./families/scripting/eval.ts";
export {
  functions,
  RestoredLibraries,
  repetitionArgument,
} from "./families/scripting/functions.ts";
export {
  ALLOW_OOM_FLAG,
  FUNCTION_FLAGS,
  Libraries,
  type Library,
  type LibraryFunction,
  type LibraryStore,
  NO_WRITES_FLAG,
} from "./families/scripting/libraries.ts";
export {
  INDEX_DENIED,
  INDEX_EXISTS,
  indexCatalog,
  NO_INDEX_TO_DROP,
  noSuchIndex,
  parseOrError,
  searchError,
} from "./families/search/catalog.ts";
export {
  changesIndex,
  deletesDocuments,
  dropsIndex,
  hasIndexHandler,
  searchCommands,
} from "./families/search/commands.ts";
export { areSameIndexes, indexCalled, isSameIndex, StoredIndex } from "./families/search/stored-index.ts";
export { type MigrateOptions, migrateSteps, parseMigrate } from "./families/serialization/migrate.ts";
export * as smallValue from "./families/serialization/small-value.ts";
export { PRIMARY_NAME } from "./families/server/sentinel.ts";
export { encodeFence, readFence, SET_FENCE } from "./families/server/standby.ts";
export { scoreIn } from "./families/sorted-sets/score.ts";
export {
  dependsOnTime,
  entriesReady,
  groupOfCondition,
  onlyGroupChangedBy,
  servesAllWaiters,
} from "./families/streams/blocking.ts";
export { StreamDryRun } from "./families/streams/dry-run.ts";
export {
  BOUNDED_REPLIES_BYTES_MAX,
  commandNumberOf,
  isWritingScript,
  needsBounds,
  ROUND_LIMIT,
  ROUND_REPLIES_BYTES_MAX,
  WHOLE_ROUND,
} from "./families/transactions/bounded-commands.ts";
export { versionOf } from "./families/transactions/watch.ts";
export { NUMBER_BYTES_MAX } from "./machinery/arguments/decimal.ts";
export { hasOtherShards, ONE_SHARD } from "./machinery/arguments/derived-keys.ts";
export { INT64_TEXT_BYTES_MAX, parseInt64 } from "./machinery/arguments/integer-text.ts";
export { word } from "./machinery/arguments/keywords.ts";
export { isDivisible, selectedDatabase, slotFor, slotOfKey } from "./machinery/arguments/slots.ts";
export { parseTimeoutMs } from "./machinery/arguments/timeouts.ts";
export { TransactionEncoder, type Watched } from "./machinery/arguments/transaction-format.ts";
export {
  arityFits,
  channelsOf,
  checkArguments,
  crossKeyError,
  declaredKeysOf,
  type KeyLocation,
  keysOf,
  lastKeyIndex,
  type ShardOf,
  validateCommand,
} from "./machinery/arguments/validate.ts";
export { eventClassesOf, normalizeEventSetting } from "./machinery/events/classes.ts";
export { EXPIRED_FIELDS } from "./machinery/events/collection-rules.ts";
export {
  isBefore,
  LOSS_MARK,
  nextEventPosition,
  positionAfter,
  withLossMark,
} from "./machinery/events/positions.ts";
export { COMMAND_EVENTS_BYTES_MAX, KeyEvents, recorderFor, runCommand } from "./machinery/events/recorder.ts";
export { EVICTS, NO_EVENTS } from "./machinery/events/rules.ts";
export type { EventPlace, EventPosition, EventSink, KeyEvent, Presence } from "./machinery/events/types.ts";
export * as level1 from "./machinery/level-1/index.ts";
export { readsValues, valueKeysOf } from "./machinery/limits/costs.ts";
export { isKnownToGrowData, mayGrowData, OOM } from "./machinery/limits/data-size.ts";
export { diskFullError, isKnownToAddData } from "./machinery/limits/disk-space.ts";
export { mayBeLong } from "./machinery/limits/duration.ts";
export {
  argumentTooLong,
  commandTooLong,
  largeCommandRefusalOf,
  sizeRefusalOf,
  tooManyArguments,
} from "./machinery/limits/request-size.ts";
export { CostAccumulator, costsIn, growthOf, workAtMost } from "./machinery/limits/transaction-costs.ts";
export { estimatedCostOf, type FutureLengths } from "./machinery/limits/write-estimate.ts";
export { bulkLength, ChunkedBulk } from "./machinery/replies/chunked-bulk.ts";
export { BATCH_AHEAD, isAheadOfClocks, LOG_TIME_AHEAD } from "./machinery/replies/clock-errors.ts";
export {
  CONFLICT,
  conflictAt,
  isConflict,
  isReadOverLimits,
  NEEDS_COORDINATOR,
  needsCoordinator,
  READ_OVER_LIMITS,
} from "./machinery/replies/coordination.ts";
export {
  crossShard,
  crossSlot,
  type ErrorReply,
  err,
  errorReply,
  INDETERMINATE,
  isCrossSlotError,
  NOT_AN_INTEGER,
  quoted,
  quotedName,
  READ_ONLY,
  REDACTED,
  SYNTAX_ERROR,
  TOO_MUCH_WORK,
  unknownCommand,
  unknownSubcommand,
  VALUES_TOO_LARGE,
  wrongArity,
  wrongForm,
} from "./machinery/replies/errors.ts";
export {
  argumentsOfMonitorLine,
  databaseChangesOf,
  monitorLine,
  ScriptCalls,
  scriptCallsOf,
  withDatabaseChanges,
  withoutScriptCalls,
  withScriptCalls,
} from "./machinery/replies/monitor-lines.ts";
export { movedReply } from "./machinery/replies/moved-reply.ts";
export {
  type FinalReply,
  isRetryableError,
  isUnloggedError,
  noEffectError,
  Outcome,
  type OutcomeKind,
  SLOT_NOT_SERVED,
} from "./machinery/replies/outcome.ts";
export { Packed, PackedEntries, PackedItems } from "./machinery/replies/packed.ts";
export {
  type Aggregate,
  array,
  bulk,
  bulkText,
  byProtocol,
  doubleText,
  flatItemsOf,
  integer,
  isAggregate,
  itemCountOf,
  mapOf,
  replyBytes,
  replyMemoryBytes,
  someBulk,
  verbatim,
} from "./machinery/replies/replies.ts";
export { REPLY_MEMORY_FULL, replyLimitText, replyTooLarge, valuesTooLong } from "./machinery/replies/reply-errors.ts";
export { ReplyError, runHandler } from "./machinery/runtime/abort.ts";
export * from "./machinery/runtime/exceptions.ts";
export {
  EMPTY_LAST_PAGE,
  type KeyPage,
  type KeyWrite,
  LISTED_KEY_WORK_BYTES,
  LISTED_KEYS_MAX,
  pageAfterWrites,
  SlotIndex,
} from "./machinery/runtime/key-page.ts";
export { Overlay } from "./machinery/runtime/overlay.ts";
export type { Fencing, WriteFence } from "./machinery/runtime/row-access.ts";
export { defineInternalCommand, type FixedLevel } from "./machinery/spec/define.ts";
export { categoriesOf, commandDocs, commandEntry, keysAndFlags } from "./machinery/spec/describe.ts";
export { FAMILIES, type Family } from "./machinery/spec/families.ts";
export { existsAt, fitsLevel, isWellFormedUpTo, levelOf } from "./machinery/spec/level.ts";
export {
  isLoggedRead,
  LOGGED_READ_OPCODES_FROM,
  LOGGED_READ_REPLY_BYTES_MAX,
  LOGGED_READ_WORK_BYTES_MAX,
  mayBeLogged,
} from "./machinery/spec/logged-reads.ts";
export { AsyncReply, type NodeHandler, type NodeHandlers } from "./machinery/spec/node-handler.ts";
export { maySetTtl } from "./machinery/spec/ttl-use.ts";
export {
  allCommands,
  commandByName,
  commandByOpcode,
  commandsByOpcode,
  findCommand,
  findSubcommand,
  isExec,
  isWrite,
  loggedReadOf,
  observing,
  shardCommandOf,
  transactions,
} from "./table.ts";
export * from "./types.ts";
export * as stored from "./value-types/stored-values.ts";
export { STORED_TYPES, storedTypeOf, valueTypeNamed, valueTypeOfKind } from "./value-types/table.ts";
