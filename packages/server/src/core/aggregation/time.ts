/** POSIX' strftime and strptime, in UTC and in the C locale. */

export const ISO_FORMAT = "%FT%TZ";

const DAY_SECONDS = 86_400;
const MONTH_STARTS = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];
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

/** A time in the Gregorian calendar. The month and the day of the year count from 0, and Sunday is the weekday 0. */
export interface CalendarTime {
  readonly unix: number;
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly dayOfYear: number;
  readonly weekday: number;
  readonly hour: number;
  readonly minute: number;
  readonly second: number;
}

const leapYearsUpTo = (year: number): number => Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);

/** The days from 1970 to the start of a month. */
function daysBefore(year: number, month: number): number {
  const leapDays = leapYearsUpTo(month < 2 ? year - 1 : year) - leapYearsUpTo(1969);
  return 365 * (year - 1970) + leapDays + (MONTH_STARTS[month] as number);
}

function calendarTimeAt(unix: number): CalendarTime {
  const days = Math.floor(unix / DAY_SECONDS);
  let year = 1971 + Math.floor(days / 365.2425);
  while (daysBefore(year, 0) > days) year -= 1;
  const month = MONTH_STARTS.findLastIndex((_, at) => daysBefore(year, at) <= days);
  const seconds = unix - days * DAY_SECONDS;
  return {
    unix,
    year,
    month,
    day: days - daysBefore(year, month) + 1,
    dayOfYear: days - daysBefore(year, 0),
    weekday: ((days % 7) + 11) % 7,
    hour: Math.floor(seconds / 3_600),
    minute: Math.floor(seconds / 60) % 60,
    second: seconds % 60,
  };
}

/** Returns undefined for NaN, and for a time that is millions of years away. */
export const dateOf = (seconds: number): CalendarTime | undefined =>
  Math.abs(seconds) < 1e15 ? calendarTimeAt(Math.trunc(seconds)) : undefined;

export const startOfMonth = ({ year, month }: CalendarTime): number => DAY_SECONDS * daysBefore(year, month);

const padded = (value: number, digits = 2, fill = "0"): string => String(value).padStart(digits, fill);
const daysSinceMonday = (date: CalendarTime): number => (date.weekday + 6) % 7;
/** A week of ISO 8601 belongs to the year of its Thursday. */
const thursdayOf = (date: CalendarTime): CalendarTime =>
  calendarTimeAt(date.unix + (3 - daysSinceMonday(date)) * DAY_SECONDS);

const FORMATTERS: Readonly<Record<string, (date: CalendarTime) => string | number | undefined>> = {
  a: (date) => WEEKDAYS[date.weekday]?.slice(0, 3),
  A: (date) => WEEKDAYS[date.weekday],
  b: (date) => MONTHS[date.month]?.slice(0, 3),
  B: (date) => MONTHS[date.month],
  C: (date) => padded(Math.floor(date.year / 100)),
  d: (date) => padded(date.day),
  e: (date) => padded(date.day, 2, " "),
  g: (date) => padded(thursdayOf(date).year % 100),
  G: (date) => thursdayOf(date).year,
  H: (date) => padded(date.hour),
  I: (date) => padded(date.hour % 12 || 12),
  j: (date) => padded(date.dayOfYear + 1, 3),
  k: (date) => padded(date.hour, 2, " "),
  l: (date) => padded(date.hour % 12 || 12, 2, " "),
  m: (date) => padded(date.month + 1),
  M: (date) => padded(date.minute),
  p: (date) => (date.hour < 12 ? "AM" : "PM"),
  s: (date) => date.unix,
  S: (date) => padded(date.second),
  u: (date) => daysSinceMonday(date) + 1,
  U: (date) => padded(Math.floor((date.dayOfYear + 7 - date.weekday) / 7)),
  V: (date) => padded(Math.floor(thursdayOf(date).dayOfYear / 7) + 1),
  w: (date) => date.weekday,
  W: (date) => padded(Math.floor((date.dayOfYear + 7 - daysSinceMonday(date)) / 7)),
  y: (date) => padded(date.year % 100),
  Y: (date) => date.year,
  z: () => "+0000",
  Z: () => "GMT",
  "%": () => "%",
};

/** An unknown directive stands for itself. */
export const formatTime = (date: CalendarTime, format: string): string =>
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
  const days = daysBefore(year ?? 1900, month ?? 0) + (day ?? Number(year !== undefined || month !== undefined)) - 1;
  return DAY_SECONDS * days + 3_600 * (hour < 12 ? hour + 12 * halfDay : hour) + 60 * minute + second - offset;
}
