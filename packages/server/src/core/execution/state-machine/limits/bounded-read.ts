/**
 * A *bounded read* shares the path of writes, on a shard or at the coordinator, and so must not hold them up. Beyond its
 * limits it has no effect, and its node repeats it as an ordinary read. Only charges decide that, so replicas agree.
 */

import { coverageProbe, type Slot } from "../../../base/index.ts";
import { ROW_WORK_BYTES } from "../../admission/index.ts";
import {
  ABORTED,
  type CommandContext,
  type CommandSpec,
  isExec,
  LOGGED_READ_REPLY_BYTES_MAX,
  LOGGED_READ_WORK_BYTES_MAX,
  NEEDS_COORDINATOR,
  needsCoordinator,
  READ_OVER_LIMITS,
  type Reply,
  type RunResult,
  replyBytes,
  runCommand,
} from "../../commands/index.ts";
import type { CommandBudget } from "./command-budget.ts";
import type { CommandLimits } from "./command-limits.ts";

export const boundedReadLimitsOf = ({ rowsMax, valuesBytesMax, workBytesMax }: CommandLimits): CommandLimits => ({
  rowsMax: Math.min(rowsMax, LOGGED_READ_WORK_BYTES_MAX / ROW_WORK_BYTES),
  valuesBytesMax: Math.min(valuesBytesMax, LOGGED_READ_WORK_BYTES_MAX),
  workBytesMax: Math.min(workBytesMax, LOGGED_READ_WORK_BYTES_MAX),
  isBoundedRead: true,
});

/**
 * Whether an ordinary read might not get this error. A command reports a long reply with one of several ERR texts, and
 * only an ordinary read finds the scripts that the leader has cached for itself.
 */
const mayBeCausedByPath = (reply: Reply, isScript: boolean): boolean =>
  reply.type === "error" && reply.kind === (isScript ? "NOSCRIPT" : "ERR");

/** A transaction's reply has the errors of its commands as elements. */
const hasErrorOfPath = (spec: CommandSpec, reply: Reply, isScript: boolean): boolean =>
  isExec(spec) && reply.type === "array"
    ? reply.items.some((item) => mayBeCausedByPath(item, false))
    : mayBeCausedByPath(reply, isScript);

/** Whether a bounded read that has stayed within its limits must still be repeated as an ordinary one, for its reply. */
export const needsOrdinaryRead = (spec: CommandSpec, reply: Reply): boolean =>
  hasErrorOfPath(spec, reply, spec.hasUndeclaredKeys === true) || replyBytes(reply) > LOGGED_READ_REPLY_BYTES_MAX;

/** The context must have begun with `boundedReadLimitsOf`. The result is ABORTED only after a cache miss. */
export function runBoundedRead(
  context: CommandContext & CommandBudget & { readonly hasCacheMiss: boolean },
  spec: CommandSpec,
  slot: Slot,
  args: readonly Uint8Array[],
): RunResult {
  const isScript = spec.hasUndeclaredKeys === true;
  // A handler then stops early. A script could catch that error, and so reply differently than in an ordinary read.
  if (!isScript) context.replyBytesMax = LOGGED_READ_REPLY_BYTES_MAX;
  const reply = runCommand(spec, context, slot, args);
  if (reply === ABORTED && context.hasCacheMiss) return ABORTED;
  const { firstError, isWithinLimits } = context;
  if (firstError !== undefined && firstError !== READ_OVER_LIMITS && needsCoordinator(firstError))
    return NEEDS_COORDINATOR;
  if (reply !== ABORTED && isWithinLimits && !needsOrdinaryRead(spec, reply)) return reply;
  coverageProbe("pipeline: read exceeds the limits of the log");
  return READ_OVER_LIMITS;
}

/**
 * Runs a write that has joined others at the coordinator, within the same limits. The caller must undo its changes after
 * READ_OVER_LIMITS. Its reply has no lower limit, because a transaction would commit with that error as an element.
 */
export const runBoundedWrite: typeof runBoundedRead = (context, spec, slot, args) => {
  const reply = runCommand(spec, context, slot, args);
  if (context.isWithinLimits || (reply === ABORTED && context.hasCacheMiss)) return reply;
  coverageProbe("pipeline: joined write exceeds its limits");
  return READ_OVER_LIMITS;
};
