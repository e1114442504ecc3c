import { InvalidArgumentError, Option } from "commander";

/** Returns a commander parser for integers from `min` to `max`. Commander adds the option's name to the error. */
export function integerIn(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    if (!(value >= min && value <= max)) {
      throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
    }
    return value;
  };
}

/** Like `integerIn`, but it also accepts fractions such as `0.5`. */
export function decimalIn(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
    if (!(value >= min && value <= max)) throw new InvalidArgumentError(`Expected a number from ${min} to ${max}.`);
    return value;
  };
}

export const parsePort: (text: string) => number = integerIn(1, 65_535);

/** Seeds have 32 bits, which is short enough to type. */
const SEED_MAX = 0xffff_ffff;
export const parseSeed: (text: string) => number = integerIn(0, SEED_MAX);
export const freshSeed = (): number => Math.floor(Math.random() * (SEED_MAX + 1));

/** An inclusive range. */
export interface IntegerRange {
  readonly min: number;
  readonly max: number;
}

/** Returns a commander parser for a range such as `30-50`, or `40` for exactly 40. */
export function rangeIn(min: number, max: number): (text: string) => IntegerRange {
  return (text) => {
    const match = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(text);
    const from = Number(match?.[1]);
    const to = Number(match?.[2] ?? match?.[1]);
    if (!(from >= min && from <= to && to <= max)) {
      throw new InvalidArgumentError(`Expected a number or a range within ${min}-${max}.`);
    }
    return { min: from, max: to };
  };
}

/** Creates an option that takes a range. The help shows the default in the syntax of the option. */
export function rangeOption(flags: string, help: string, min: number, max: number, byDefault: IntegerRange): Option {
  return new Option(flags, help).argParser(rangeIn(min, max)).default(byDefault, `${byDefault.min}-${byDefault.max}`);
}

export interface Mix {
  readonly put: number;
  readonly get: number;
  readonly delete: number;
}

/** Parses weights such as `put=.5,get=.25,delete=.25` and normalizes them to sum to 1. A missing weight is 0. */
export function parseMix(text: string): Mix {
  const weights: { -readonly [Name in keyof Mix]: number } = { put: 0, get: 0, delete: 0 };
  const seen = new Set<string>();
  for (const part of text.split(",")) {
    const match = /^(put|get|delete)=(\d+(?:\.\d+)?|\.\d+)$/.exec(part.trim());
    const name = match?.[1] as keyof Mix | undefined;
    if (name === undefined || seen.has(name)) {
      throw new InvalidArgumentError(
        "Expected weights such as put=.5,get=.25,delete=.25, with each name at most once.",
      );
    }
    seen.add(name);
    weights[name] = Number(match?.[2]);
  }
  const sum = weights.put + weights.get + weights.delete;
  if (!(sum > 0)) throw new InvalidArgumentError("At least one weight must be above 0.");
  return { put: weights.put / sum, get: weights.get / sum, delete: weights.delete / sum };
}
