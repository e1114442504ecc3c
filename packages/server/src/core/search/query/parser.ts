/**
 * The query language. The dialects differ in how their operators bind:
 *
 *   text         dialect 1       dialect 2
 *   a b | c      a (b | c)       (a b) | c
 *   -a b | c     -(a (b | c))    ((-a) b) | c
 *   -a -b        (-a) (-b)       (-a) (-b)
 */

import { foldedText } from "../case-folding.ts";
import { checkLimit, shown, unsupported } from "../errors.ts";
import { DEFAULT_STOP_WORDS } from "../languages.ts";
import { CLAUSES_MAX, NESTING_MAX, OPERATORS_MAX, QUERY_DEPTH_MAX } from "../limits.ts";
import { type Field, hasFlag, type NumericRange, type Query, type Schema, SearchError } from "../model.ts";
import type { SearchOptions } from "../options.ts";
import { MISSING_TERM } from "../terms.ts";
import { ALL, depthOf, inRange, joined, NONE, negated } from "./nodes.ts";
import { COMPARISONS, readComparison, readRange } from "./ranges.ts";
import { BLANK, byteSetOf, IN_WORD, Scanner } from "./scanner.ts";
import { TagReader } from "./tags.ts";

/** A part of a query. It is undefined if it has only stop words. */
type Part = Query | undefined;

/** Redis ignores this punctuation between clauses. */
const GAP = byteSetOf(/[\t-\r ,;&+]/);

const fullText = (what: string): SearchError => unsupported(`full-text search (${what})`);

/** Returns the condition of the query, FILTER and INKEYS together. */
export function parseQuery(options: SearchOptions, schema: Schema): Query {
  const parser = new Parser(options, schema);
  const parts = [parser.parse(), ...options.filters.map((filter) => parser.filter(filter.field, filter))];
  if (options.keys !== undefined) parts.push({ kind: "keys", keys: options.keys.map((key) => new Uint8Array(key)) });
  const query = joined("and", parts) ?? NONE;
  checkLimit(depthOf(query), QUERY_DEPTH_MAX, "levels of alternating operators in a query");
  return query;
}

class Parser {
  readonly #options: SearchOptions;
  readonly #schema: Schema;
  readonly #scanner: Scanner;
  readonly #tags: TagReader;
  #stopWords: ReadonlySet<string> | undefined;
  #clauses = 0;
  #operators = 0;
  #nesting = 0;

  constructor(options: SearchOptions, schema: Schema) {
    this.#options = options;
    this.#schema = schema;
    this.#scanner = new Scanner(options);
    this.#tags = new TagReader(this.#scanner);
  }

  /** As in Redis, a query that is empty or has only stop words matches nothing. */
  parse(): Query {
    const query = this.#next() === "" ? undefined : this.#expression();
    if (this.#next() !== "") throw this.#scanner.syntaxError();
    return query ?? NONE;
  }

  filter(name: string, range: NumericRange): Query {
    return this.#range(name, range, (problem) => new SearchError(`${problem} in FILTER: ${shown(name)}`));
  }

  /** Skips a gap, and returns the character after it. */
  #next(): string {
    const scanner = this.#scanner;
    scanner.skip(GAP);
    if (!scanner.take("=>")) return scanner.peek();
    scanner.skip(BLANK);
    throw unsupported(scanner.isAt("{") ? "a list of query attributes (=>{...})" : "vector search (KNN)");
  }

  #takesOr(): boolean {
    return this.#next() === "|" && this.#scanner.take("|");
  }

  #isAtEndOfGroup(): boolean {
    const next = this.#next();
    return next === "" || next === ")";
  }

  /** Parses the whole query, or what is between parentheses. */
  #expression(): Part {
    if (this.#takesStar()) return ALL;
    if (this.#options.dialect === 1) return this.#unionsOfDialect1(false);
    const alternatives: Part[] = [];
    do {
      const parts: Part[] = [];
      do parts.push(this.#operand());
      while (!this.#isAtEndOfGroup() && this.#next() !== "|");
      alternatives.push(joined("and", parts));
    } while (this.#takesOr());
    return joined("or", alternatives);
  }

  /** A star matches all documents if it stands alone. */
  #takesStar(): boolean {
    const scanner = this.#scanner;
    if (this.#next() !== "*") return false;
    const start = scanner.at;
    scanner.at += 1;
    if (this.#isAtEndOfGroup()) return true;
    scanner.at = start;
    return false;
  }

  /** Parses an intersection of unions. A negation extends over one, up to the next negation that starts a union. */
  #unionsOfDialect1(isNegated: boolean): Part {
    const parts: Part[] = [];
    do {
      const alternatives: Part[] = [];
      do alternatives.push(this.#operand());
      while (this.#takesOr());
      parts.push(joined("or", alternatives));
    } while (!this.#isAtEndOfGroup() && !(isNegated && this.#next() === "-"));
    return joined("and", parts);
  }

  #operand(): Part {
    const first = this.#next();
    if (first !== "(" && first !== "-") return this.#clause(first);
    checkLimit((this.#operators += 1), OPERATORS_MAX, "parentheses and negations in a query");
    checkLimit((this.#nesting += 1), NESTING_MAX, "nested parentheses and negations in a query");
    this.#scanner.at += 1;
    let part: Part;
    if (first === "(") {
      part = this.#expression();
      this.#scanner.expect(")");
    } else {
      part = this.#options.dialect === 1 ? this.#unionsOfDialect1(true) : this.#operand();
      part &&= negated(part);
    }
    this.#nesting -= 1;
    return part;
  }

  #clause(first: string): Part {
    const scanner = this.#scanner;
    checkLimit((this.#clauses += 1), CLAUSES_MAX, "clauses in a query");
    if (first === "@") return this.#condition();
    if (first === "~") throw unsupported("an optional clause (~)");
    if (first === "%") throw fullText("a fuzzy word");
    if (first === '"' || first === "'") throw fullText("a phrase");
    if (first === "$") throw fullText("a parameter as a word");
    if (first === "*" && IN_WORD[scanner.bytes[scanner.at + 1] ?? 0] === 1) throw fullText("a suffix");
    const word = scanner.word();
    if (word.toLowerCase() === "ismissing" && this.#next() === "(") return this.#isMissing();
    if (scanner.isAt("*") || !this.#isStopWord(word)) throw fullText(`the word \`${shown(word)}\``);
    return undefined;
  }

  #isStopWord(word: string): boolean {
    this.#stopWords ??= new Set(this.#options.usesStopWords ? (this.#schema.stopWords ?? DEFAULT_STOP_WORDS) : []);
    return this.#stopWords.has(foldedText(word));
  }

  #isMissing(): Query {
    const scanner = this.#scanner;
    scanner.needDialect2("ismissing");
    scanner.expect("(");
    scanner.expect("@");
    const start = scanner.at - 1;
    const name = scanner.word();
    scanner.expect(")");
    const field = this.#schema.fields.findIndex((candidate) => candidate.name === name);
    if (field < 0) throw scanner.errorAt(start, "Unknown field");
    if (!hasFlag(this.#schema.fields[field] as Field, "INDEXMISSING"))
      throw new SearchError(`'ismissing' requires field '${shown(name)}' to be defined with 'INDEXMISSING'`);
    return { kind: "terms", field, terms: [MISSING_TERM], patterns: [] };
  }

  /** Parses a condition that starts with `@field`. */
  #condition(): Query {
    const scanner = this.#scanner;
    const start = scanner.at;
    const errorOf = (problem: string): SearchError => scanner.errorAt(start, problem);
    scanner.expect("@");
    const name = scanner.word();
    scanner.skip(BLANK);
    if (!scanner.take(":")) {
      const comparison = COMPARISONS.find((token) => scanner.isAt(token));
      if (comparison === undefined) throw scanner.isAt("|") ? fullText("several fields") : scanner.syntaxError();
      scanner.needDialect2("a comparison");
      scanner.expect(comparison);
      const query = this.#range(name, readComparison(scanner, comparison), errorOf);
      return comparison === "!=" ? negated(query) : query;
    }
    scanner.skip(BLANK);
    if (scanner.take("[")) return this.#range(name, readRange(scanner), errorOf);
    if (!scanner.take("{"))
      throw this.#isAtEndOfGroup() ? scanner.syntaxError() : fullText(`\`@${shown(name)}:\` without { or [`);
    const field = this.#fieldOf(name, "tag", errorOf);
    const list = this.#tags.readList(field === undefined ? undefined : this.#schema.fields[field]);
    return field === undefined ? NONE : { kind: "terms", field, ...list };
  }

  #range(name: string, range: NumericRange, errorOf: (problem: string) => SearchError): Query {
    const field = this.#fieldOf(name, "numeric", errorOf);
    return field === undefined ? NONE : inRange(field, range);
  }

  /**
   * Returns undefined if a condition on the field matches nothing. In dialect 1 that includes a field that is unknown or
   * has another type, on which LangGraph.js relies when it filters by metadata.
   */
  #fieldOf(name: string, type: Field["type"], errorOf: (problem: string) => SearchError): number | undefined {
    const number = this.#schema.fields.findIndex((candidate) => candidate.name === name);
    const field = number < 0 ? undefined : this.#schema.fields[number];
    if (field?.type === type) return hasFlag(field, "NOINDEX") ? undefined : number;
    if (this.#options.dialect === 1) return undefined;
    throw errorOf(field === undefined ? "Unknown field" : `Expected a ${type.toUpperCase()} field`);
  }
}
