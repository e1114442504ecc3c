import type { GroupId } from "../../base/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  errorReply,
  type FinalReply,
  INDETERMINATE,
  Outcome,
  type Reply,
} from "../../execution/commands/index.ts";

/**
 * Returns the error for a command that ran on several shards, or undefined if all shards succeeded.
 *
 * A write that succeeded on only some shards fails with INDETERMINATE, because an error that clients retry would
 * promise that nothing happened. In that message, `partly` describes what was done, and `advice` says what to do next.
 */
export function combinedError(
  { flags }: CommandSpec,
  replies: ReadonlyMap<GroupId, Reply>,
  partly: string,
  advice: string,
): FinalReply | undefined {
  let failure: readonly [GroupId, ErrorReply] | undefined;
  const outcome = new Outcome(flags.includes("write") ? "write" : "read");
  for (const [group, reply] of replies) {
    outcome.onSent();
    outcome.onReply(reply);
    if (reply.type === "error" && (failure === undefined || reply.kind === INDETERMINATE.kind))
      failure = [group, reply];
  }
  if (failure === undefined) return undefined;
  const [failed, error] = failure;
  if ([...replies.values()].every(({ type }) => type === "error")) return outcome.finalReply(error);
  const text = `${partly}, but shard ${failed} answered: ${error.kind} ${error.text}. ${advice}`;
  const partial = errorReply(INDETERMINATE.kind, text);
  return outcome.finalReply(error.kind === partial.kind ? partial : error, partial);
}
