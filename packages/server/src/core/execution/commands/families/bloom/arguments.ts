/** The arguments of the commands that create filters. The errors have the texts of Redis, some of which lack ERR. */

import { DEFAULT_PARAMETERS, type FilterParameters } from "../../../../bloom/index.ts";
import { parseAnyInteger } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err, errorReply, wrongArity } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { parseScore } from "../sorted-sets/score.ts";

type Args = readonly Uint8Array[];

const CAPACITY_MAX = 0x4000_0000;
const EXPANSION_MAX = 32_768;

export function fail(error: Reply): never {
  throw new ReplyError(error);
}

/** An integer beyond 2^53 is rounded. */
export const parseInteger = (text: Uint8Array, error: Reply): number => Number(parseAnyInteger(text) ?? fail(error));

interface NumberSyntax {
  readonly name: string;
  readonly range: string;
  readonly parse: (text: Uint8Array, error: Reply) => number;
  readonly isInRange: (value: number) => boolean;
}

const ERROR_RATE: NumberSyntax = {
  name: "error rate",
  range: "(0.000000, 1.000000)",
  parse: parseScore,
  isInRange: (value) => value > 0 && value < 1,
};

const integerSyntax = (name: string, min: number, max: number): NumberSyntax => ({
  name,
  range: `[${min}, ${max}]`,
  parse: parseInteger,
  isInRange: (value) => value >= min && value <= max,
});
const CAPACITY = integerSyntax("capacity", 1, CAPACITY_MAX);
const EXPANSION = integerSyntax("expansion", 0, EXPANSION_MAX);

function numberOfReserve(text: Uint8Array, { name, range, parse, isInRange }: NumberSyntax): number {
  const value = parse(text, err(`bad ${name}`));
  return isInRange(value) ? value : fail(err(`${name} must be in the range ${range}`));
}

export function parseReserve(args: Args): FilterParameters {
  const errorRate = numberOfReserve(arg(args, 1), ERROR_RATE);
  const capacity = numberOfReserve(arg(args, 2), CAPACITY);
  let expansion: number | undefined;
  let isNonScaling = false;
  for (let at = 3; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (option === "nonscaling") isNonScaling = true;
    else if (option === "expansion" && expansion === undefined) {
      at += 1;
      expansion = numberOfReserve(args[at] ?? fail(err("no expansion")), EXPANSION);
    } else throwSyntaxError();
  }
  if (isNonScaling && (expansion ?? 0) > 0) fail(errorReply("Nonscaling", "filters cannot expand"));
  return { errorRate, capacity, expansion: expansion ?? DEFAULT_PARAMETERS.expansion, isNonScaling };
}

export interface Insertion {
  /** Undefined if a missing filter is not to be created. */
  readonly parameters: FilterParameters | undefined;
  /** The position of the first item among the arguments. */
  readonly itemsAt: number;
}

const INSERT_ARITY = wrongArity("bf.insert");

export function parseInsert(args: Args): Insertion {
  const parameters = { ...DEFAULT_PARAMETERS };
  let mayCreate = true;
  let at = 0;
  const next = (): Uint8Array => {
    at += 1;
    return args[at] ?? fail(INSERT_ARITY);
  };
  const nextNumber = ({ name, parse, isInRange }: NumberSyntax): number => {
    const error = errorReply("Bad", name);
    const value = parse(next(), error);
    return isInRange(value) ? value : fail(error);
  };
  for (let option = word(next()); option !== "items"; option = word(next())) {
    if (option === "capacity") parameters.capacity = nextNumber(CAPACITY);
    else if (option === "error") parameters.errorRate = nextNumber(ERROR_RATE);
    else if (option === "expansion") parameters.expansion = nextNumber(EXPANSION);
    else if (option === "nonscaling") parameters.isNonScaling = true;
    else if (option === "nocreate") mayCreate = false;
    else fail(errorReply("Unknown", "argument received"));
  }
  if (at + 1 === args.length) fail(INSERT_ARITY);
  return { parameters: mayCreate ? parameters : undefined, itemsAt: at + 1 };
}
