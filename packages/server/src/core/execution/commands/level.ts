import {
  databaseOf,
  hasMultiSlotFlag,
  isLargeRequest,
  LARGE_REQUEST_LIMITS,
  LEVEL_2_REQUEST_LIMITS,
  LEVEL_3,
  type Level,
  type Slot,
} from "../../base/index.ts";
import { LEVEL_OF_DATABASES } from "./databases.ts";
import { watchedCountOf } from "./transaction-format.ts";
import type { CommandSpec } from "./types.ts";
import { keysOf } from "./validate.ts";

/** From this format level on, the keys of a command may be in several slots of its shard. */
const LEVEL_OF_ANY_SLOTS: Level = 2;

const hasKeys = ({ keys, keysIn }: CommandSpec): boolean => keys.first > 0 || keysIn !== undefined;

/** Returns the lowest format level at which a log entry may contain the command, including any commands inside it. */
export function levelOf(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): Level {
  if (exceedsLevel2(spec, args)) return LEVEL_3;
  let level = levelOfOneCommand(spec, args);
  if (databaseOf(slot) > 0) level = Math.max(level, LEVEL_OF_DATABASES);
  if (hasMultiSlotFlag(slot) && hasKeys(spec)) level = Math.max(level, LEVEL_OF_ANY_SLOTS);
  if (spec.commandsIn === undefined) return level;
  let commands = 0;
  for (const part of spec.commandsIn(args)) {
    level = Math.max(level, levelOfOneCommand(part.spec, part.args));
    commands += 1;
  }
  const { transactionCommandsMax, watchedKeysMax } = LEVEL_2_REQUEST_LIMITS;
  return commands > transactionCommandsMax || watchedCountOf(args[0] as Uint8Array) > watchedKeysMax ? LEVEL_3 : level;
}

/** True if the command is too large for one log entry, or has a key that is too long for older releases. */
function exceedsLevel2(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (isLargeRequest(args, LARGE_REQUEST_LIMITS)) return true;
  return args.some(isLong) && keysOf(spec, args).some(isLong);
}

const isLong = ({ length }: Uint8Array): boolean => length > LEVEL_2_REQUEST_LIMITS.keyBytesMax;

/** Returns the level that the command's opcode and arguments need, ignoring any commands inside it. */
const levelOfOneCommand = ({ level, levelWith, checkBelowLevel3 }: CommandSpec, args: readonly Uint8Array[]): Level =>
  checkBelowLevel3?.(args) === undefined ? (levelWith?.(args) ?? level) : LEVEL_3;
