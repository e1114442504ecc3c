import { InvalidArgumentError } from "commander";
import { timeText } from "../../terminal/output.ts";

const DAY_MS = 86_400_000;
const UNITS: readonly (readonly [names: RegExp, ms: number])[] = [
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, DAY_MS],
  [/^(w|weeks?)$/, 7 * DAY_MS],
];
const RELATIVE = /^(\d{1,6}) *([a-z]+) +ago$/;
const UNIX = /^@?(\d+)(?:\.(\d+))?$/;
const ABSOLUTE = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? *([A-Z].*|[+-]\d\d(?::?\d\d)?)?$/;
const ZONES = "UTC, Z or an offset such as +01:00";

/** Parses the argument of `--at`. It guesses nothing, because a restore to a wrong time looks like a right one. */
export function parseTime(text: string, nowMs: number): number {
  const trimmed = text.trim();
  const timeMs =
    relativeTime(trimmed.toLowerCase(), nowMs) ?? unixTime(trimmed, nowMs) ?? calendarTime(trimmed.toUpperCase());
  if (timeMs !== undefined) return timeMs;
  throw new InvalidArgumentError(
    'Expected a time such as 2027-01-12T09:41:07Z, "2027-01-12 09:41:07 UTC", 1799746867 or "10 min ago".',
  );
}

/** Parses a time that must mean the same when the command is repeated. */
export function parseFixedTime(text: string, nowMs: number): number {
  const timeMs = relativeTime(text.trim().toLowerCase(), nowMs);
  if (timeMs === undefined) return parseTime(text, nowMs);
  throw new InvalidArgumentError(`That would be another time when the command is repeated. Write ${timeText(timeMs)}.`);
}

function relativeTime(text: string, nowMs: number): number | undefined {
  const [, count, unit] = RELATIVE.exec(text) ?? [];
  if (unit === undefined) return undefined;
  if (unit === "m") throw new InvalidArgumentError(`"m" could mean minutes or months. Write "${count} min ago".`);
  const [, unitMs] = UNITS.find(([names]) => names.test(unit)) ?? [];
  if (unitMs === undefined) throw new InvalidArgumentError("Expected seconds, minutes, hours, days or weeks.");
  return nowMs - Number(count) * unitMs;
}

/** The number of digits tells the unit for all times from 2001 to 2286. */
function unixTime(text: string, nowMs: number): number | undefined {
  const [, digits, fraction = ""] = UNIX.exec(text) ?? [];
  if (digits === undefined) return undefined;
  if (digits.length !== 10 && digits.length !== 13)
    throw new InvalidArgumentError("A Unix time must have 10 digits for seconds, or 13 for milliseconds.");
  const timeMs = Number((digits + fraction).padEnd(13, "0").slice(0, 13));
  // A date without separators, such as 2027011209, would otherwise select the latest dated backup.
  if (timeMs > nowMs + DAY_MS)
    throw new InvalidArgumentError(`As a Unix time, that is ${timeText(timeMs)}, which is in the future.`);
  return timeMs;
}

function calendarTime(text: string): number | undefined {
  const [, date, minutes, seconds = "", zone] = ABSOLUTE.exec(text) ?? [];
  if (date === undefined) return undefined;
  const timeMs = Date.parse(`${date}T${minutes}${seconds.replace(",", ".")}${offsetOf(zone)}`);
  // Date.parse turns February 30 into a day in March.
  if (Number.isNaN(timeMs) || !timeText(Date.parse(date)).startsWith(date))
    throw new InvalidArgumentError("That date or time does not exist.");
  return timeMs;
}

function offsetOf(zone: string | undefined): string {
  if (zone === undefined) throw new InvalidArgumentError(`Add the time zone: ${ZONES}.`);
  if (["Z", "UTC", "GMT"].includes(zone)) return "Z";
  // Several zones are called CST or IST, and POSIX puts UTC+1 west of Greenwich.
  if (/^[A-Z]/.test(zone))
    throw new InvalidArgumentError(`The time must end with ${ZONES}, because other names of zones can be ambiguous.`);
  return `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : "00"}`;
}
