import { latin1 } from "../base/index.ts";
import { Char } from "../json/index.ts";

const NUMBER_BYTES_MAX = 1_024;
const DECIMAL = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i;
const INFINITY = /^[-+]?inf(?:inity)?$/i;
/** Doubles hold these powers exactly, so a safe integer that is divided by one of them is rounded correctly. */
export const POWERS_OF_TEN: Float64Array = Float64Array.from({ length: 23 }, (_, exponent) => Number(`1e${exponent}`));

/** Parses a decimal number or an infinity. Returns NaN for any other text, or if the number overflows. Never returns -0. */
export function parseNumber(text: string): number {
  if (text.length > NUMBER_BYTES_MAX) return Number.NaN;
  if (INFINITY.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const value = DECIMAL.test(text) ? Number(text) : Number.NaN;
  return Number.isFinite(value) ? value + 0 : Number.NaN;
}

/** Works like `parseNumber`, but creates no string for a usual number. */
export function numberIn(bytes: Uint8Array, from: number, to: number): number {
  if (to - from > NUMBER_BYTES_MAX) return Number.NaN;
  const first = bytes[from] === Char.minus ? from + 1 : from;
  let digits = 0;
  let dot = -1;
  let at = first;
  for (; at < to; at += 1) {
    const byte = bytes[at] as number;
    if (byte >= Char.zero && byte <= Char.nine) digits = digits * 10 + (byte - Char.zero);
    else if (byte === Char.dot && dot < 0 && at > first) dot = at;
    else break;
  }
  const decimals = dot < 0 ? 0 : to - dot - 1;
  if (at === first || at < to || digits > Number.MAX_SAFE_INTEGER || decimals >= POWERS_OF_TEN.length)
    return parseNumber(latin1(bytes.subarray(from, to)));
  const magnitude = digits / (POWERS_OF_TEN[decimals] as number);
  return first === from ? magnitude : 0 - magnitude;
}

/** Formats a number as C's `%.12g` does, which Redis uses for distances. */
export function numberText(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "nan" : value > 0 ? "inf" : "-inf";
  const [digits, power] = value.toExponential(11).split("e") as [string, string];
  const exponent = Number(power);
  if (exponent >= -4 && exponent < 12) return String(Number(`${digits}e${power}`));
  return `${Number(digits)}e${power.charAt(0)}${power.slice(1).padStart(2, "0")}`;
}
