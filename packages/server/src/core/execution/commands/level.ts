import { databaseOf, isInAnySlots, LEVEL_3, type Level, type Slot } from "../../base/index.ts";
import { LEVEL_OF_DATABASES } from "./databases.ts";
import type { CommandSpec } from "./types.ts";

/** From this format level on, the keys of a command may be in several slots of its shard. */
const LEVEL_OF_ANY_SLOTS: Level = 2;

const hasKeys = ({ keys, keysIn }: CommandSpec): boolean => keys.first > 0 || keysIn !== undefined;

/** Returns the lowest format level at which a log entry may contain the command, including any commands inside it. */
export function levelOf(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): Level {
  let level = levelAlone(spec, args);
  if (databaseOf(slot) > 0) level = Math.max(level, LEVEL_OF_DATABASES);
  if (isInAnySlots(slot) && hasKeys(spec)) level = Math.max(level, LEVEL_OF_ANY_SLOTS);
  if (spec.commandsIn === undefined) return level;
  for (const part of spec.commandsIn(args)) level = Math.max(level, levelAlone(part.spec, part.args));
  return level;
}

const levelAlone = ({ level, levelWith, checkBelowLevel3 }: CommandSpec, args: readonly Uint8Array[]): Level =>
  checkBelowLevel3?.(args) === undefined ? (levelWith?.(args) ?? level) : LEVEL_3;
