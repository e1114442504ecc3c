/** POSIX' strftime and strptime, in UTC and in the C locale. */

export const ISO_FORMAT = "%FT%TZ";

const DAY_MS = 86_400_000;
const MONTHS = "January February March April May June July August September October November December".split(" ");
const WEEKDAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

const DIRECTIVE = /%[EO]?([^])/g;
const ABBREVIATIONS: Readonly<Record<string, string>> = {
  c: "%a %b %e %H:%M:%S %Y",
  D: "%m/%d/%y",
  F: "%Y-%m-%d",
  h: "%b",
  n: "\n",
  r: "%I:%M:%S %p",
  R: "%H:%M",
  t: "\t",
  T: "%H:%M:%S",
  x: "%m/%d/%y",
  X: "%H:%M:%S",
};

const expanded = (format: string): string =>
  format.replace(DIRECTIVE, (_, letter: string) => ABBREVIATIONS[letter] ?? `%${letter}`);

/** Returns undefined for a time that a Date cannot hold. */
export function dateOf(seconds: number): Date | undefined {
  const date = new Date(Math.trunc(seconds) * 1_000);
  return Number.isNaN(date.getTime()) ? undefined : date;
}

/** Unlike `Date.UTC`, this does not move the years up to 99 to the 20th century. */
const midnightMs = (year: number, month: number, day: number): number => new Date(0).setUTCFullYear(year, month, day);

/** The first day is 0. */
export const dayOfYear = (date: Date): number =>
  Math.floor((date.getTime() - midnightMs(date.getUTCFullYear(), 0, 1)) / DAY_MS);

const padded = (value: number, digits = 2, fill = "0"): string => String(value).padStart(digits, fill);
const daysSinceMonday = (date: Date): number => (date.getUTCDay() + 6) % 7;
/** A week of ISO 8601 belongs to the year of its Thursday. */
const thursdayOf = (date: Date): Date => new Date(date.getTime() + (3 - daysSinceMonday(date)) * DAY_MS);

const FORMATTERS: Readonly<Record<string, (date: Date) => string | number | undefined>> = {
  a: (date) => WEEKDAYS[date.getUTCDay()]?.slice(0, 3),
  A: (date) => WEEKDAYS[date.getUTCDay()],
  b: (date) => MONTHS[date.getUTCMonth()]?.slice(0, 3),
  B: (date) => MONTHS[date.getUTCMonth()],
  C: (date) => padded(Math.floor(date.getUTCFullYear() / 100)),
  d: (date) => padded(date.getUTCDate()),
  e: (date) => padded(date.getUTCDate(), 2, " "),
  g: (date) => padded(thursdayOf(date).getUTCFullYear() % 100),
  G: (date) => thursdayOf(date).getUTCFullYear(),
  H: (date) => padded(date.getUTCHours()),
  I: (date) => padded(date.getUTCHours() % 12 || 12),
  j: (date) => padded(dayOfYear(date) + 1, 3),
  k: (date) => padded(date.getUTCHours(), 2, " "),
  l: (date) => padded(date.getUTCHours() % 12 || 12, 2, " "),
  m: (date) => padded(date.getUTCMonth() + 1),
  M: (date) => padded(date.getUTCMinutes()),
  p: (date) => (date.getUTCHours() < 12 ? "AM" : "PM"),
  s: (date) => date.getTime() / 1_000,
  S: (date) => padded(date.getUTCSeconds()),
  u: (date) => daysSinceMonday(date) + 1,
  U: (date) => padded(Math.floor((dayOfYear(date) + 7 - date.getUTCDay()) / 7)),
  V: (date) => padded(Math.floor(dayOfYear(thursdayOf(date)) / 7) + 1),
  w: (date) => date.getUTCDay(),
  W: (date) => padded(Math.floor((dayOfYear(date) + 7 - daysSinceMonday(date)) / 7)),
  y: (date) => padded(date.getUTCFullYear() % 100),
  Y: (date) => date.getUTCFullYear(),
  z: () => "+0000",
  Z: () => "GMT",
  "%": () => "%",
};

/** An unknown directive stands for itself. */
export const formatTime = (date: Date, format: string): string =>
  expanded(format).replace(DIRECTIVE, (directive, letter: string) => String(FORMATTERS[letter]?.(date) ?? directive));

type Part = "year" | "month" | "day" | "hour" | "halfDay" | "minute" | "second" | "offset" | "unix" | "ignored";
/** The function returns NaN for a text that is out of range. */
type PartParser = readonly [part: Part, pattern: RegExp, valueOf: (text: string) => number];

function digits(part: Part, min: number, max: number, convert = (value: number): number => value): PartParser {
  const valueOf = (text: string): number => (+text >= min && +text <= max ? convert(+text) : Number.NaN);
  return [part, new RegExp(`\\d{1,${String(max).length}}`, "y"), valueOf];
}

function named(part: Part, names: readonly string[]): PartParser {
  const short = names.map((name) => name.slice(0, 3).toLowerCase());
  return [
    part,
    new RegExp([...names, ...short].join("|"), "iy"),
    (text) => short.indexOf(text.slice(0, 3).toLowerCase()),
  ];
}

function offsetSeconds(text: string): number {
  const minutes = text.length > 3 ? Number(text.slice(-2)) : 0;
  return (text.startsWith("-") ? -60 : 60) * (60 * Number(text.slice(1, 3)) + minutes);
}

const PARSERS: ReadonlyMap<string, PartParser> = new Map(
  Object.entries<PartParser>({
    aA: named("ignored", WEEKDAYS),
    bB: named("month", MONTHS),
    de: digits("day", 1, 31),
    Hk: digits("hour", 0, 23),
    Il: digits("hour", 1, 12, (hour) => hour % 12),
    j: digits("day", 1, 366),
    m: digits("month", 1, 12, (month) => month - 1),
    M: digits("minute", 0, 59),
    p: named("halfDay", ["AM", "PM"]),
    s: ["unix", /\d{1,15}/y, Number],
    S: digits("second", 0, 60),
    uw: digits("ignored", 0, 7),
    UVW: digits("ignored", 0, 53),
    y: digits("year", 0, 99, (year) => year + (year < 69 ? 2000 : 1900)),
    Y: digits("year", 0, 9999),
    z: ["offset", /Z|[-+]\d\d(?::?\d\d)?/y, offsetSeconds],
    Z: ["ignored", /UTC|GMT|Z/y, () => 0],
    "%": ["ignored", /%/y, () => 0],
  }).flatMap(([letters, parser]) => Array.from(letters, (letter) => [letter, parser] as const)),
);

const SPACES = /[ \t-\r]*/y;

/** Returns the Unix time, or undefined if the text does not begin with what the format describes. */
export function parseTime(text: string, format: string): number | undefined {
  const parts: Partial<Record<Part, number>> = {};
  let at = 0;
  const read = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at;
    const match = pattern.exec(text)?.[0];
    at += match?.length ?? 0;
    return match;
  };
  for (const [token, letter] of expanded(format).matchAll(/%([^])|[^]/g)) {
    if (letter !== undefined || /[ \t-\r]/.test(token)) read(SPACES);
    else if (text[at++] !== token) return undefined;
    if (letter === undefined) continue;
    const parser = PARSERS.get(letter);
    const match = parser && read(parser[1]);
    if (parser === undefined || match === undefined || Number.isNaN(parser[2](match))) return undefined;
    parts[parser[0]] = parser[2](match);
  }
  return parts.unix ?? secondsOf(parts);
}

/** As in C, a time without any date is on the day before 1900 began. */
function secondsOf(parts: Partial<Record<Part, number>>): number {
  const { year, month, day, hour = 0, halfDay = 0, minute = 0, second = 0, offset = 0 } = parts;
  const dateMs = midnightMs(year ?? 1900, month ?? 0, day ?? Number(year !== undefined || month !== undefined));
  return dateMs / 1_000 + 3_600 * (hour < 12 ? hour + 12 * halfDay : hour) + 60 * minute + second - offset;
}
