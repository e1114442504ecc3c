import { LEVEL_NEWEST, LEVELS, type Level } from "./level.ts";
import { KEY_BYTES_MAX, LEVEL_2_VALUE_BYTES_MAX, ONE_ENTRY_COMMAND_BYTES_MAX, PATTERN_BYTES_MAX } from "./limits.ts";
import { NEWEST_RULES, type Rules, rulesAt } from "./rules.ts";
import { KIB, MIB } from "./units.ts";

/** The limits on what a client may send, and on what a script may call. */
export interface RequestLimits {
  readonly level: Level;
  /** The rules of the level, which decide the options and features that a client may use. */
  readonly rules: Rules;
  /** The arguments of one command, including its name. */
  readonly argumentsMax: number;
  readonly argumentBytesMax: number;
  /** The size of one command in RESP. */
  readonly commandBytesMax: number;
  /** The length of a key, a channel name or a channel pattern. */
  readonly keyBytesMax: number;
  /** The length of the pattern of KEYS or SCAN. */
  readonly patternBytesMax: number;
  /** The commands between MULTI and EXEC. */
  readonly transactionCommandsMax: number;
  /** The encoded size of the queued commands and the watched keys. */
  readonly transactionBytesMax: number;
  /** The keys that the queued commands name, including repeats. */
  readonly transactionKeysMax: number;
  readonly watchedKeysMax: number;
}

/**
 * A request within these limits fits into one entry, and needs none of the precautions for large requests. Scripts of
 * format level 2 are bound by them, so they must never change.
 */
export const ONE_ENTRY_REQUEST_LIMITS: RequestLimits = {
  level: LEVEL_NEWEST,
  rules: NEWEST_RULES,
  argumentsMax: 16_384,
  argumentBytesMax: LEVEL_2_VALUE_BYTES_MAX,
  commandBytesMax: ONE_ENTRY_COMMAND_BYTES_MAX,
  keyBytesMax: 1 * KIB,
  patternBytesMax: PATTERN_BYTES_MAX,
  transactionCommandsMax: 16_384,
  transactionBytesMax: ONE_ENTRY_COMMAND_BYTES_MAX - 1 * KIB,
  // The limit on bytes is reached first.
  transactionKeysMax: ONE_ENTRY_COMMAND_BYTES_MAX,
  watchedKeysMax: 1_024,
};

/**
 * These limits admit a command with 2^20 elements or with 128 MiB of data, plus a margin for
 * its key, its options and the lengths of its arguments. Every replica holds such a command in memory and applies it in
 * one step, which takes a few seconds.
 */
export const REQUEST_LIMITS: RequestLimits = {
  level: LEVEL_NEWEST,
  rules: NEWEST_RULES,
  argumentsMax: 1_100_000,
  argumentBytesMax: 128 * MIB,
  commandBytesMax: 144 * MIB,
  keyBytesMax: KEY_BYTES_MAX,
  // A pattern can escape every byte of a key.
  patternBytesMax: 2 * KEY_BYTES_MAX,
  transactionCommandsMax: 500_000,
  transactionBytesMax: 144 * MIB,
  transactionKeysMax: 1_100_000,
  watchedKeysMax: 250_000,
};

const LIMITS_BY_LEVEL: readonly RequestLimits[] = LEVELS.map((level) => ({
  ...(rulesAt(level).hasLargeRequests ? REQUEST_LIMITS : ONE_ENTRY_REQUEST_LIMITS),
  level,
  rules: rulesAt(level),
}));

export const requestLimitsAt = (level: Level): RequestLimits => LIMITS_BY_LEVEL[level - 1] ?? REQUEST_LIMITS;

/** The memory that a parsed argument takes in addition to its bytes. */
export const ARGUMENT_OVERHEAD_BYTES = 100;
