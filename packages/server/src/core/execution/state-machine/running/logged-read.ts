import { coverageProbe, rulesAt, type Slot } from "../../../base/index.ts";
import {
  ABORTED,
  type CommandSpec,
  LOGGED_READ_REPLY_BYTES_MAX,
  LOGGED_READ_WORK_BYTES_MAX,
  NEEDS_COORDINATOR,
  needsCoordinator,
  type RunResult,
  replyBytes,
  runCommand,
} from "../../commands/index.ts";
import { runBoundedRead } from "../limits/bounded-read.ts";
import type { RowContext } from "../rows/row-context.ts";
import type { CommandState } from "./command-state.ts";

/**
 * Runs a logged read in a context that has been prepared for a write. Every replica runs it, because all must agree on
 * whether it is escalated, and with it the rest of its pipeline. It is escalated if it meets a lock or is too large.
 */
export function runLoggedRead(
  { context, statistics }: CommandState,
  spec: CommandSpec,
  slot: Slot,
  args: readonly Uint8Array[],
): RunResult {
  const reply = (rulesAt(context.level).logsAnyRead ? runBoundedRead : runLookup)(context, spec, slot, args);
  if (reply === ABORTED) return reply;
  if (needsCoordinator(reply)) {
    coverageProbe("pipeline: logged read escalated");
    return reply;
  }
  if (context.notifier.isProposer) {
    statistics.hits += context.keyHits;
    statistics.misses += context.keyMisses;
  }
  context.notifier.send(context);
  return reply;
}

/** Runs a logged read by the rules of levels 4 to 8. */
function runLookup(context: RowContext, spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): RunResult {
  context.limitWork(Math.min(LOGGED_READ_WORK_BYTES_MAX, context.workLeft));
  const reply = runCommand(spec, context, slot, args);
  if (reply === ABORTED) return context.hasCacheMiss ? ABORTED : NEEDS_COORDINATOR;
  return replyBytes(reply) > LOGGED_READ_REPLY_BYTES_MAX ? NEEDS_COORDINATOR : reply;
}
