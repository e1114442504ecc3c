import { checkArguments } from "./protocol/encode.ts";
import type { Args } from "./routing/index.ts";

/** An argument of `Client.command`. A string is encoded as UTF-8, and a number or bigint as decimal text. */
export type CommandArgument = string | Uint8Array | number | bigint;

const isByte = (value: unknown): boolean => Number.isInteger(value) && Number(value) >= -128 && Number(value) <= 255;

/** Converts numbers to text. Throws for an argument that the server would receive as another value than was meant. */
export function commandArgs(args: readonly CommandArgument[], strict: boolean): Args {
  if (!Array.isArray(args as unknown)) throw new TypeError('Pass a command as one array, such as ["GET", "key"].');
  const converted = args.map((arg, at) => {
    if (typeof arg === "string" || arg instanceof Uint8Array) return arg;
    const problem = problemOf(arg, strict);
    if (problem !== undefined) throw new TypeError(`Argument ${at} of ${String(args[0])} ${problem}.`);
    return typeof arg === "object" ? arg : String(arg);
  });
  // `map` skips the holes of a sparse array.
  checkArguments(converted);
  return converted;
}

function problemOf(arg: unknown, strict: boolean): string | undefined {
  if (typeof arg === "bigint") return undefined;
  if (typeof arg === "number") {
    if (Number.isNaN(arg)) return "is NaN";
    if (!Number.isFinite(arg)) return 'is infinite. For a score, pass "+inf" or "-inf"';
    return Math.abs(arg) > Number.MAX_SAFE_INTEGER
      ? "is 2^53 or more in magnitude, so it may have been rounded. Pass a bigint or a string"
      : undefined;
  }
  // The encoder takes any array for bytes, and keeps only the lowest byte of each element.
  if (Array.isArray(arg) || (ArrayBuffer.isView(arg) && "length" in arg)) {
    // An array of small numbers may be meant as several arguments, but programs may also rely on passing bytes so.
    if (strict) return "is an array, but no Uint8Array. Spread or encode it";
    return (arg as unknown[]).every(isByte) ? undefined : "is an array of other values than bytes. Spread or encode it";
  }
  return `must be a string, a Uint8Array, a number or a bigint, but its type is ${arg === null ? "null" : typeof arg}`;
}
