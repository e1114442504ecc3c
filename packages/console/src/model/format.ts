const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** What is shown for a value that is not known. */
const UNKNOWN = "–";

export const count = (value: number | undefined): string => (value === undefined ? UNKNOWN : WHOLE.format(value));

export const counted = (value: number, one: string, many = `${one}s`): string =>
  `${count(value)} ${value === 1 ? one : many}`;

export const rate = (value: number | undefined): string =>
  value === undefined ? UNKNOWN : SHORT.format(Math.round(value * 10) / 10);

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

export function size(bytes: number | undefined): string {
  if (bytes === undefined) return UNKNOWN;
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 100 ? 1 : 0)} ${UNITS[power]}`;
}

export function latency(us: number | undefined): string {
  if (us === undefined) return UNKNOWN;
  const [value, unit] = us < 999_500 ? [us / 1e3, "ms"] : [us / 1e6, "s"];
  return `${Number(value.toPrecision(value < 10 ? 2 : 3))} ${unit}`;
}

export function duration(ms: number | undefined): string {
  if (ms === undefined) return UNKNOWN;
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${count(seconds / 86_400)} days`;
}

/** The local time of day, with seconds. */
export const clock = (ms: number): string => new Date(ms).toTimeString().slice(0, 8);

/** The local date and time, as in `2026-01-31 12:00:00`. */
export const dateAndTime = (ms: number): string =>
  `${new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 10)} ${clock(ms)}`;

/** The years 2000 to 2099. An ID outside them is probably a counter that the application has chosen. */
const [ID_MS_MIN, ID_MS_MAX] = [Date.UTC(2000, 0), Date.UTC(2100, 0)];

/** The local date and time in the ID of a stream's entry, or an empty string if it has none. */
export function timeOfId(id: string): string {
  const ms = Number.parseInt(id, 10);
  return ms >= ID_MS_MIN && ms < ID_MS_MAX ? dateAndTime(ms) : "";
}

export interface SlotRange {
  readonly from: number;
  readonly to: number;
}

export const SLOT_COUNT = 16_384;
export const range = ({ from, to }: SlotRange): string => (from === to ? `${from}` : `${from}–${to}`);
export const slotCount = (ranges: readonly SlotRange[]): number =>
  ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0);

export const sum = (values: readonly (number | undefined)[]): number =>
  values.reduce<number>((total, value) => total + (value ?? 0), 0);

/** A cursor of SCAN tells the slot that the scan has reached. */
export const searched = (cursor: string): string =>
  `${Math.floor((100 * (Number(cursor) % SLOT_COUNT)) / SLOT_COUNT)}% searched`;
