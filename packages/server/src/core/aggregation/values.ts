import { latin1, latin1Bytes } from "../base/index.ts";
import { parseNumber, numberText as roundedText } from "../search/index.ts";
import type { Budget } from "./budget.ts";

/** A text is a latin1 string, with one character for each byte. */
export type Scalar = number | string | null;
export type Value = Scalar | readonly Scalar[];
/** The plan gives each property a position. A property that the document lacks is undefined. */
export type Row = (Value | undefined)[];
/** A stream of rows, which yields undefined where it may pause. */
export type Rows = Generator<Row | void, void, void>;

export const isList = (value: Value | undefined): value is readonly Scalar[] => Array.isArray(value);

/** Returns undefined unless the value is a number or the text of one. As in Redis, the empty text is 0. */
export function numberOf(value: Value | undefined): number | undefined {
  if (typeof value !== "string") return typeof value === "number" ? value : undefined;
  const number = value === "" ? 0 : parseNumber(value);
  return Number.isNaN(number) ? undefined : number;
}

export const isTrue = (value: Value): boolean =>
  typeof value === "number" ? value !== 0 : value !== null && value.length > 0;

/** Like Redis, this gives all digits of an integer and 12 of any other number, unless `isExact` asks for all. */
export function numberText(value: number, isExact = false): string {
  if (Number.isSafeInteger(value)) return String(value);
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return String(BigInt(value));
  return isExact && Number.isFinite(value) ? String(value) : roundedText(value);
}

/** V8 keeps a whole text alive for the sake of a part of it, which `bytesOf` would not count. */
export const detached = (part: string): string => latin1(latin1Bytes(part));

/** Estimates the memory of a value or a row. */
export function bytesOf(value: Value | Row | undefined): number {
  if (typeof value === "string") return 32 + value.length;
  if (typeof value !== "object" || value === null) return typeof value === "number" ? 24 : 8;
  let bytes = 64;
  for (const item of value) bytes += bytesOf(item);
  return bytes;
}

export const isAbsent = (value: Value | undefined): value is null | undefined => value === undefined || value === null;

const rankOf = (value: Value): number =>
  typeof value === "number" ? Number(Number.isNaN(value)) : isList(value) ? 3 : 2;

/** The order of SORTBY: numbers, NaN, texts, and lists by their first items. Absent values are last in both directions. */
export function compareValues(one: Value | undefined, other: Value | undefined, isDescending: boolean): number {
  if (isAbsent(one) || isAbsent(other)) return Number(isAbsent(one)) - Number(isAbsent(other));
  if (isList(one) && isList(other)) return compareValues(one[0], other[0], isDescending);
  const order = rankOf(one) - rankOf(other) || (one < other ? -1 : Number(one > other));
  return isDescending ? -order : order;
}

/** V8 hashes a long string by its length alone, so that a Map of such keys would take quadratic time. */
const KEY_LENGTH_MAX = 8_192;

/** Makes keys for a Map or a Set, which are equal only for equal values. */
export class ValueKeys {
  readonly #budget: Budget;
  readonly #pieces: Map<string, number> = new Map();

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  of(value: Scalar): Scalar {
    if (typeof value !== "string") return value;
    this.#budget.addRowWork(2 * value.length);
    if (value.length <= KEY_LENGTH_MAX) return value;
    // No latin1 text has this character.
    let key = "\u0100";
    for (let at = 0; at < value.length; at += KEY_LENGTH_MAX)
      key += `${this.#numberOf(value.slice(at, at + KEY_LENGTH_MAX))},`;
    return key;
  }

  ofAll(values: readonly Scalar[]): Scalar {
    if (values.length < 2) return this.of(values[0] ?? null);
    return this.of(values.map((one) => (typeof one === "string" ? `${one.length}:${one}` : `${one};`)).join(""));
  }

  #numberOf(piece: string): number {
    const known = this.#pieces.get(piece);
    if (known !== undefined) return known;
    this.#budget.reserve(64 + piece.length);
    return this.#pieces.set(detached(piece), this.#pieces.size).size - 1;
  }
}
