/**
 * How a command ends early. A handler throws, with `abortCommand` if it cannot finish now, or with a `ReplyError` if it
 * fails. `runHandler` catches both. Code may throw only before the command's first write.
 */

import { type Rules, type Slot } from "../../../../base/index.ts";
import { abortCommand, CommandAborted } from "../../../../storage/btree/index.ts";
import {
  ABORTED,
  type CommandContext,
  type CommandSpec,
  type Handler,
  type Reply,
  type RunResult,
} from "../../types.ts";

/** Thrown to make a command fail with the error `reply`. */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
  readonly reply: Reply;

  constructor(reply: Reply) {
    super("the command has failed with an error reply");
    this.reply = reply;
  }
}

/** Turns a parser that throws `ReplyError` into a `CommandSpec.check`, which returns the error reply. */
export const toCheck =
  (parse: (args: readonly Uint8Array[], rules: Rules) => unknown): NonNullable<CommandSpec["check"]> =>
  (args, rules) => {
    try {
      parse(args, rules);
      return undefined;
    } catch (error) {
      if (error instanceof ReplyError) return error.reply;
      throw error;
    }
  };

/** Returns the result of a lookup, or aborts the command if that is undefined. Unlike `??`, it lets null pass. */
export const orAbort = <Found>(found: Found | undefined): Found => (found === undefined ? abortCommand() : found);

/**
 * Calls a handler. The result is ABORTED if the handler has aborted, and also if it has replied after a cache miss,
 * because a replica that has the row in memory could reply or charge differently.
 *
 * A transaction or script continues after a miss, to find more missing rows. It passes the context's `missCount` as
 * `earlierMisses`, so that each of its commands is judged by its own lookups.
 */
export function runHandler(
  run: Handler,
  context: CommandContext,
  slot: Slot,
  args: readonly Uint8Array[],
  earlierMisses = 0,
): RunResult {
  let reply: Reply;
  try {
    reply = run(context, slot, args);
  } catch (error) {
    if (error instanceof CommandAborted) return ABORTED;
    if (!(error instanceof ReplyError)) throw error;
    reply = error.reply;
  }
  return context.missCount > earlierMisses ? ABORTED : reply;
}
