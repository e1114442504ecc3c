import type { GroupId } from "../../base/index.ts";
import { type CommandSpec, type ErrorReply, errorReply, type Reply } from "../../execution/commands/index.ts";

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
): ErrorReply | undefined {
  const hasWritten = flags.includes("write") && [...replies.values()].some(({ type }) => type !== "error");
  let failure: ErrorReply | undefined;
  for (const [group, reply] of replies) {
    if (reply.type !== "error") continue;
    const { kind, text } = reply;
    if (hasWritten)
      return errorReply("INDETERMINATE", `${partly}, but shard ${group} answered: ${kind} ${text}. ${advice}`);
    // An unknown outcome on one shard takes precedence over other errors.
    if (failure === undefined || kind === "INDETERMINATE") failure = reply;
  }
  return failure;
}
