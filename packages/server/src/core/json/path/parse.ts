import { latin1, latin1Bytes, type Rules } from "../../base/index.ts";
import { Cursor, isDigit } from "../cursor.ts";
import { type Charge, JsonError } from "../limits.ts";
import { canonicalJson } from "../parser.ts";
import { Regex } from "../regex/regex.ts";
import { stringAt } from "../strings.ts";
import { ambiguityOf, propertyOf } from "./ambiguous-name.ts";
import { COMPARISONS, type Condition, JsonPath, type Operand, type Selector, type Step } from "./syntax.ts";

/** These bound the memory of a parsed path. */
export const PATH_BYTES_MAX: number = 64 * 1024;
export const PATH_PATTERNS_MAX = 64;
const PATH_BYTE_WORK = 128;

const ROOT = new JsonPath(false, [], []);
const WILDCARD: Selector = { kind: "wildcard" };

const isSpace = (character: string): boolean => " \t\r\n".includes(character);
const isQuote = (character: string): boolean => character === '"' || character === "'";
const isInName = (character: string): boolean => character > " " && !".[]()*,'\"\\".includes(character);
const isInOperandName = (character: string): boolean => isInName(character) && !"=!<>&|".includes(character);

/**
 * Parses a JSONPath or a legacy path. Throws a `JsonError` with the offset of the mistake. With `mayCreate`, the path
 * may name a new member, so no name outside a filter is taken for an expression.
 */
export function parsePath(bytes: Uint8Array, charge: Charge, rules: Rules, mayCreate = false): JsonPath {
  if (bytes.length > PATH_BYTES_MAX)
    throw new JsonError(`the path has ${bytes.length} bytes, but the limit is ${PATH_BYTES_MAX}`);
  charge(bytes.length * PATH_BYTE_WORK);
  const source = latin1(bytes);
  if (source === "$") return ROOT;
  return source === "." ? new JsonPath(true, [], []) : new PathParser(source, charge, rules, mayCreate).parse();
}

/** A recursive descent parser. Spaces are allowed only within brackets. */
class PathParser {
  readonly #cursor: Cursor;
  readonly #charge: Charge;
  readonly #isStrict: boolean;
  readonly #mayCreate: boolean;
  readonly #absoluteOperands: Step[][] = [];
  #patterns = 0;
  /** Whether the innermost open bracket follows `..`. */
  #isInRecursiveStep = false;

  constructor(source: string, charge: Charge, rules: Rules, mayCreate: boolean) {
    this.#cursor = new Cursor(source, "path");
    this.#charge = charge;
    this.#isStrict = rules.refusesAmbiguousJsonPaths;
    this.#mayCreate = mayCreate;
  }

  parse(): JsonPath {
    const cursor = this.#cursor;
    // The first name of a legacy path may begin with a dollar sign, as in `$ref`.
    const isLegacy = !cursor.isAt("$.") && !cursor.isAt("$[");
    if (!isLegacy) cursor.expect("$");
    const first = this.#isAtStep() ? [] : [this.#step(isInName, true)];
    const steps = [...first, ...this.#steps(isInName)];
    if (cursor.peek() !== "")
      throw cursor.error("expected '.' or '['; write a name with special characters as ['a b']");
    return new JsonPath(isLegacy, steps, this.#absoluteOperands);
  }

  #isAtStep(): boolean {
    return this.#cursor.isAt(".") || this.#cursor.isAt("[");
  }

  #steps(isName: typeof isInName): Step[] {
    const steps: Step[] = [];
    while (this.#isAtStep()) steps.push(this.#step(isName, steps.length === 0));
    return steps;
  }

  #step(isName: typeof isInName, isFirst: boolean): Step {
    const cursor = this.#cursor;
    const isRecursive = cursor.take(".") && cursor.take(".");
    if (cursor.take("*")) return { selectors: [WILDCARD], isRecursive };
    if (cursor.take("[")) {
      const outer = this.#isInRecursiveStep;
      this.#isInRecursiveStep = isRecursive;
      const selectors = this.#separated(",", () => this.#selector());
      this.#isInRecursiveStep = outer;
      cursor.expect("]");
      return { selectors, isRecursive };
    }
    const start = cursor.at;
    const name = cursor.takeWhile(isName);
    if (name === "") throw cursor.error("expected a name, '*' or '['");
    const key = this.#canonical(`"${name}"`, start, "the name is not valid UTF-8");
    const isInFilter = isName === isInOperandName;
    const mayBeExpression = this.#isStrict && (isInFilter || !this.#mayCreate);
    const ambiguity = mayBeExpression ? ambiguityOf(name, cursor, isInFilter) : undefined;
    // A search of all descendants meets arrays and strings in any document, so they say nothing about the name.
    const isSearch = isRecursive || (isFirst && this.#isInRecursiveStep);
    const property = this.#isStrict && isInFilter && !isSearch ? propertyOf(name, start, ambiguity) : undefined;
    return { selectors: [{ kind: "name", key, ambiguity }], isRecursive, property };
  }

  #separated<Item>(separator: string, parse: () => Item): Item[] {
    const items = [parse()];
    while (this.#take(separator)) items.push(parse());
    return items;
  }

  /** Consumes the token if it comes next, and in any case the spaces around it. */
  #take(token: string): boolean {
    this.#cursor.takeWhile(isSpace);
    const isTaken = this.#cursor.take(token);
    this.#cursor.takeWhile(isSpace);
    return isTaken;
  }

  #selector(): Selector {
    const cursor = this.#cursor;
    if (this.#take("*")) return WILDCARD;
    if (this.#take("?")) return { kind: "filter", condition: this.#condition() };
    if (isQuote(cursor.peek())) return { kind: "name", key: this.#string(false) };
    const from = this.#integer();
    if (!this.#take(":")) {
      if (from === undefined) throw cursor.error("expected a quoted name, an index, a slice, '*' or '?'");
      return { kind: "index", index: from };
    }
    const to = this.#integer() ?? Number.MAX_SAFE_INTEGER;
    const hasStride = this.#take(":");
    const start = cursor.at;
    const stride = (hasStride ? this.#integer() : undefined) ?? 1;
    if (stride < 1) throw cursor.error("the step of a slice must be positive", start);
    return { kind: "slice", from: from ?? 0, to, stride };
  }

  #integer(): number | undefined {
    const sign = this.#cursor.take("-") ? -1 : 1;
    const digits = this.#cursor.takeWhile(isDigit);
    if (digits !== "") return sign * Math.min(Number(digits), Number.MAX_SAFE_INTEGER);
    if (sign < 0) throw this.#cursor.error("expected a digit");
    return undefined;
  }

  #condition(): Condition {
    const joined = (kind: "and" | "or", operator: string, parse: () => Condition): Condition => {
      const conditions = this.#separated(operator, parse);
      return conditions.length === 1 ? (conditions[0] as Condition) : { kind, conditions };
    };
    return this.#cursor.nested(() => joined("or", "||", () => joined("and", "&&", () => this.#term())));
  }

  #term(): Condition {
    const isNegated = this.#take("!");
    const condition = this.#take("(") ? this.#parenthesized() : this.#test(!isNegated);
    return isNegated ? { kind: "not", condition } : condition;
  }

  #parenthesized(): Condition {
    const condition = this.#condition();
    this.#cursor.expect(")");
    return condition;
  }

  /** A comparison needs parentheses after `!`, because `!a == b` would be ambiguous. */
  #test(mayCompare: boolean): Condition {
    const left = this.#operand();
    if (mayCompare) {
      if (this.#take("=~")) return { kind: "match", subject: left, pattern: this.#pattern() };
      const comparison = COMPARISONS.find((token) => this.#take(token));
      if (comparison !== undefined) return { kind: "compare", comparison, left, right: this.#operand() };
    }
    if (left.kind === "literal") throw this.#cursor.error("a constant is not a condition; compare it with a path");
    return { kind: "exists", operand: left };
  }

  #pattern(): Regex | Operand {
    if (!isQuote(this.#cursor.peek())) {
      const start = this.#cursor.at;
      const operand = this.#operand();
      if (this.#isStrict && operand.kind === "literal")
        throw this.#cursor.error("a regular expression must be a quoted string or a path", start);
      return operand;
    }
    this.#patterns += 1;
    if (this.#patterns > PATH_PATTERNS_MAX)
      throw this.#cursor.error(`more than ${PATH_PATTERNS_MAX} regular expressions`);
    return new Regex(stringAt(this.#string(true), 0), this.#charge);
  }

  #operand(): Operand {
    const cursor = this.#cursor;
    const errorOffset = this.#isStrict ? cursor.at : undefined;
    if (cursor.take("@")) return { kind: "relative", steps: this.#steps(isInOperandName), errorOffset };
    if (cursor.take("$")) {
      const steps = this.#steps(isInOperandName);
      return { kind: "absolute", index: this.#absoluteOperands.push(steps) - 1, errorOffset };
    }
    if (isQuote(cursor.peek())) return { kind: "literal", text: this.#string(false) };
    const start = cursor.at;
    const word = cursor.takeWhile(
      (character) => character === "." || (character !== "{" && isInOperandName(character)),
    );
    const text = this.#canonical(word, start, "expected '@', '$', a quoted string, a number, true, false or null");
    return { kind: "literal", text };
  }

  /**
   * Returns a quoted string as canonical JSON. In a pattern, a backslash escapes only quotes and itself, so that `\d`
   * and `\\d` mean the same.
   */
  #string(isPattern: boolean): Uint8Array {
    const cursor = this.#cursor;
    const [start, quote] = [cursor.at, cursor.peek()];
    cursor.expect(quote);
    let json = "";
    while (!cursor.take(quote)) {
      if (cursor.peek() === "") throw cursor.error("the string has no closing quote", start);
      if (cursor.take("\\'")) json += "'";
      else if (cursor.take('\\"') || cursor.take('"')) json += '\\"';
      else if (cursor.take("\\\\") || (isPattern && cursor.take("\\"))) json += "\\\\";
      else {
        json += cursor.peek();
        cursor.at += 1;
      }
    }
    return this.#canonical(
      `"${json}"`,
      start,
      "the string has a control character, an invalid escape or invalid UTF-8",
    );
  }

  /** The JSON parser's own error would give a position in the token instead of the path. */
  #canonical(json: string, start: number, problem: string): Uint8Array {
    try {
      return canonicalJson(latin1Bytes(json), this.#charge);
    } catch (error) {
      throw error instanceof JsonError ? this.#cursor.error(problem, start) : error;
    }
  }
}
