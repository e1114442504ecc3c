import { rulesAt, type Slot } from "../../base/index.ts";
import {
  type ABORTED,
  type CommandContext,
  type CommandSpec,
  err,
  type Handler,
  isWrite,
  type Reply,
  runHandler,
  wholeKeyspace,
  wholeKeyspaceCommandOf,
} from "../commands/index.ts";

const NOT_IN_READS = err(
  "KEYS, SCAN and RANDOMKEY are not allowed in EVAL_RO and EVALSHA_RO: use EVAL, which sees all keys as of one moment",
);

/**
 * If the command concerns all keys, such as KEYS or FLUSHALL, returns the variant of it that runs in a script. Below
 * format level 3, a script cannot clear or swap databases, and it sees only the keys of its own shard.
 */
export function keyspaceCommandOf(
  spec: CommandSpec,
  { level }: CommandContext,
  pagedScans: boolean,
): CommandSpec | undefined {
  const command = wholeKeyspaceCommandOf(spec);
  if (pagedScans && command === wholeKeyspace.scan) return wholeKeyspace.pagedScan;
  return command !== undefined && isWrite(command) && !rulesAt(level).scriptsMayFlush ? undefined : command;
}

/** Runs a result of `keyspaceCommandOf`. `slot` selects the database. */
export function runKeyspaceCommand(
  spec: CommandSpec,
  context: CommandContext,
  slot: Slot,
  args: readonly Uint8Array[],
  isRead: boolean,
): Reply | typeof ABORTED {
  // A read runs concurrently with applying, so it would not see all keys as of one point in time.
  if (isRead && spec !== wholeKeyspace.dbsize) return NOT_IN_READS;
  return (
    spec.check?.(args, rulesAt(context.level)) ??
    runHandler(spec.run as Handler, context, slot, args, context.missCount)
  );
}
