import { word } from "../../machinery/arguments/keywords.ts";
import type { DerivedKeys } from "../../machinery/spec/key-specs.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { parseInteger } from "../collections/members.ts";
import { type KeyPattern, type Pattern, parsePattern } from "./pattern.ts";

export interface SortOptions {
  /** False if a BY pattern has no `*`. */
  isSorting: boolean;
  /** The pattern of the weights to sort by. Without one, the elements are their own weights. */
  by: KeyPattern | undefined;
  isAlphabetic: boolean;
  isDescending: boolean;
  offset: number;
  count: number;
  /** What to return for each element. */
  readonly gets: Pattern[];
  target: Uint8Array | undefined;
}

/** Parses the options of SORT, or with `mayStore` false those of SORT_RO. */
export function sortOptions(args: readonly Uint8Array[], mayStore: boolean): SortOptions {
  const options: SortOptions = {
    isSorting: true,
    by: undefined,
    isAlphabetic: false,
    isDescending: false,
    offset: 0,
    count: Number.POSITIVE_INFINITY,
    gets: [],
    target: undefined,
  };
  let at = 1;
  const next = (): Uint8Array => {
    at += 1;
    return args[at] ?? throwSyntaxError();
  };
  for (; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (option === "asc" || option === "desc") options.isDescending = option === "desc";
    else if (option === "alpha") options.isAlphabetic = true;
    else if (option === "store" && mayStore) options.target = next();
    else if (option === "get") options.gets.push(parsePattern(next()));
    else if (option === "limit") setLimit(options, next(), next());
    else if (option === "by") setWeights(options, parsePattern(next()));
    else throwSyntaxError();
  }
  if (!options.isSorting) options.by = undefined;
  if (options.gets.length === 0) options.gets.push("element");
  return options;
}

function setLimit(options: SortOptions, offset: Uint8Array, count: Uint8Array): void {
  options.offset = Math.max(0, parseInteger(offset));
  const given = parseInteger(count);
  options.count = given < 0 ? Number.POSITIVE_INFINITY : given;
}

function setWeights(options: SortOptions, pattern: Pattern): void {
  if (typeof pattern === "string") options.isSorting = false;
  else options.by = pattern;
}

/** Returns the keys that the options make SORT read, in addition to the sorted one. */
export function derivedKeysOf({ by, gets }: SortOptions): DerivedKeys[] {
  const ofGets = gets.flatMap((get) => (typeof get === "string" ? [] : [{ option: "GET", prefix: get.prefix }]));
  return by === undefined ? ofGets : [{ option: "BY", prefix: by.prefix }, ...ofGets];
}
