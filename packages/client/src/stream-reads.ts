import { textOf } from "./arguments.ts";
import type { Args } from "./routing/index.ts";

/** These commands have the flag `blocking`, but block only with the option BLOCK. */
export const STREAM_READS: ReadonlySet<string> = new Set(["XREAD", "XREADGROUP"]);

/** The number of values that follow each option. All others have one. */
const VALUE_COUNTS: ReadonlyMap<string, number> = new Map([
  ["GROUP", 2],
  ["NOACK", 0],
]);

/** Removes the option BLOCK from XREAD or XREADGROUP. Returns undefined if the command does not have it. */
export function withoutBlock(args: Args): Args | undefined {
  for (let at = 1; at < args.length; ) {
    const option = textOf(args[at]).toUpperCase();
    if (option === "STREAMS") break;
    if (option === "BLOCK") {
      const rest = [...args.slice(0, at), ...args.slice(at + 2)];
      return withoutBlock(rest) ?? rest;
    }
    at += 1 + (VALUE_COUNTS.get(option) ?? 1);
  }
  return undefined;
}
