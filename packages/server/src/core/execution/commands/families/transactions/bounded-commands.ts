/**
 * A *bounded* command of a transaction has the limits of a logged read. If it exceeds them, the whole transaction has no
 * effect. A proxy can therefore put a command that may be long into a round (docs/inside/proxy.md).
 * The only limit of a bounded script that may write is that it must not publish.
 */

import { coverageProbe, KIB, MIB, type Slot } from "../../../../base/index.ts";
import { runCommand } from "../../machinery/events/recorder.ts";
import { mayBeLong } from "../../machinery/limits/duration.ts";
import { type ErrorReply, errorReply } from "../../machinery/replies/errors.ts";
import { replyBytes } from "../../machinery/replies/replies.ts";
import { LOGGED_READ_REPLY_BYTES_MAX, LOGGED_READ_WORK_BYTES_MAX } from "../../machinery/spec/logged-reads.ts";
import {
  ABORTED,
  type CommandContext,
  type CommandSpec,
  type QueuedCommand,
  type RunResult,
  type TransactionProgress,
} from "../../types.ts";

/** The limit for the replies of a transaction's bounded commands together, which a session stores. Changing it needs a rule. */
export const BOUNDED_REPLIES_BYTES_MAX: number = 256 * KIB;

/**
 * Whether a round bounds the command. A short one touches only what its arguments name, and a script that may write is
 * judged by its earlier runs. A read counts as short only if it is so with any arguments.
 */
export const needsBounds = (spec: CommandSpec, args: readonly Uint8Array[]): boolean =>
  spec.flags.includes("write") ? mayBeLong(spec, args) : spec.duration !== "lookup" && spec.duration !== "short";

/** Whether the command is a script that may write. A read-only script cannot publish. */
export const isWritingScript = ({ hasUndeclaredKeys, flags }: CommandSpec): boolean =>
  hasUndeclaredKeys === true && flags.includes("write");

export const ROUND_LIMIT = "ROUNDLIMIT";

/** The number by which the refusal names a command. All scripts share one, because nodes wrap them in internal commands. */
export const commandNumberOf = ({ opcode, hasUndeclaredKeys }: CommandSpec): number =>
  hasUndeclaredKeys === true ? 0 : opcode;

/** Sessions store this error, and proxies parse its number. */
export const roundLimitError = (spec: CommandSpec): ErrorReply =>
  errorReply(
    ROUND_LIMIT,
    `${commandNumberOf(spec)} is the command that exceeds the limits of a round; nothing was done`,
  );

/** The limit for the replies of a transaction that its sender can split, whatever its commands. Changing it needs a rule. */
export const ROUND_REPLIES_BYTES_MAX: number = 4 * MIB;
/** A refusal for that limit has this number in place of a command's. */
export const WHOLE_ROUND = 0xffff;
export const ROUND_REPLIES_TOO_LARGE: ErrorReply = errorReply(
  ROUND_LIMIT,
  `${WHOLE_ROUND} means that the replies of the round are too large together; nothing was done`,
);

/** Runs a command in the transaction's overlay. Returns undefined if it exceeds its limits. */
export function runBounded(
  context: CommandContext,
  progress: TransactionProgress,
  slot: Slot,
  { spec, args }: QueuedCommand,
): RunResult | undefined {
  const { rows } = progress;
  if (isWritingScript(spec)) {
    const reply = runCommand(spec, rows, slot, args, rows.missCount);
    return reply !== ABORTED && context.scripts.hasPublished ? undefined : reply;
  }
  const result = context.withinWork?.(LOGGED_READ_WORK_BYTES_MAX, () =>
    runCommand(spec, rows, slot, args, rows.missCount),
  );
  if (result === ABORTED) return result;
  if (result !== undefined) {
    const bytes = replyBytes(result);
    progress.boundedBytes += bytes;
    if (bytes <= LOGGED_READ_REPLY_BYTES_MAX && progress.boundedBytes <= BOUNDED_REPLIES_BYTES_MAX) return result;
  }
  coverageProbe("transaction: bounded command exceeds its limits");
  return undefined;
}
