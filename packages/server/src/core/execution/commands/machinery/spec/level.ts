import {
  databaseOf,
  firstLevelOf,
  hasMultiSlotFlag,
  isLargeRequest,
  LARGE_REQUEST_LIMITS,
  LEVEL_1,
  LEVEL_2_REQUEST_LIMITS,
  LEVEL_NEWEST,
  type Level,
  rulesAt,
  type Slot,
} from "../../../../base/index.ts";
import type { CommandSpec } from "../../types.ts";
import { isSplittableTransaction, watchedCountOf } from "../arguments/transaction-format.ts";
import { declaredKeysOf, exceedsKeyLimit, keysOf } from "../arguments/validate.ts";

const hasKeys = ({ keys, keysIn }: CommandSpec): boolean => keys.first > 0 || keysIn !== undefined;

/** Returns the lowest format level at which a log entry may contain the command, including any commands inside it. */
export function levelOf(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): Level {
  let level = spec.commandsIn === undefined ? levelOfOneCommand(spec, args) : spec.level;
  if (exceedsLevel2(spec, args)) level = Math.max(level, firstLevelOf("hasLargeRequests"));
  if (args.some(exceedsKeyLimit) && declaredKeysOf(spec, args).some(exceedsKeyLimit))
    level = Math.max(level, firstLevelOf("allowsDataInScriptKeys"));
  if (databaseOf(slot) > 0) level = Math.max(level, firstLevelOf("hasDatabases"));
  if (hasMultiSlotFlag(slot) && hasKeys(spec)) level = Math.max(level, firstLevelOf("allowsKeysInSeveralSlots"));
  if (spec.commandsIn === undefined) return level;
  if (isSplittableTransaction(args[0] as Uint8Array)) level = Math.max(level, firstLevelOf("limitsTransactionReplies"));
  let commands = 0;
  for (const part of spec.commandsIn(args)) {
    level = Math.max(level, levelOfOneCommand(part.spec, part.args));
    if (part.isBounded === true) level = Math.max(level, firstLevelOf("boundsRounds"));
    commands += 1;
  }
  const { transactionCommandsMax, watchedKeysMax } = LEVEL_2_REQUEST_LIMITS;
  return commands > transactionCommandsMax || watchedCountOf(args[0] as Uint8Array) > watchedKeysMax
    ? Math.max(level, firstLevelOf("hasLargeRequests"))
    : level;
}

/** True if the command is too large for one log entry, or has a key that is too long for older releases. */
function exceedsLevel2(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (isLargeRequest(args, LARGE_REQUEST_LIMITS)) return true;
  return args.some(isLong) && keysOf(spec, args).some(isLong);
}

const isLong = ({ length }: Uint8Array): boolean => length > LEVEL_2_REQUEST_LIMITS.keyBytesMax;

/** Returns the lowest level that has the command and whose rules accept its arguments. */
function levelOfOneCommand({ level, levelWith, check }: CommandSpec, args: readonly Uint8Array[]): Level {
  let lowest = levelWith?.(args) ?? level;
  while (lowest < LEVEL_NEWEST && check?.(args, rulesAt(lowest)) !== undefined) lowest += 1;
  return lowest;
}

/** True if the command exists at the level. */
export const existsAt = (level: Level, spec: CommandSpec): boolean => spec.level <= level;

/** True if the rules of the level, or of a lower one, accept the command's arguments. */
export function isWellFormedUpTo(level: Level, { check }: CommandSpec, args: readonly Uint8Array[]): boolean {
  for (let at = level; at >= LEVEL_1; at -= 1) if (check?.(args, rulesAt(at)) === undefined) return true;
  return false;
}

/** True if a log entry at the level may contain the command. */
export const fitsLevel = (level: Level, spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): boolean =>
  level >= LEVEL_NEWEST || levelOf(spec, slot, args) <= level;
