import { type Level, latin1, rulesAt } from "../../../../base/index.ts";

/**
 * An exact decimal number. Every replica must compute the same sum on any processor, and 0.1 + 0.2 must be 0.3. Redis
 * computes with a 64-bit mantissa and prints 17 decimal places, so it rounds in some cases in which sherd does not.
 */
export interface Decimal {
  /** The number is units × 10^-scale. */
  readonly units: bigint;
  readonly scale: number;
}

/** Bounds the cost of one command. Redis accepts ten times as much. */
export const TEXT_BYTES_MAX = 512;
/** The numbers whose magnitude is less than `below`. They have at most `digits` digits before the decimal point. */
interface DecimalRange {
  readonly digits: number;
  readonly below: bigint;
}
/** The range of a double. */
const DOUBLE: DecimalRange = { digits: 309, below: BigInt(Number.MAX_VALUE) + 1n };
/** The range at format level 1, which rejects 1e308 and above. */
const DOUBLE_AT_LEVEL_1: DecimalRange = { digits: 308, below: 10n ** 308n };
export const rangeAt = (level: Level): DecimalRange => (rulesAt(level).acceptsAllDoubles ? DOUBLE : DOUBLE_AT_LEVEL_1);
/** A number with more leading zeros after the decimal point is treated as zero. */
const LEADING_ZEROS_MAX = 100;
const FRACTION_DIGITS_MAX = 17;
/** The maximum length of `decimalText`, including sign and decimal point. This also covers every 64-bit integer. */
export const NUMBER_BYTES_MAX: number = 1 + DOUBLE.digits + 1 + FRACTION_DIGITS_MAX;

export const ZERO: Decimal = { units: 0n, scale: 0 };
const NUMBER = /^([+-]?)(?:(\d+)(?:\.(\d*))?|\.(\d+))(?:[eE]([+-]?\d+))?$/;
const INFINITY = /^[+-]?inf(?:inity)?$/i;

/** Returns undefined if the text is not a number or is out of range. */
export function parseDecimal(bytes: Uint8Array, range: DecimalRange = DOUBLE): Decimal | "infinite" | undefined {
  if (bytes.length > TEXT_BYTES_MAX) return undefined;
  const text = latin1(bytes);
  const match = NUMBER.exec(text);
  if (match === null) return INFINITY.test(text) ? "infinite" : undefined;
  const [, sign, whole = "", afterPoint = "", alone = "", exponent = "0"] = match;
  const fraction = afterPoint + alone;
  const digits = (whole + fraction).replace(/^0+/, "");
  if (digits === "") return ZERO;
  const scale = fraction.length - Number(exponent);
  const wholeDigits = digits.length - scale;
  if (wholeDigits > range.digits) return undefined;
  if (wholeDigits < -LEADING_ZEROS_MAX) return ZERO;
  const units = BigInt(digits) * (sign === "-" ? -1n : 1n);
  const parsed = scale < 0 ? { units: units * power10(-scale), scale: 0 } : { units, scale };
  return wholeDigits === range.digits && isBeyond(parsed, range) ? undefined : parsed;
}

function isBeyond({ units, scale }: Decimal, { below }: DecimalRange): boolean {
  const size = units < 0n ? -units : units;
  return size >= below * power10(scale);
}

export function addDecimals(left: Decimal, right: Decimal): Decimal {
  const scale = Math.max(left.scale, right.scale);
  const units = left.units * power10(scale - left.scale) + right.units * power10(scale - right.scale);
  return { units, scale };
}

/**
 * Formats a number without an exponent or trailing zeros, rounded half to even to 17 decimal places. Returns undefined
 * if the number is out of range.
 */
export function decimalText({ units, scale }: Decimal, range: DecimalRange = DOUBLE): string | undefined {
  const rounded = scale > FRACTION_DIGITS_MAX ? divideHalfEven(units, power10(scale - FRACTION_DIGITS_MAX)) : units;
  const places = Math.min(scale, FRACTION_DIGITS_MAX);
  const sign = rounded < 0n ? "-" : "";
  const digits = String(rounded < 0n ? -rounded : rounded).padStart(places + 1, "0");
  const whole = digits.slice(0, digits.length - places);
  if (whole.length >= range.digits && isBeyond({ units: rounded, scale: places }, range)) return undefined;
  const fraction = digits.slice(digits.length - places).replace(/0+$/, "");
  return fraction === "" ? sign + whole : `${sign}${whole}.${fraction}`;
}

const power10 = (exponent: number): bigint => 10n ** BigInt(exponent);

function divideHalfEven(value: bigint, by: bigint): bigint {
  const quotient = value / by;
  const rest = value % by;
  const twice = rest < 0n ? -rest * 2n : rest * 2n;
  const up = twice > by || (twice === by && quotient % 2n !== 0n);
  if (!up) return quotient;
  return value < 0n ? quotient - 1n : quotient + 1n;
}
