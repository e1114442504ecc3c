/** Evaluates a command's `Duration`, and has the tests for commands whose arguments decide it. */

import type { CommandSpec, IsLong } from "../../types.ts";
import { parseShortInteger } from "../arguments/integer-text.ts";
import { isWord } from "../arguments/keywords.ts";

/** A command that takes up to this many elements costs about as much as one with a long list of arguments. */
const SHORT_COUNT_MAX = 1_000;

/** Whether the command, or one in the transaction, may be long. The caller must judge scripts by their earlier runs. */
export const mayBeLong = ({ duration }: CommandSpec, args: readonly Uint8Array[]): boolean =>
  typeof duration === "function" ? duration(args) : duration === "long";

const isLargeCount = (text: Uint8Array | undefined): boolean =>
  text !== undefined && !(parseShortInteger(text) <= SHORT_COUNT_MAX);

/** For a command whose key may be followed by a count. */
export const LONG_WITH_LARGE_COUNT: IsLong = (args) => isLargeCount(args[1]);

/** For a command with the option COUNT, which cannot come before `args[from]`. */
export const longWithLargeCountOption =
  (from: number, withoutCount: "short" | "long"): IsLong =>
  (args) => {
    let hasCount = false;
    for (let at = from; at < args.length - 1; at += 1) {
      if (!isWord(args[at] as Uint8Array, "count")) continue;
      if (isLargeCount(args[at + 1])) return true;
      hasCount = parseShortInteger(args[at + 1] as Uint8Array) > 0;
    }
    return !hasCount && withoutCount === "long";
  };

/** For a command that one of these options makes long. Any argument from `args[from]` on is taken for an option. */
export const longWithOption =
  (from: number, ...options: readonly string[]): IsLong =>
  (args) => {
    for (let at = from; at < args.length; at += 1)
      for (const option of options) if (isWord(args[at] as Uint8Array, option)) return true;
    return false;
  };
