import { latin1 } from "../../base/index.ts";
import { shown } from "../errors.ts";
import { SearchError } from "../model.ts";
import type { SearchOptions } from "../options.ts";
import { isSpace } from "../terms.ts";

const isLetterOrDigit = (character: string): boolean =>
  (character >= "a" && character <= "z") ||
  (character >= "A" && character <= "Z") ||
  (character >= "0" && character <= "9");

export const isInWord = (character: string): boolean =>
  isLetterOrDigit(character) || character === "_" || character >= "\x80";

export const isBlank = (character: string): boolean => isSpace(character.charCodeAt(0));

/** Removes each backslash that escapes a character. */
export const unescaped = (text: string): string => (text.includes("\\") ? text.replace(/\\(.)/gs, "$1") : text);

/** A position in the text of a query, which has one character for each byte. */
export class Scanner {
  at = 0;
  readonly #source: string;
  readonly #options: SearchOptions;

  constructor(options: SearchOptions) {
    this.#source = latin1(options.query);
    this.#options = options;
  }

  /** Returns a character without consuming it, or "" at the end. */
  peek(ahead = 0): string {
    return this.#source.charAt(this.at + ahead);
  }

  isAt(token: string): boolean {
    return this.#source.startsWith(token, this.at);
  }

  /** Consumes the token if it comes next. */
  take(token: string): boolean {
    if (!this.isAt(token)) return false;
    this.at += token.length;
    return true;
  }

  /** Consumes blanks, and then the token, which must follow. */
  expect(token: string): void {
    this.skip(isBlank);
    if (!this.take(token)) throw this.syntaxError();
  }

  skip(accepts: (character: string) => boolean): void {
    while (this.at < this.#source.length && accepts(this.peek())) this.at += 1;
  }

  /** Consumes the characters that are accepted or escaped, and returns them with their backslashes. */
  takeWhile(accepts: (character: string) => boolean): string {
    const start = this.at;
    for (let character = this.peek(); character !== ""; character = this.peek()) {
      if (character === "\\") {
        if (this.peek(1) === "") throw this.syntaxError();
        this.at += 2;
      } else if (accepts(character)) this.at += 1;
      else break;
    }
    return this.#source.slice(start, this.at);
  }

  /** Consumes a word, which must follow. */
  word(): string {
    const word = this.takeWhile(isInWord);
    if (word === "") throw this.syntaxError();
    return unescaped(word);
  }

  /** Consumes `$name`, and returns the value of that parameter. */
  parameter(): Uint8Array {
    this.needDialect2("a parameter");
    this.expect("$");
    const name = this.word();
    const value = this.#options.params.get(name);
    if (value === undefined) throw new SearchError(`No such parameter \`${shown(name)}\``);
    return value;
  }

  needDialect2(feature: string): void {
    if (this.#options.dialect === 1) throw new SearchError(`${this.syntaxError().message}: ${feature} needs DIALECT 2`);
  }

  syntaxError(): SearchError {
    return this.errorAt(this.at, "Syntax error");
  }

  errorAt(at: number, problem: string): SearchError {
    const near = /^[^ ]{0,32}/.exec(this.#source.slice(at))?.[0] ?? "";
    return new SearchError(`${problem} at offset ${at} near ${shown(near)}`);
  }
}
