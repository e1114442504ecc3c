import { CommandAborted } from "../../storage/btree/index.ts";
import { ABORTED, type CommandSpec, type Handler, type Reply } from "./types.ts";

/** Thrown to abort a command without effect. The command returns `reply`. */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
  readonly reply: Reply;

  constructor(reply: Reply) {
    super("the command was aborted with an error reply");
    this.reply = reply;
  }
}

/** Turns a parser that throws `ReplyError` into a `CommandSpec.check`, which returns the error reply. */
export const toCheck =
  (parse: (args: readonly Uint8Array[]) => unknown): NonNullable<CommandSpec["check"]> =>
  (args) => {
    try {
      parse(args);
      return undefined;
    } catch (error) {
      if (error instanceof ReplyError) return error.reply;
      throw error;
    }
  };

/**
 * Wraps a handler so that it can abort at any point before its first effect. `CommandAborted` becomes ABORTED, and a
 * `ReplyError` becomes its reply.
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
