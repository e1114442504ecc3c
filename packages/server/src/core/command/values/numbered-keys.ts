import type { KeyLayout } from "../define.ts";
import { type ErrorReply, err } from "../errors.ts";
import { NO_KEYS } from "../types.ts";
import { arg, refuseSyntax } from "./arguments.ts";
import { parseFrom, parseInteger } from "./members.ts";
import { Refusal } from "./value.ts";

/** `numkeys key [key ...]`, beginning at this argument: the keys, and where they end. Throws what Redis answers. */
export function numberedKeys(
  args: readonly Uint8Array[],
  at: number,
  none: ErrorReply,
  /** Of what is no number. */
  invalid: ErrorReply = none,
  tooMany?: ErrorReply,
): { readonly keys: readonly Uint8Array[]; readonly end: number } {
  const count = parseFrom(arg(args, at), Number.MIN_SAFE_INTEGER, invalid);
  if (count < 1) throw new Refusal(none);
  const end = at + 1 + count;
  if (end > args.length) {
    if (tooMany !== undefined) throw new Refusal(tooMany);
    refuseSyntax();
  }
  return { keys: args.slice(at + 1, end), end };
}

export const NUMKEYS_POSITIVE: ErrorReply = err("numkeys should be greater than 0");
export const TOO_MANY_KEYS: ErrorReply = err("Number of keys can't be greater than number of args");

/** For a command whose keys stand behind their number, at this argument. `before`: another key, the first argument. */
export const keysBehindNumber = (at: number, before = false): KeyLayout => ({
  keyCount: at + 1,
  keys: before ? { first: 1, last: 1, step: 1 } : NO_KEYS,
  keysIn: (args) => [...(before ? [arg(args, 0)] : []), ...args.slice(at + 1, at + 1 + parseInteger(arg(args, at)))],
});
