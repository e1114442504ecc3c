import { firstLevelOf, LEVEL_1, LEVEL_NEWEST, LEVEL_SERVED_MIN, type Level, rulesAt } from "../../../../base/index.ts";
import type { CommandSpec } from "../../types.ts";
import { isSplittableTransaction } from "../arguments/transaction-format.ts";

/** Returns the lowest served format level at which a log entry may contain the command, including any commands inside it. */
export function levelOf(spec: CommandSpec, args: readonly Uint8Array[]): Level {
  if (spec.commandsIn === undefined) return levelOfOneCommand(spec, args);
  let level = Math.max(spec.level, LEVEL_SERVED_MIN);
  if (isSplittableTransaction(args[0] as Uint8Array)) level = Math.max(level, firstLevelOf("limitsTransactionReplies"));
  for (const part of spec.commandsIn(args)) level = Math.max(level, levelOfOneCommand(part.spec, part.args));
  return level;
}

/** Returns the lowest served level that has the command and whose rules accept its arguments. */
function levelOfOneCommand({ level, check }: CommandSpec, args: readonly Uint8Array[]): Level {
  let lowest = Math.max(level, LEVEL_SERVED_MIN);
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
export const fitsLevel = (level: Level, spec: CommandSpec, args: readonly Uint8Array[]): boolean =>
  level >= LEVEL_NEWEST || levelOf(spec, args) <= level;
