/** Parses the conditions on numeric and geo fields. */

import { areaAround } from "../areas.ts";
import { wordOf } from "../arguments.ts";
import { shown, unsupported } from "../errors.ts";
import { type Area, type NumericRange, SearchError } from "../model.ts";
import { numberIn } from "../numbers.ts";
import { readValue } from "./attributes.ts";
import { BLANK, byteSetOf, type Scanner } from "./scanner.ts";

export const COMPARISONS = ["==", "!=", "<=", ">=", "<", ">"] as const;

const IN_NUMBER = byteSetOf(/[\w.+-]/);
const SHAPE_RELATIONS = ["WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"];
const GAP = byteSetOf(/[\t-\r ,]/);

/** Reads what follows `[`, up to and including `]`. */
export function readRangeOrArea(scanner: Scanner): NumericRange | { readonly area: Area } {
  const relation = SHAPE_RELATIONS.find((keyword) => scanner.takeKeyword(keyword));
  if (relation !== undefined) throw unsupported(`a search of shapes (${relation})`);
  const excludesMin = scanner.take("(");
  const min = readNumber(scanner);
  if (scanner.isAt("]") && !excludesMin) {
    scanner.needDialect2("a range with one number");
    scanner.expect("]");
    return { min, max: min, excludesMin, excludesMax: false };
  }
  const excludesMax = scanner.take("(");
  const max = readNumber(scanner);
  if (scanner.take("]")) return { min, max, excludesMin, excludesMax };
  if (excludesMin || excludesMax) throw scanner.syntaxError();
  return { area: readArea(scanner, min, max) };
}

/** Reads the radius and the unit that follow a center, up to and including `]`. */
function readArea(scanner: Scanner, longitude: number, latitude: number): Area {
  const radius = readNumber(scanner);
  const unit = readValue(scanner);
  scanner.expect("]");
  return areaAround({ longitude, latitude }, radius, unit);
}

/** Reads the number after the comparison. For `!=`, this returns the range that is excluded. */
export function readComparison(scanner: Scanner, comparison: (typeof COMPARISONS)[number]): NumericRange {
  const value = readNumber(scanner);
  return {
    min: comparison.startsWith("<") ? -Infinity : value,
    max: comparison.startsWith(">") ? Infinity : value,
    excludesMin: comparison === ">",
    excludesMax: comparison === "<",
  };
}

/** Also consumes the gap after the number. */
export function readNumber(scanner: Scanner): number {
  scanner.skip(BLANK);
  const value = ["$", "-$", "+$"].some((token) => scanner.isAt(token)) ? readParameter(scanner) : readLiteral(scanner);
  scanner.skip(GAP);
  return value;
}

function readLiteral(scanner: Scanner): number {
  const start = scanner.at;
  scanner.skip(IN_NUMBER);
  const value = numberIn(scanner.bytes, start, scanner.at);
  if (Number.isNaN(value)) throw scanner.errorAt(start, "Syntax error");
  return value;
}

function readParameter(scanner: Scanner): number {
  const isNegated = !scanner.take("+") && scanner.take("-");
  const text = scanner.parameter();
  const value = numberIn(text, 0, text.length);
  if (Number.isNaN(value)) throw new SearchError(`Invalid numeric value (${shown(wordOf(text))}) for a parameter`);
  return isNegated ? 0 - value : value;
}
