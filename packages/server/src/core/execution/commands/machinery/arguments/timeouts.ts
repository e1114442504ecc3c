import { latin1 } from "../../../../base/index.ts";
import { type ErrorReply, err } from "../replies/errors.ts";
import { parseInt64 } from "./integer-text.ts";

export const TIMEOUT_NOT_A_FLOAT: ErrorReply = err("timeout is not a float or out of range");
const TIMEOUT_NOT_AN_INTEGER: ErrorReply = err("timeout is not an integer or out of range");
export const TIMEOUT_NEGATIVE: ErrorReply = err("timeout is negative");
export const TIMEOUT_OUT_OF_RANGE: ErrorReply = err("timeout is out of range");

/**
 * Valkey refuses a timeout whose deadline, in Unix milliseconds, does not fit into 63 bits. A fixed time (in 2039)
 * stands in for the present here, so that the check needs no clock.
 */
const TIMEOUT_MS_MAX: bigint = 2n ** 63n - 2n ** 41n;

/** Parses a timeout in whole milliseconds, as WAIT and CLIENT PAUSE take it. */
export function parseTimeoutMs(text: Uint8Array): number | ErrorReply {
  const ms = parseInt64(text);
  if (ms === undefined) return TIMEOUT_NOT_AN_INTEGER;
  if (ms < 0n) return TIMEOUT_NEGATIVE;
  return ms > TIMEOUT_MS_MAX ? TIMEOUT_OUT_OF_RANGE : Number(ms);
}

const INFINITE = /^[+-]?inf(?:inity)?$/i;
const DECIMAL = /^([+-]?(?:\d+\.?\d*|\.\d+))(?:e([+-]?\d+))?$/i;
/** Valkey reads a long double, whose largest value is 1.19e4932. A larger number is "not a float". */
const LONG_DOUBLE_MAX = { mantissa: 1.189731495357231, exponent: 4932 };
/** The maximum length of a timeout argument that is given in seconds. */
export const TIMEOUT_TEXT_BYTES_MAX = 64;

/** Returns the error for a number of seconds whose magnitude is too large, and undefined for any other text. */
export function secondsOutOfRange(text: Uint8Array): ErrorReply | undefined {
  if (text.length > TIMEOUT_TEXT_BYTES_MAX) return undefined;
  const given = latin1(text);
  if (!INFINITE.test(given)) {
    const [, mantissa, exponent = "0"] = DECIMAL.exec(given) ?? [];
    if (mantissa === undefined || Math.abs(Number(given)) * 1_000 <= TIMEOUT_MS_MAX) return undefined;
    const scaled = Math.abs(Number(mantissa)) * 10 ** (Number(exponent) - LONG_DOUBLE_MAX.exponent);
    if (scaled > LONG_DOUBLE_MAX.mantissa) return undefined;
  }
  return given.startsWith("-") ? TIMEOUT_NEGATIVE : TIMEOUT_OUT_OF_RANGE;
}
