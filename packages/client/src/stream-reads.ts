import { textOf } from "./arguments.ts";
import type { Args } from "./routing/index.ts";

/** These commands have the flag `blocking`, but block only with the option BLOCK. */
export const STREAM_READS: ReadonlySet<string> = new Set(["XREAD", "XREADGROUP"]);

/** The number of values that follow each option. All others have one. */
const VALUE_COUNTS: ReadonlyMap<string, number> = new Map([
  ["GROUP", 2],
  ["NOACK", 0],
]);

/** Returns the position of an option of XREAD or XREADGROUP. The last option is STREAMS. */
function positionOf(name: string, args: Args): number | undefined {
  for (let at = 1; at < args.length; ) {
    const option = textOf(args[at]).toUpperCase();
    if (option === name) return at;
    if (option === "STREAMS") break;
    at += 1 + (VALUE_COUNTS.get(option) ?? 1);
  }
  return undefined;
}

/** Removes the option BLOCK from XREAD or XREADGROUP. Returns undefined if the command does not have it. */
export function withoutBlock(args: Args): Args | undefined {
  const at = positionOf("BLOCK", args);
  if (at === undefined) return undefined;
  const rest = [...args.slice(0, at), ...args.slice(at + 2)];
  return withoutBlock(rest) ?? rest;
}

/** Returns the keys of XREAD or XREADGROUP. Returns undefined for another command, or if a key lacks its ID. */
export function streamsOf(args: Args): Args | undefined {
  const at = STREAM_READS.has(textOf(args[0]).toUpperCase()) ? positionOf("STREAMS", args) : undefined;
  const rest = at === undefined ? [] : args.slice(at + 1);
  return rest.length > 0 && rest.length % 2 === 0 ? rest.slice(0, rest.length / 2) : undefined;
}
