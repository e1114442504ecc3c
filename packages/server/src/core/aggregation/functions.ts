/** The functions of expressions. Texts are measured and cut in bytes, as in Redis. */

import { latin1, latin1Bytes, utf8, utf8Bytes } from "../base/index.ts";
import { distanceBetween, type Position } from "../geo/index.ts";
import { checkLimit, SearchError } from "../search/index.ts";
import type { Budget } from "./budget.ts";
import { TEXT_BYTES_MAX } from "./limits.ts";
import { type CalendarTime, dateOf, formatTime, ISO_FORMAT, parseTime, startOfMonth } from "./time.ts";
import { detached, isList, numberOf, numberText, type Value } from "./values.ts";

interface Builtin {
  /** The number of arguments. */
  readonly min: number;
  readonly max: number;
  /** How many of the first arguments are texts. */
  readonly texts?: number;
  /** A literal number in the place of a text gives null instead of an error. */
  readonly toleratesNumbers?: boolean;
  readonly run: (args: readonly Value[], budget: Budget) => Value;
}

/** The work for a byte that JavaScript handles, and for a directive of a format or an item of a list. */
const BYTE_WORK = 8;
const ITEM_WORK = 256;

function textOf(value: Value | undefined): string | undefined {
  if (typeof value === "number") return numberText(value, true);
  return typeof value === "string" ? value : undefined;
}

const math = (compute: (value: number) => number): Builtin => ({
  min: 1,
  max: 1,
  run: ([value]) => compute(numberOf(value) ?? Number.NaN),
});

/** A function whose arguments are all texts. Its result is null if one is null or a list. */
const ofTexts = (min: number, max: number, run: (texts: [string, ...string[]], budget: Budget) => Value): Builtin => ({
  min,
  max,
  texts: max,
  run(args, budget) {
    const texts = args.map((arg) => textOf(arg));
    return texts.includes(undefined) ? null : run(texts as [string, ...string[]], budget);
  },
});

/** In a text that is not valid UTF-8, only the letters of ASCII change. */
const changeCase = (change: (text: string) => string): Builtin => ({
  ...ofTexts(1, 1, ([text], budget) => {
    if (!/[\x80-\xff]/.test(text)) return change(text);
    budget.addRowWork(4 * BYTE_WORK * text.length);
    const decoded = utf8(latin1Bytes(text));
    return latin1(utf8Bytes(decoded)) === text ? latin1(utf8Bytes(change(decoded))) : text.replace(/[a-z]+/gi, change);
  }),
  toleratesNumbers: true,
});

function occurrences([text, part = ""]: [string, ...string[]], budget: Budget): number {
  if (part === "") return text.length + 1;
  // V8 finds a part in linear time only if it is short.
  budget.addRowWork(text.length * (part.length < 250 ? BYTE_WORK : part.length));
  let count = 0;
  for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + part.length)) count += 1;
  return count;
}

/** A negative count leaves out that many bytes at the end, as Redis does in spite of its documentation. */
function substring([value, first, second]: readonly Value[], budget: Budget): Value {
  const [text, offset, count] = [textOf(value), numberOf(first), numberOf(second)];
  if (text === undefined || offset === undefined || count === undefined) return null;
  const from = Math.trunc(offset) + (offset <= -1 ? text.length : 0);
  const to = Math.trunc(count) + (count <= -1 ? text.length : from);
  const part = from >= 0 && to > from ? text.slice(from, to) : "";
  budget.addRowWork(BYTE_WORK * part.length);
  return detached(part);
}

function format([template, ...values]: readonly Value[], budget: Budget): Value {
  const text = textOf(template);
  if (text === undefined) return null;
  let { length } = text;
  let used = 0;
  return text.replace(/%[^]?/g, (directive) => {
    budget.addRowWork(ITEM_WORK);
    if (directive === "%%") return "%";
    const value = values[used];
    used += 1;
    if (directive !== "%s") throw new SearchError("Unknown format specifier passed. The function format has %s and %%");
    if (value === undefined) throw new SearchError("Not enough arguments for format");
    if (isList(value)) budget.addRowWork(ITEM_WORK * value.length);
    const part = isList(value) ? value.map(formatted).join(",") : formatted(value);
    length += part.length;
    checkLimit(length, TEXT_BYTES_MAX, "bytes in the result of format");
    return part;
  });
}

const formatted = (value: Value): string => (typeof value === "number" ? numberText(value) : String(value ?? "(null)"));

/** Empty items are left out. */
function split([text, separators = ",", stripped = " "]: [string, ...string[]], budget: Budget): Value {
  budget.addRowWork(text.length * (2 * BYTE_WORK + separators.length + stripped.length));
  const items: string[] = [];
  for (let start = 0, end = 0; end <= text.length; end += 1) {
    if (end < text.length && !separators.includes(text.charAt(end))) continue;
    let to = end;
    while (start < to && stripped.includes(text.charAt(start))) start += 1;
    while (start < to && stripped.includes(text.charAt(to - 1))) to -= 1;
    if (start < to) {
      budget.addRowWork(ITEM_WORK);
      items.push(detached(text.slice(start, to)));
    }
    start = end + 1;
  }
  return items;
}

/** A function of a Unix time, whose result is null for a time before 1970. */
const ofDate = (compute: (date: CalendarTime) => number): Builtin => ({
  min: 1,
  max: 1,
  run([value]) {
    const seconds = numberOf(value) ?? -1;
    const date = seconds < 0 ? undefined : dateOf(seconds);
    return date === undefined ? null : compute(date);
  },
});

const roundedTo = (seconds: number): Builtin => ofDate((date) => Math.floor(date.unix / seconds) * seconds);

function timeText([value, template = ISO_FORMAT]: readonly Value[], budget: Budget): Value {
  const [date, text] = [dateOf(numberOf(value) ?? Number.NaN), textOf(template)];
  if (date === undefined || text === undefined) return null;
  budget.addRowWork(4 * ITEM_WORK * text.length);
  return formatTime(date, text) || null;
}

function timeOf([text, template = ISO_FORMAT]: [string, ...string[]], budget: Budget): Value {
  budget.addRowWork(4 * ITEM_WORK * template.length);
  return parseTime(text, template) ?? null;
}

const POSITION_BYTES_MAX = 128;

/** Each of the two positions is a text `longitude,latitude`, or two numbers. The result is in meters, with two decimals. */
function geoDistance(args: readonly Value[], budget: Budget): Value {
  budget.addRowWork(4 * ITEM_WORK);
  const parts = args.flatMap((arg): Value[] =>
    typeof arg === "string" && arg.length <= POSITION_BYTES_MAX ? arg.trim().split(/ *, *| +/) : [arg],
  );
  if (parts.length !== 4) return Number.NaN;
  const degrees = parts.map((part) => (part === "" ? undefined : numberOf(part)) ?? Number.NaN);
  if (!degrees.every((one, at) => Math.abs(one) <= (at % 2 === 0 ? 180 : 90))) return Number.NaN;
  const positionAt = (at: number): Position => ({
    longitude: degrees[at] as number,
    latitude: degrees[at + 1] as number,
  });
  return Math.round(100 * distanceBetween(positionAt(0), positionAt(2))) / 100;
}

/** `exists` and `case` are not here, because they do not evaluate all their arguments. */
export const FUNCTIONS: ReadonlyMap<string, Builtin> = new Map<string, Builtin>([
  ["abs", math(Math.abs)],
  ["ceil", math(Math.ceil)],
  ["floor", math(Math.floor)],
  ["exp", math(Math.exp)],
  ["log", math(Math.log)],
  ["log2", math(Math.log2)],
  ["sqrt", math(Math.sqrt)],
  ["upper", changeCase((text) => text.toUpperCase())],
  ["lower", changeCase((text) => text.toLowerCase())],
  ["strlen", ofTexts(1, 1, ([text]) => text.length)],
  ["startswith", ofTexts(2, 2, ([text, prefix = ""]) => Number(text.startsWith(prefix)))],
  ["contains", ofTexts(2, 2, occurrences)],
  ["substr", { min: 3, max: 3, texts: 1, run: substring }],
  ["format", { min: 1, max: Infinity, texts: 1, run: format }],
  ["split", ofTexts(1, 3, split)],
  ["to_number", { min: 1, max: 1, run: ([value]) => numberOf(value) ?? null }],
  ["to_str", { min: 1, max: 1, run: ([value = null], budget) => format(["%s", value], budget) }],
  ["timefmt", { min: 1, max: 2, run: timeText }],
  ["parsetime", ofTexts(1, 2, timeOf)],
  ["minute", roundedTo(60)],
  ["hour", roundedTo(3_600)],
  ["day", roundedTo(86_400)],
  ["month", ofDate(startOfMonth)],
  ["year", ofDate((date) => date.year)],
  ["monthofyear", ofDate((date) => date.month)],
  ["dayofmonth", ofDate((date) => date.day)],
  ["dayofweek", ofDate((date) => date.weekday)],
  ["dayofyear", ofDate((date) => date.dayOfYear)],
  ["geodistance", { min: 2, max: 4, run: geoDistance }],
]);
