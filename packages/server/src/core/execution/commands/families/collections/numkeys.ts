import { type ErrorReply, err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { KeyLayout } from "../../machinery/spec/define.ts";
import { NO_KEYS } from "../../types.ts";
import { arg, throwSyntaxError } from "./arguments.ts";
import { parseInteger, parseIntegerAtLeast } from "./members.ts";

/**
 * Parses `numkeys key [key ...]` at position `at`, and returns the keys and the position after them. Invalid arguments
 * fail with Redis' errors.
 */
export function parseNumkeys(
  args: readonly Uint8Array[],
  at: number,
  none: ErrorReply,
  /** The error for a `numkeys` that is not an integer. */
  invalid: ErrorReply = none,
  tooMany?: ErrorReply,
): { readonly keys: readonly Uint8Array[]; readonly end: number } {
  const count = parseIntegerAtLeast(arg(args, at), Number.MIN_SAFE_INTEGER, invalid);
  if (count < 1) throw new ReplyError(none);
  const end = at + 1 + count;
  if (end > args.length) {
    if (tooMany !== undefined) throw new ReplyError(tooMany);
    throwSyntaxError();
  }
  return { keys: args.slice(at + 1, end), end };
}

export const NUMKEYS_POSITIVE: ErrorReply = err("numkeys should be greater than 0");
export const TOO_MANY_KEYS: ErrorReply = err("Number of keys can't be greater than number of args");

/**
 * The key layout of a command with `numkeys key [key ...]` at position `at`. If `before` is true, the first argument is
 * a key too.
 */
export const numkeysLayout = (at: number, before = false): KeyLayout => ({
  numkeysAt: at + 1,
  keys: before ? { first: 1, last: 1, step: 1 } : NO_KEYS,
  keysIn: (args) => [...(before ? [arg(args, 0)] : []), ...args.slice(at + 1, at + 1 + parseInteger(arg(args, at)))],
});
