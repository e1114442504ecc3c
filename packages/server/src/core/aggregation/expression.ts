/** Compiles the expressions of APPLY and FILTER. */

import { checkLimit, SearchError, shown, unsupported } from "../search/index.ts";
import type { Budget } from "./budget.ts";
import { FUNCTIONS } from "./functions.ts";
import { EXPRESSION_DEPTH_MAX, PROPERTIES_MAX } from "./limits.ts";
import { OPERATOR_LEVELS, type Operator, POWER, TIMES } from "./operators.ts";
import { bytesOf, isAbsent, isTrue, type Row, type Value } from "./values.ts";

export type Evaluate = (row: Row, budget: Budget) => Value;

/** Resolves the names in an expression. Both methods throw a `SearchError` for an unknown one. */
export interface Scope {
  positionOf(property: string): number;
  parameter(name: string): string;
}

interface Term {
  readonly evaluate: Evaluate;
  /** It is defined if the term is only a property. */
  readonly position?: number;
  readonly isNumberLiteral?: boolean;
}

const SPACE = /[ \t\r\n]*/y;
const NUMBER = /(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?/iy;
const WORD = /\w+/y;
const NAME = /(?:[\w.$\x80-\xff]|\\[^])+/y;

/** Only punctuation and spaces can be escaped. Any other backslash stands for itself. */
const unescaped = (text: string): string => text.replace(/\\([ -/:-@[-`{-~])/g, "$1");
const constant = (value: Value): Term => ({ evaluate: () => value, isNumberLiteral: typeof value === "number" });

function operate(operator: Operator, one: Value, other: Value, budget: Budget): Value {
  budget.addRowWork(bytesOf(one) + bytesOf(other));
  return operator(one, other);
}

export function compileExpression(text: string, scope: Scope): Evaluate {
  return new Parser(text, scope).parse().evaluate;
}

class Parser {
  readonly #text: string;
  readonly #scope: Scope;
  #at = 0;
  #depth = 0;

  constructor(text: string, scope: Scope) {
    this.#text = text;
    this.#scope = scope;
  }

  parse(): Term {
    const term = this.#logical("||");
    this.#match(SPACE);
    if (this.#at < this.#text.length) throw this.#syntaxError();
    return term;
  }

  #syntaxError(): SearchError {
    return new SearchError(
      `Syntax error at offset ${this.#at} near '${shown(this.#text.slice(this.#at, this.#at + 20))}'`,
    );
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return undefined;
    const from = this.#at;
    this.#at = pattern.lastIndex;
    return this.#text.slice(from, this.#at);
  }

  #require(pattern: RegExp): string {
    const text = this.#match(pattern);
    if (text === undefined) throw this.#syntaxError();
    return text;
  }

  #take(symbol: string): boolean {
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#match(SPACE);
    if (!this.#text.startsWith(symbol, this.#at)) return false;
    this.#at += symbol.length;
    return true;
  }

  #nested(parse: () => Term): Term {
    this.#depth += 1;
    checkLimit(this.#depth, EXPRESSION_DEPTH_MAX, "levels of nesting in an expression");
    const term = parse();
    this.#depth -= 1;
    return term;
  }

  /** The terms after the deciding one are not evaluated, so that `exists(@a) && @a > 0` cannot fail. */
  #logical(symbol: "||" | "&&"): Term {
    const isOr = symbol === "||";
    const terms: Term[] = [];
    do terms.push(isOr ? this.#logical("&&") : this.#chain(0));
    while (this.#take(symbol));
    if (terms.length === 1) return terms[0] as Term;
    if (isOr) return { evaluate: (row, budget) => Number(terms.some(({ evaluate }) => isTrue(evaluate(row, budget)))) };
    return { evaluate: (row, budget) => Number(terms.every(({ evaluate }) => isTrue(evaluate(row, budget)))) };
  }

  #chain(level: number): Term {
    const operators = OPERATOR_LEVELS[level];
    if (operators === undefined) return this.#power();
    const first = this.#chain(level + 1);
    const rest: { operator: Operator; evaluate: Evaluate }[] = [];
    for (;;) {
      const found = operators.find(([symbol]) => this.#take(symbol));
      if (found === undefined) break;
      rest.push({ operator: found[1], evaluate: this.#chain(level + 1).evaluate });
    }
    if (rest.length === 0) return first;
    return {
      evaluate(row, budget) {
        let value = first.evaluate(row, budget);
        for (const { operator, evaluate } of rest) value = operate(operator, value, evaluate(row, budget), budget);
        return value;
      },
    };
  }

  #power(): Term {
    const base = this.#unary();
    if (!this.#take("^")) return base;
    const { evaluate } = this.#nested(() => this.#power());
    return { evaluate: (row, budget) => operate(POWER, base.evaluate(row, budget), evaluate(row, budget), budget) };
  }

  #unary(): Term {
    const sign = ["!", "-", "+"].find((symbol) => this.#take(symbol));
    if (sign === undefined) return this.#primary();
    const { evaluate, isNumberLiteral = false } = this.#nested(() => this.#unary());
    if (sign === "!") return { evaluate: (row, budget) => Number(!isTrue(evaluate(row, budget))) };
    const factor = sign === "-" ? -1 : 1;
    return { evaluate: (row, budget) => operate(TIMES, factor, evaluate(row, budget), budget), isNumberLiteral };
  }

  #primary(): Term {
    if (this.#take("(")) {
      const term = this.#nested(() => this.#logical("||"));
      if (!this.#take(")")) throw this.#syntaxError();
      return term;
    }
    if (this.#take("@")) return this.#property(unescaped(this.#require(NAME)));
    if (this.#take("$")) return constant(this.#scope.parameter(this.#require(WORD)));
    const quote = ['"', "'"].find((symbol) => this.#take(symbol));
    if (quote !== undefined) return constant(this.#quoted(quote));
    const number = this.#match(NUMBER);
    if (number !== undefined) return constant(Number(number));
    const word = this.#require(WORD);
    const name = word.toLowerCase();
    if (this.#take("(")) return this.#call(name);
    if (name === "inf" || name === "null") return constant(name === "inf" ? Infinity : null);
    throw new SearchError(`Unknown symbol '${shown(word)}'. The name of a property must start with @`);
  }

  #quoted(quote: string): string {
    const [text, from] = [this.#text, this.#at];
    let end = from;
    while (end < text.length && text[end] !== quote) end += text[end] === "\\" ? 2 : 1;
    if (end >= text.length) throw this.#syntaxError();
    this.#at = end + 1;
    return unescaped(text.slice(from, end));
  }

  #property(name: string): Term {
    const position = this.#scope.positionOf(name);
    const evaluate: Evaluate = (row) => {
      const value = row[position];
      if (value !== undefined) return value;
      throw new SearchError(
        `Could not find the value for a parameter name, consider using EXISTS if applicable for ${shown(name)}`,
      );
    };
    return { evaluate, position };
  }

  #arguments(): Term[] {
    const terms: Term[] = [];
    if (this.#take(")")) return terms;
    do checkLimit(terms.push(this.#nested(() => this.#logical("||"))), PROPERTIES_MAX, "arguments of a function");
    while (this.#take(","));
    if (!this.#take(")")) throw this.#syntaxError();
    return terms;
  }

  #call(name: string): Term {
    if (name === "matched_terms") throw unsupported("the function matched_terms");
    const terms = this.#arguments();
    if (name === "exists") return existsOf(counted(name, terms, 1, 1)[0] as Term);
    if (name === "case") {
      const [condition, ifTrue, ifFalse] = counted(name, terms, 3, 3) as [Term, Term, Term];
      return {
        evaluate: (row, budget) => (isTrue(condition.evaluate(row, budget)) ? ifTrue : ifFalse).evaluate(row, budget),
      };
    }
    return callOf(name, terms);
  }
}

function counted(name: string, terms: Term[], min: number, max: number): Term[] {
  if (terms.length >= min && terms.length <= max) return terms;
  throw new SearchError(`Invalid number of arguments for function '${name}'`);
}

function existsOf({ position, evaluate }: Term): Term {
  return {
    evaluate: (row, budget) => Number(!isAbsent(position === undefined ? evaluate(row, budget) : row[position])),
  };
}

function callOf(name: string, terms: Term[]): Term {
  const found = FUNCTIONS.get(name);
  if (found === undefined) throw new SearchError(`Unknown function name '${shown(name)}'`);
  const { min, max, texts = 0, run } = found;
  // A number in a row may have been a text in its document, so only a literal is certain to have the wrong type.
  if (counted(name, terms, min, max).some(({ isNumberLiteral }, at) => at < texts && isNumberLiteral === true)) {
    if (found.toleratesNumbers === true) return constant(null);
    throw new SearchError(`Invalid type for an argument of function '${name}': expected a string`);
  }
  return {
    evaluate(row, budget) {
      const args = terms.map(({ evaluate }) => evaluate(row, budget));
      budget.addRowWork(bytesOf(args));
      return run(args, budget);
    },
  };
}
