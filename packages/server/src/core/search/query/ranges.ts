/** Parses the conditions on a numeric field. */

import { wordOf } from "../arguments.ts";
import { shown, unsupported } from "../errors.ts";
import { type NumericRange, SearchError } from "../model.ts";
import { numberIn } from "../numbers.ts";
import { BLANK, byteSetOf, IN_WORD, type Scanner } from "./scanner.ts";

export const COMPARISONS = ["==", "!=", "<=", ">=", "<", ">"] as const;

const IN_NUMBER = byteSetOf(/[\w.+-]/);
const IN_BRACKETS = byteSetOf(/[^\]]/);
const GAP = byteSetOf(/[\t-\r ,]/);

/** Reads what follows `[`, up to and including `]`. */
export function readRange(scanner: Scanner): NumericRange {
  scanner.skip(BLANK);
  const start = scanner.at;
  const keyword = scanner.takeAll(IN_WORD).toUpperCase();
  if (keyword === "VECTOR_RANGE") throw unsupported("vector search (VECTOR_RANGE)");
  if (["WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"].includes(keyword))
    throw unsupported(`a search of shapes (${keyword})`);
  scanner.at = start;
  const excludesMin = scanner.take("(");
  const min = readNumber(scanner);
  if (scanner.isAt("]") && !excludesMin) {
    scanner.needDialect2("a range with one number");
    scanner.expect("]");
    return { min, max: min, excludesMin, excludesMax: false };
  }
  const excludesMax = scanner.take("(");
  const max = readNumber(scanner);
  if (!scanner.take("]")) throw errorAfterRange(scanner);
  return { min, max, excludesMin, excludesMax };
}

/** A radius and its unit may follow. */
function errorAfterRange(scanner: Scanner): SearchError {
  const error = scanner.syntaxError();
  const rest = scanner.takeAll(IN_BRACKETS);
  return /[ ,](?:m|km|mi|ft|\$\w+) ?$/i.test(rest.slice(-64)) ? unsupported("a search by radius (GEO)") : error;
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
function readNumber(scanner: Scanner): number {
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
