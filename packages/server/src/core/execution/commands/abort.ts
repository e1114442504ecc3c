/**
 * Lets deeply nested code end a command by throwing, instead of passing an error or `ABORTED` up through every caller.
 * The handlers of collections work this way. Code may throw only before the command's first write.
 */

import { type Rules } from "../../base/index.ts";
import { CommandAborted } from "../../storage/btree/index.ts";
import { ABORTED, type CommandSpec, type Handler, type Reply } from "./types.ts";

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

/**
 * Wraps a handler that may throw. `CommandAborted` becomes the result `ABORTED`, and a `ReplyError` becomes its reply.
 * `defineCommands` does this for all handlers of a family of collections.
 */
export const abortable =
  (run: Handler): Handler =>
  (context, slot, args) => {
    try {
      return run(context, slot, args);
    } catch (error) {
      if (error instanceof CommandAborted) return ABORTED;
      if (error instanceof ReplyError) return error.reply;
      throw error;
    }
  };
