/**
 * Encodes and parses JSON without rounding 64-bit integers. Node.js 20 has neither `JSON.rawJSON` nor the source text
 * in a reviver, so such a number passes through the built-in functions as a string that begins with a random marker.
 */
import { randomUUID } from "node:crypto";
import { parseJson } from "./parse-json.ts";

/** A value in a JSON document. An integer is a `bigint` only if a `number` would lose precision. */
export type JsonValue = null | boolean | number | bigint | string | JsonValue[] | { [name: string]: JsonValue };

/** The server would round an integer outside this range to a double. */
const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MAX = 2n ** 64n - 1n;

/** Returns the text of a number that `JSON.stringify` does not encode faithfully, and undefined for any other value. */
function literalOf(value: unknown): string | undefined {
  if (typeof value === "bigint") {
    if (value >= INTEGER_MIN && value <= INTEGER_MAX) return String(value);
    throw new RangeError(`The integer ${value} does not fit into 64 bits. Store it as a string.`);
  }
  if (typeof value !== "number") return undefined;
  // `JSON.stringify` would write null, which deletes a member in a merge patch.
  if (!Number.isFinite(value)) throw new RangeError(`${value} cannot be encoded as JSON.`);
  // Without an exponent, this number would be read back as a bigint.
  return Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : undefined;
}

export function stringifyExactly(value: unknown): string {
  let marker: string | undefined;
  const text: string | undefined = JSON.stringify(value, (_, member: unknown) => {
    const literal = literalOf(member);
    if (literal === undefined) return member;
    marker ??= randomUUID();
    return marker + literal;
  });
  if (text === undefined) throw new TypeError(`A value of type ${typeof value} cannot be encoded as JSON.`);
  return marker === undefined ? text : text.replace(new RegExp(`"${marker}([^"]+)"`, "g"), "$1");
}

/** Matches an escape, a quote or a long number. A pattern for whole strings would overflow the stack on long ones. */
const TOKEN = /\\.|"|-?\d[\d.eE+-]{15,}/g;

export function parseExactly(text: string): JsonValue {
  if (!/(?<![\d.])\d{16}/.test(text)) return parseJson(text) as JsonValue;
  const marker = randomUUID();
  let isInString = false;
  const marked = text.replace(TOKEN, (token) => {
    if (token === '"') isInString = !isInString;
    return !isInString && /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${marker}${token}"` : token;
  });
  return parseJson(marked, (value) =>
    typeof value === "string" && value.startsWith(marker) ? BigInt(value.slice(marker.length)) : value,
  ) as JsonValue;
}
