/** How CONFIG GET and CONFIG SET write the values of settings. The errors have Redis' texts. */
import { normalizeEventSetting } from "../../execution/commands/index.ts";

/** A value, or the reason why the text is rejected. */
export type Parsed<Value> = { readonly value: Value } | string;

export interface SettingSyntax<Value> {
  /** The accepted texts, in words for the manual. */
  readonly values: string;
  format(value: Value): string;
  parse(text: string): Parsed<Value>;
  /** True if a cluster map may hold the value. Ranges are not checked, so that they can change between releases. */
  isValue(plain: unknown): boolean;
}

export const YES_OR_NO: SettingSyntax<boolean> = {
  values: "yes, no",
  format: (value) => (value ? "yes" : "no"),
  parse(text) {
    const word = text.toLowerCase();
    return word === "yes" || word === "no" ? { value: word === "yes" } : "argument must be 'yes' or 'no'";
  },
  isValue: (plain) => typeof plain === "boolean",
};

export const yesNoOr = <Word extends string>(word: Word): SettingSyntax<boolean | Word> => ({
  values: `yes, no, ${word}`,
  format: (value) => (typeof value === "boolean" ? YES_OR_NO.format(value) : value),
  parse(text) {
    const parsed = text.toLowerCase() === word ? { value: word } : YES_OR_NO.parse(text);
    return typeof parsed === "string" ? `argument must be 'yes', 'no' or '${word}'` : parsed;
  },
  isValue: (plain) => plain === word || YES_OR_NO.isValue(plain),
});

export const oneOf = <Value extends string>(choices: readonly Value[]): SettingSyntax<Value> => ({
  values: choices.join(", "),
  format: (value) => value,
  parse(text) {
    const value = choices.find((choice) => choice === text.toLowerCase());
    return value === undefined ? `argument(s) must be one of the following: ${choices.join(", ")}` : { value };
  },
  isValue: (plain) => choices.some((choice) => choice === plain),
});

const INTEGER_MAX = 2 ** 31 - 1;
const isNumber = (plain: unknown): boolean => typeof plain === "number";

export const integerFrom = (min: number): SettingSyntax<number> => ({
  values: `${min} to ${INTEGER_MAX}`,
  format: String,
  parse(text) {
    if (!/^-?\d+$/.test(text)) return "argument couldn't be parsed into an integer";
    const value = Number(text);
    return value >= min && value <= INTEGER_MAX
      ? { value }
      : `argument must be between ${min} and ${INTEGER_MAX} inclusive`;
  },
  isValue: isNumber,
});

const UNITS: ReadonlyMap<string, number> = new Map([
  ["", 1],
  ["b", 1],
  ["k", 1e3],
  ["kb", 1024],
  ["m", 1e6],
  ["mb", 1024 ** 2],
  ["g", 1e9],
  ["gb", 1024 ** 3],
]);

/** Parses a size with an optional unit into bytes. */
export function parseMemory(text: string): Parsed<bigint> {
  const [, digits, unit = ""] = /^(\d{1,15})([a-z]{0,2})$/i.exec(text) ?? [];
  const factor = UNITS.get(unit.toLowerCase());
  if (digits === undefined || factor === undefined) return "argument must be a memory value";
  return { value: BigInt(digits) * BigInt(factor) };
}

/** A number of bytes with an optional unit, where 0 means no limit. */
export const byteLimit = (min = 0): SettingSyntax<number> => ({
  values: `0 for no limit, or a size such as 20mb${min > 0 ? `, at least ${min}` : ""}`,
  format: String,
  parse(text) {
    const parsed = parseMemory(text);
    if (typeof parsed === "string") return `${parsed}: an integer, optionally with the unit k, kb, m, mb, g or gb`;
    const value = Number(parsed.value);
    if (!Number.isSafeInteger(value)) return `argument must be between 0 and ${Number.MAX_SAFE_INTEGER} inclusive`;
    return value === 0 || value >= min ? { value } : `argument must be 0 for no limit, or at least ${min}`;
  },
  isValue: isNumber,
});

export const EVENT_CLASSES: SettingSyntax<string> = {
  values: "the letters of Redis",
  format: (value) => value,
  parse(text) {
    const value = normalizeEventSetting(text);
    return value === undefined ? "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." : { value };
  },
  isValue: (plain) => typeof plain === "string",
};
