import { coverageProbe, type Slot } from "../../../base/index.ts";
import {
  ABORTED,
  type CommandSpec,
  LOGGED_READ_REPLY_BYTES_MAX,
  NEEDS_COORDINATOR,
  type Reply,
  replyBytes,
  runCommand,
} from "../../commands/index.ts";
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
): Reply | typeof ABORTED {
  const reply = runCommand(spec, context, slot, args);
  if (reply === ABORTED && context.hasCacheMiss) return ABORTED;
  if (reply === ABORTED || replyBytes(reply) > LOGGED_READ_REPLY_BYTES_MAX) {
    coverageProbe("pipeline: logged read escalated");
    return NEEDS_COORDINATOR;
  }
  if (context.notifier.isProposer) {
    statistics.hits += context.keyHits;
    statistics.misses += context.keyMisses;
  }
  context.notifier.send(context);
  return reply;
}
