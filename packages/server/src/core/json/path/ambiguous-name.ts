/**
 * A name without quotes may contain operators, so `line-1` can be a name or a subtraction, which is not supported.
 * Only the document can tell. An expression without its left operand has no value, like a missing member, so the two
 * readings differ only in an object that has that operand.
 */

import { bytesEqual } from "../../base/index.ts";
import { type Cursor, isDigit } from "../cursor.ts";
import { type Children, typeAt } from "../values.ts";

/** Matches what may follow an operator: a constant, the start of a path, or nothing. It ends at the next operator. */
const OPERAND = /^(?:(?:0|[1-9]\d*)(?:[eE]\d*)?|[@$]|true|false|null)?$/;
const OPERATOR = /[-/+%^~?=!<>&|]/;
/** Other dialects use these for keys, parents and optional steps. */
const POSTFIX_OPERATORS = "~^?";
/** These are common in names, so they count as operators only in a filter, and only after a number. */
const SEPARATORS = "-/";

export interface AmbiguousName {
  /** The offset of the name in the path. */
  readonly at: number;
  /** The characters that may be operators, by their offsets in the name. */
  readonly operators: ReadonlyMap<number, string>;
}

/**
 * Returns undefined if the name cannot be read as an expression. It has one character for each byte, and the cursor
 * is at its end.
 */
export function ambiguityOf(name: string, cursor: Cursor, isInFilter: boolean): AmbiguousName | undefined {
  if (!OPERATOR.test(name)) return undefined;
  const parts = name.split(OPERATOR);
  const isBeforeFraction = cursor.isAt(".") && isDigit(cursor.peek(1));
  // A name such as `c++` has no right operand.
  if (parts.at(-1) === "" && !isBeforeFraction && !POSTFIX_OPERATORS.includes(name.slice(-1))) return undefined;
  const operators = new Map<number, string>();
  for (let offset = name.length, hasOperands = true; parts.length > 1; ) {
    const operand = parts.pop() as string;
    hasOperands &&= OPERAND.test(operand);
    offset -= operand.length + 1;
    const operator = name.charAt(offset);
    const counts = SEPARATORS.includes(operator) ? isInFilter && hasOperands : isInFilter || hasOperands;
    if (counts && offset > 0) operators.set(offset, operator);
  }
  return operators.size === 0 ? undefined : { at: cursor.at - name.length, operators };
}

/** If the member can be the left operand of an operator in the name, returns that operator's offset in the name. */
export function operatorAfter(
  text: Uint8Array,
  { memberStart, start }: Children,
  key: Uint8Array,
  { operators }: AmbiguousName,
): number | undefined {
  const length = start - memberStart - '"":'.length;
  const operator = operators.get(length);
  if (operator === undefined) return undefined;
  const type = typeAt(text, start);
  if (SEPARATORS.includes(operator) && type !== "integer" && type !== "number") return undefined;
  const name = text.subarray(memberStart + 1, memberStart + 1 + length);
  return bytesEqual(name, key.subarray(1, 1 + length)) ? length : undefined;
}

/** A name in a filter that other dialects read as a property of an array or a string: `.length`, or an index as in `.0`. */
export interface PropertyName {
  /** The offset of the name in the path. */
  readonly at: number;
  /** It is undefined for the length. */
  readonly index: number | undefined;
}

/** `ambiguity` is that of the same name. With it, the property may be a left operand, as in `length-1`. */
export function propertyOf(name: string, at: number, ambiguity: AmbiguousName | undefined): PropertyName | undefined {
  const word = /^(?:length|0|[1-9]\d*)/.exec(name)?.[0];
  if (word === undefined || (word !== name && ambiguity?.operators.has(word.length) !== true)) return undefined;
  return { at, index: word === "length" ? undefined : Number(word) };
}
