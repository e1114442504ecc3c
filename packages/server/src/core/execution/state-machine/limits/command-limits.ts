/**
 * The limits of one command or EXEC. They decide whether a logged write fails, so all replicas must agree on them, and
 * only a new format level can change them. A read has the limits of its shard's level.
 */

import {
  GIB,
  LEVEL_2_COMMAND_ROWS_MAX,
  LEVEL_2_COMMAND_VALUES_BYTES_MAX,
  LEVEL_2_COMMAND_WORK_BYTES_MAX,
  type Level,
  rulesAt,
  SherdError,
} from "../../../base/index.ts";
import { err, type Reply, TOO_MUCH_WORK, VALUES_TOO_LARGE } from "../../commands/index.ts";

/** `CommandBudget` counts a command's use of these limits. */
export interface CommandLimits {
  /** The number of row lookups, including repeated ones. */
  readonly rowsMax: number;
  /**
   * The bytes that the command needs in memory at once: the values that it reads and, from level 3 on, also the B+tree
   * pages that it reads and the writes that it buffers.
   */
  readonly valuesBytesMax: number;
  /** The reply beyond `valuesBytesMax`, if a memory budget has lowered that. */
  readonly valuesError?: Reply;
  /** The bytes that the command scans or writes, including repeats. */
  readonly workBytesMax: number;
  /** Replaces PAGE_KEYS_MIN, so that the few keys of a simulation fill several pages of SCAN. */
  readonly pageKeysMin?: number;
  /** Set for a bounded read, which also exceeds its limits if it lists keys or asks for an idle time. */
  readonly isBoundedRead?: boolean;
  /** The limits at levels 1 and 2, if they differ. */
  readonly belowLevel3?: CommandLimits;
}

/** A command that reaches one of the limits of level 3 has run for 5 to 30 s. */
export const COMMAND_LIMITS: CommandLimits = {
  // This is below 2^24, which is the largest size of a Set or a Map.
  rowsMax: 16_000_000,
  valuesBytesMax: 1 * GIB,
  workBytesMax: 8 * GIB,
  belowLevel3: {
    rowsMax: LEVEL_2_COMMAND_ROWS_MAX,
    valuesBytesMax: LEVEL_2_COMMAND_VALUES_BYTES_MAX,
    workBytesMax: LEVEL_2_COMMAND_WORK_BYTES_MAX,
  },
};

/**
 * For work that is bounded in another way: the commands of level 1, which are checked in advance, and some log
 * operations.
 */
export const NO_LIMITS: CommandLimits = {
  rowsMax: Number.POSITIVE_INFINITY,
  valuesBytesMax: Number.POSITIVE_INFINITY,
  workBytesMax: Number.POSITIVE_INFINITY,
};

const TOO_MUCH_MEMORY = err(
  new SherdError(
    "SHERD_VALUES_TOO_LARGE",
    `The values that this command reads and writes exceed ${COMMAND_LIMITS.valuesBytesMax} bytes together.`,
  ).message,
);

const TOO_COSTLY = err(
  new SherdError(
    "SHERD_TRANSACTION_TOO_COSTLY",
    `This command, script or transaction needs more than ${COMMAND_LIMITS.rowsMax} look-ups, or scans and copies more than ${COMMAND_LIMITS.workBytesMax} bytes.`,
  ).message,
);

/** The reply to a command that has exceeded a limit of this level. */
export function limitError(level: Level, limit: "values" | "work"): Reply {
  if (!rulesAt(level).hasHigherCommandLimits) return limit === "values" ? VALUES_TOO_LARGE : TOO_MUCH_WORK;
  return limit === "values" ? TOO_MUCH_MEMORY : TOO_COSTLY;
}
