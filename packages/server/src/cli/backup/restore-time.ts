import { InvalidArgumentError } from "commander";
import { timeText } from "../../terminal/output.ts";

const UNITS_MS: Readonly<Record<string, number>> = {
  second: 1_000,
  minute: 60_000,
  hour: 3_600_000,
  day: 86_400_000,
  week: 604_800_000,
};
const RELATIVE = /^(\d{1,6}) +([a-z]+?)s? +ago$/;
const ABSOLUTE = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(Z|[+-]\d\d(?::?\d\d)?)?$/;

/** Parses the argument of `--at`. It guesses nothing, because a restore to a wrong time looks like a right one. */
export function parseTime(text: string, nowMs: number): number {
  const [, count, unit = ""] = RELATIVE.exec(text.trim().toLowerCase()) ?? [];
  if (Object.hasOwn(UNITS_MS, unit)) return nowMs - Number(count) * (UNITS_MS[unit] as number);
  const [, date, minutes, seconds = "", zone] = ABSOLUTE.exec(text.trim().toUpperCase()) ?? [];
  if (date === undefined)
    throw new InvalidArgumentError('Expected a time such as 2027-01-12T09:41:07Z or "10 minutes ago".');
  if (zone === undefined) throw new InvalidArgumentError("Add the time zone: Z for UTC, or an offset such as +01:00.");
  const offset = zone === "Z" ? zone : `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : "00"}`;
  const timeMs = Date.parse(`${date}T${minutes}${seconds.replace(",", ".")}${offset}`);
  // Date.parse turns February 30 into a day in March.
  if (Number.isNaN(timeMs) || !timeText(Date.parse(date)).startsWith(date))
    throw new InvalidArgumentError("That date or time does not exist.");
  return timeMs;
}
