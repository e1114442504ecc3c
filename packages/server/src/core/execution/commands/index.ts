/**
 * The command table, and the handlers of all commands that run on a shard. Start with `types.ts`, and then read SET in
 * `string.ts` or HSET in `collections/hash.ts`. Each command has one declaration, which `define.ts` turns into a
 * `CommandSpec`, and which `table.ts` lists.
 *
 * Invariants:
 * - An opcode identifies its command for ever, because log entries, messages between nodes and sessions contain it.
 * - A handler sees only the shard and its arguments, so all replicas that apply the same entries produce the same
 *   replies. A handler changes nothing until it has found every row that it needs in memory.
 * - A command that `validateCommand` rejects is never replicated. A write whose handler returns an error has been
 *   replicated, but has changed nothing. The exception is a script that raises an error: its earlier writes remain.
 * - COMMAND, the ACL categories and docs/use/commands.md are derived from the table.
 * - Keyspace notifications (`events/`) follow from a rule in the command's declaration. Recording them changes no
 *   result.
 * - `level-1/` holds the fixed limits with which entries of format level 1 are applied. The cost estimates for
 *   admission control (`costs.ts`) do not depend on it.
 *
 * This folder knows nothing about connections, protocols or the location of shards. Local commands, such as PING and
 * INFO, are declared here too, but their handlers are in `service/`.
 */

export { abortCommand } from "../../storage/btree/index.ts";
export { runHandler } from "./abort.ts";
export { deleteExpiredFields, prefetchExpiredFields } from "./collections/hash-field-ttl.ts";
export { Packer } from "./collections/packer.ts";
export { CONFLICT, conflictAt, isConflict, NEEDS_COORDINATOR, needsCoordinator } from "./coordination.ts";
export { readsValues, valueKeysOf } from "./costs.ts";
export { isKnownToGrowData, mayGrowData, OOM } from "./data-size.ts";
export { databaseNamed } from "./databases.ts";
export { NUMBER_BYTES_MAX } from "./decimal.ts";
export { defineInternalCommand, type FixedLevel } from "./define.ts";
export { hasOtherShards, ONE_SHARD } from "./derived-keys.ts";
export { categoriesOf, commandDocs, commandEntry, keysAndFlags } from "./describe.ts";
export { diskFullError, isKnownToAddData } from "./disk-space.ts";
export { mayBeLong } from "./duration.ts";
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
  SYNTAX_ERROR,
  TOO_MUCH_WORK,
  unknownCommand,
  unknownSubcommand,
  VALUES_TOO_LARGE,
  wrongArity,
  wrongForm,
} from "./errors.ts";
export { restrictedScript, scripts, unwrapRestrictedScript } from "./eval.ts";
export { eventClassesOf, normalizeEventSetting } from "./events/classes.ts";
export { EXPIRED_FIELDS } from "./events/collection-rules.ts";
export { COMMAND_EVENTS_BYTES_MAX, KeyEvents, recorderFor, runCommand } from "./events/recorder.ts";
export { EVICTS, NO_EVENTS } from "./events/rules.ts";
export type { EventSink, KeyEvent, Presence } from "./events/types.ts";
export * from "./exceptions.ts";
export { suspensionSteps } from "./expiry-suspension.ts";
export { FAMILIES, type Family } from "./families.ts";
export { functionDump, functionStats, functions, LIBRARY_NOT_FOUND, repetitionArgument } from "./functions.ts";
export { INT64_TEXT_BYTES_MAX, parseInt64 } from "./integer-text.ts";
export { word } from "./keywords.ts";
export { existsAt, fitsLevel, isWellFormedUpTo, levelOf } from "./level.ts";
export * as level1 from "./level-1/index.ts";
export {
  ALLOW_OOM_FLAG,
  FUNCTION_FLAGS,
  Libraries,
  type Library,
  type LibraryFunction,
  type LibraryStore,
  NO_WRITES_FLAG,
} from "./libraries.ts";
export { isLoggedRead, LOGGED_READ_REPLY_BYTES_MAX, LOGGED_READ_WORK_BYTES_MAX } from "./logged-reads.ts";
export {
  argumentsOfMonitorLine,
  databaseChangesOf,
  monitorLine,
  ScriptCalls,
  scriptCallsOf,
  withDatabaseChanges,
  withScriptCalls,
} from "./monitor-lines.ts";
export { movedReply } from "./moved-reply.ts";
export { AsyncReply, type NodeHandler, type NodeHandlers } from "./node-handler.ts";
export { areUnchanged, decodeObservation, type Observation } from "./observe.ts";
export {
  type FinalReply,
  isRetryableError,
  isUnloggedError,
  noEffectError,
  Outcome,
  type OutcomeKind,
  SLOT_NOT_SERVED,
} from "./outcome.ts";
export { Overlay } from "./overlay.ts";
export { Packed, PackedEntries, PackedItems } from "./packed.ts";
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
} from "./replies.ts";
export { REPLY_MEMORY_FULL, replyLimitText, replyTooLarge, valuesTooLong } from "./reply-errors.ts";
export {
  argumentTooLong,
  commandTooLong,
  largeCommandRefusalOf,
  sizeRefusalOf,
  tooManyArguments,
} from "./request-size.ts";
export { type MigrateOptions, migrateSteps, parseMigrate } from "./serialization/migrate.ts";
export * as smallValue from "./serialization/small-value.ts";
export { closeSession, once, openSession } from "./sessions.ts";
export { isDivisible, selectedDatabase, slotFor, slotOfKey } from "./slots.ts";
export * as stored from "./stored-values.ts";
export { dependsOnTime, entriesReady, servesAllWaiters } from "./streams/blocking.ts";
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
export { parseTimeoutMs } from "./timeouts.ts";
export { CostAccumulator, costsIn, growthOf, workAtMost } from "./transaction-costs.ts";
export { TransactionEncoder, type Watched } from "./transaction-format.ts";
export { maySetTtl } from "./ttl-use.ts";
export * from "./types.ts";
export {
  arityFits,
  channelsOf,
  checkArguments,
  crossKeyError,
  type KeyLocation,
  keysOf,
  lastKeyIndex,
  type ShardOf,
  validateCommand,
} from "./validate.ts";
export { storedTypeOf, valueTypeNamed, valueTypeOfKind } from "./value-types/table.ts";
export { versionOf } from "./watch.ts";
export {
  checkFlushMode,
  databasesToSwap,
  wholeKeyspace,
  wholeKeyspaceCommandOf,
} from "./whole-keyspace.ts";
export { estimatedCostOf, type FutureLengths } from "./write-estimate.ts";
