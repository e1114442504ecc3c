import { SearchError, shown } from "../search/index.ts";
import { compareValues, isList, numberOf, numberText, type Value } from "./values.ts";

export type Operator = (one: Value, other: Value) => Value;

function operand(value: Value): number {
  const number = numberOf(value);
  if (number !== undefined) return number;
  throw new SearchError(`Could not convert ${isList(value) ? "a list" : `\`${shown(String(value))}\``} to a number`);
}

const arithmetic =
  (compute: (one: number, other: number) => number): Operator =>
  (one, other) =>
    one === null || other === null ? null : compute(operand(one), operand(other));

/** A text is compared with a number as a number if it is one. The result is NaN if the values have no order. */
function orderOf(one: Value, other: Value): number {
  if (one === null || other === null) return one === other ? 0 : Number.NaN;
  if (isList(one) || isList(other)) return isList(one) && isList(other) ? listOrder(one, other) : Number.NaN;
  if (typeof one === "string" && typeof other === "string") return one < other ? -1 : Number(one > other);
  const [left, right] = [numberOf(one), numberOf(other)];
  if (left === undefined || right === undefined) return orderOf(textOf(one), textOf(other));
  return left === right ? 0 : left - right;
}

const textOf = (value: number | string): string => (typeof value === "string" ? value : numberText(value));

function listOrder(one: readonly Value[], other: readonly Value[]): number {
  const at = one.findIndex((item, index) => index < other.length && item !== other[index]);
  return at < 0 ? one.length - other.length : compareValues(one[at], other[at], false);
}

const comparison =
  (holds: (order: number) => boolean): Operator =>
  (one, other) =>
    Number(holds(orderOf(one, other)));

/** As in C, but not in JavaScript, these powers are 1. */
export const POWER: Operator = arithmetic((base, exponent) =>
  base === 1 || (base === -1 && Math.abs(exponent) === Infinity) ? 1 : base ** exponent,
);
export const TIMES: Operator = arithmetic((one, other) => one * other);

/** The operators that bind from left to right, from the weakest to the strongest. A symbol precedes its prefixes. */
export const OPERATOR_LEVELS: readonly (readonly (readonly [symbol: string, operator: Operator])[])[] = [
  [
    ["==", comparison((order) => order === 0)],
    ["!=", comparison((order) => order !== 0)],
    ["<=", comparison((order) => order <= 0)],
    [">=", comparison((order) => order >= 0)],
    ["<", comparison((order) => order < 0)],
    [">", comparison((order) => order > 0)],
  ],
  [
    ["+", arithmetic((one, other) => one + other)],
    ["-", arithmetic((one, other) => one - other)],
  ],
  [
    ["*", TIMES],
    ["/", arithmetic((one, other) => (other === 0 ? Number.NaN : one / other))],
    ["%", arithmetic((one, other) => one % other)],
  ],
];
