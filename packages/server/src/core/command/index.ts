/**
 * command: the command table, as data, and a file per family of commands.
 *
 * Invariants
 * - An opcode names its command for ever: entries in logs, frames between nodes and sessions on disk carry it.
 * - `run` sees the shard and its arguments and nothing else, so every replica that applies the same entries gives the
 *   same replies. It has no effect at all before it has seen every row that it needs.
 * - What `admit` refuses was never replicated. What `run` answers with an error was, and changed nothing.
 * - COMMAND, COMMAND DOCS and docs/use/commands.md come from the table; no second list of commands exists.
 *
 * It does not: know connections (`client/` answers the commands without an opcode), protocols, or where a shard is.
 */
export {
  admit,
  apart,
  arityFits,
  channelsOf,
  checkArguments,
  type KeyPlace,
  keysOf,
  lastKey,
  type ShardOf,
} from "./admit.ts";
export { type Answer, type Answers, Later } from "./answer.ts";
export { readsValues, valueKeysOf } from "./costs.ts";
export { databaseNamed } from "./databases.ts";
export { NUMBER_BYTES_MAX } from "./decimal.ts";
export { alike, defineInternalCommand, type FixedLevel } from "./define.ts";
export { categoriesOf, commandDocs, commandEntry, keysAndFlags } from "./describe.ts";
export {
  crossShard,
  crossSlot,
  type ErrorReply,
  err,
  errorReply,
  INDETERMINATE,
  isCrossing,
  NOT_AN_INTEGER,
  quoted,
  SLOT_NOT_SERVED,
  SYNTAX_ERROR,
  TOO_MUCH_WORK,
  unknownCommand,
  unknownSubcommand,
  VALUES_TOO_LARGE,
  wrongArity,
  wrongForm,
} from "./errors.ts";
export { restrictedScript, scripts } from "./eval.ts";
export { FAMILIES, type Family, type FamilyName } from "./families.ts";
export { INT64_TEXT_BYTES_MAX, parseInt64 } from "./integer-text.ts";
export { levelOf } from "./level.ts";
export { exceedsValues, needsSeveralValues, valuePositions, valuesOf } from "./level-1/values.ts";
export { workOf } from "./level-1/work.ts";
export { monitorLine, ScriptCalls, scriptCallsOf, withScriptCalls } from "./monitor-lines.ts";
export { movedReply } from "./moved-reply.ts";
export { Overlay } from "./overlay.ts";
export { Packed } from "./packed.ts";
export { array, bulk, bulkText, integer, mapOf, replyBytes, verbatim } from "./replies.ts";
export { closeSession, once, openSession } from "./sessions.ts";
export { isDivisible, slotFor, slotOfKey } from "./slots.ts";
export { entriesReady, isForAll } from "./streams/waiting.ts";
export {
  allCommands,
  commandByName,
  commandByOpcode,
  commandsByOpcode,
  findCommand,
  findSubcommand,
  isWrite,
  shardCommandOf,
  transactions,
} from "./table.ts";
export { parseTimeoutMs } from "./timeouts.ts";
export { CostsTogether, costsIn, growthOf, workAtMost } from "./transaction-costs.ts";
export { TransactionEncoder, type Watched } from "./transaction-format.ts";
export * from "./types.ts";
export { lookForEndedFields, removeEndedFields } from "./values/hash-ends.ts";
export { type LengthsAhead, weightOf } from "./weight.ts";
export { word } from "./words.ts";
