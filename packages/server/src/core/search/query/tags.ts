/** Parses the lists of tags in a query. */

import { latin1, latin1Bytes } from "../../base/index.ts";
import { foldedText } from "../case-folding.ts";
import { checkLimit } from "../errors.ts";
import { PATTERNS_MAX, QUERY_BYTES_MAX, QUERY_VALUES_MAX } from "../limits.ts";
import { type Field, hasFlag, SearchError, type TermPattern } from "../model.ts";
import { isMissingTerm } from "../terms.ts";
import { ANY_CHARACTER, ANY_TEXT, checkPatternTail, patternOf, tokensOf } from "./pattern.ts";
import { isBlank, type Scanner, unescaped } from "./scanner.ts";

interface TagList {
  readonly terms: Uint8Array[];
  readonly patterns: TermPattern[];
}

const isInBareWord = (character: string): boolean =>
  character !== "|" && character !== "}" && character !== "{" && character !== "*" && !isBlank(character);

/** Its limits apply to all lists of a query together. */
export class TagReader {
  readonly #scanner: Scanner;
  #tags = 0;
  #patterns = 0;
  #bytes = 0;

  constructor(scanner: Scanner) {
    this.#scanner = scanner;
  }

  /** Reads what follows `{`, up to and including `}`. The field is undefined if the list cannot match anything. */
  readList(field: Field | undefined): TagList {
    const scanner = this.#scanner;
    const list: TagList = { terms: [], patterns: [] };
    const normalize = field === undefined || hasFlag(field, "CASESENSITIVE") ? String : foldedText;
    do {
      checkLimit((this.#tags += 1), QUERY_VALUES_MAX, "tags in a query");
      scanner.skip(isBlank);
      if (scanner.take("w'")) this.#addWildcards(list, normalize(this.#wildcards()));
      else {
        const isSuffix = scanner.take("*");
        const text = normalize(this.#text());
        const isPrefix = scanner.take("*");
        if (isSuffix || isPrefix) this.#addAffix(list, text, isSuffix, isPrefix);
        else if (text !== "" || field === undefined || hasFlag(field, "INDEXEMPTY")) addTerm(list, text);
        else throw new SearchError("Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
      }
      scanner.skip(isBlank);
    } while (scanner.take("|"));
    scanner.expect("}");
    return list;
  }

  #text(): string {
    const scanner = this.#scanner;
    const first = scanner.peek();
    if (first === "$") return this.#parameter();
    if (first !== '"' && first !== "'") return this.#counted(this.#bare());
    scanner.at += 1;
    // Between quotes, a backslash before a letter or a digit stands for itself.
    return this.#counted(this.#upTo(first).replace(/\\([^\w\x80-\xff])/g, "$1"));
  }

  /** Punctuation and inner spaces stand for themselves. Redis would replace most punctuation by a space. */
  #bare(): string {
    const scanner = this.#scanner;
    const start = scanner.at;
    let end = start;
    while (!scanner.isAt("$") && scanner.takeWhile(isInBareWord) !== "") {
      end = scanner.at;
      scanner.skip(isBlank);
    }
    if (end === start) throw scanner.syntaxError();
    scanner.at = start;
    return unescaped(scanner.takeWhile(() => scanner.at < end));
  }

  #upTo(quote: string): string {
    const text = this.#scanner.takeWhile((character) => character !== quote);
    this.#scanner.expect(quote);
    return text;
  }

  #parameter(): string {
    return latin1(this.#counted(this.#scanner.parameter()));
  }

  /** Reads what follows `w'`. The result still has its escapes. */
  #wildcards(): string {
    if (!this.#scanner.isAt("$")) return this.#counted(this.#upTo("'"));
    const source = this.#parameter();
    this.#scanner.expect("'");
    return source;
  }

  #counted<Text extends string | Uint8Array>(text: Text): Text {
    checkLimit((this.#bytes += text.length), QUERY_BYTES_MAX, "bytes in the tags of a query");
    return text;
  }

  #addAffix(list: TagList, text: string, isSuffix: boolean, isPrefix: boolean): void {
    if (!isSuffix) return this.#addPattern(list, text, [ANY_TEXT]);
    checkPatternTail(text.length);
    this.#addPattern(list, "", [ANY_TEXT, ...tokensOf(text), ...(isPrefix ? [ANY_TEXT] : [])]);
  }

  #addWildcards(list: TagList, source: string): void {
    let at = 0;
    while (at < source.length && source[at] !== "*" && source[at] !== "?") at += source[at] === "\\" ? 2 : 1;
    const prefix = unescaped(source.slice(0, at));
    const tail: number[] = [];
    for (; at < source.length; at += 1) {
      const character = source[at];
      if (character === "\\" && at + 1 < source.length) at += 1;
      const token = character === "*" ? ANY_TEXT : character === "?" ? ANY_CHARACTER : source.charCodeAt(at);
      checkPatternTail(tail.push(token));
    }
    if (tail.length === 0) addTerm(list, prefix);
    else this.#addPattern(list, prefix, tail);
  }

  #addPattern(list: TagList, prefix: string, tail: readonly number[]): void {
    checkLimit((this.#patterns += 1), PATTERNS_MAX, "tags with wildcards in a query");
    list.patterns.push(patternOf(latin1Bytes(prefix), tail));
  }
}

function addTerm(list: TagList, text: string): void {
  const term = latin1Bytes(text);
  if (!isMissingTerm(term, 0, term.length)) list.terms.push(term);
}
