import { latin1 } from "../../base/index.ts";
import { Char } from "../../json/index.ts";
import { checkLimit, shown } from "../errors.ts";
import { CLAUSES_MAX, NAME_BYTES_MAX, PATTERNS_MAX, QUERY_BYTES_MAX } from "../limits.ts";
import { SearchError } from "../model.ts";
import type { SearchOptions } from "../options.ts";

/** For each byte, 1 if it is in the set. */
export type ByteSet = Uint8Array;

export const byteSetOf = (characterClass: RegExp): ByteSet =>
  Uint8Array.from({ length: 256 }, (_, byte) => Number(characterClass.test(String.fromCharCode(byte))));

export const IN_WORD: ByteSet = byteSetOf(/[\w\x80-\xff]/);
export const BLANK: ByteSet = byteSetOf(/[\t-\r ]/);
export const IN_DOUBLE_QUOTES: ByteSet = byteSetOf(/[^"]/);
export const IN_SINGLE_QUOTES: ByteSet = byteSetOf(/[^']/);

const APOSTROPHE = 0x27;
const NEAR_BYTES_MAX = 32;

/** A position in the text of a query, and the counts of what it has read. Its strings have one character for each byte. */
export class Scanner {
  at = 0;
  readonly bytes: Uint8Array;
  readonly #options: SearchOptions;
  #clauses = 0;
  #patterns = 0;
  #textBytes = 0;
  /** Each level of a nested query looks ahead, so these two keep that from passing the same bytes again. */
  #arrow: { readonly start: number; readonly end: number } | undefined;
  #lastQuote: number | undefined;

  constructor(options: SearchOptions) {
    this.bytes = options.query;
    this.#options = options;
  }

  /** Returns the next character without consuming it, or "" at the end. */
  peek(): string {
    return this.at < this.bytes.length ? String.fromCharCode(this.bytes[this.at] as number) : "";
  }

  isAt(token: string): boolean {
    for (let at = 0; at < token.length; at += 1) if (this.bytes[this.at + at] !== token.charCodeAt(at)) return false;
    return true;
  }

  /** Consumes the token if it comes next. */
  take(token: string): boolean {
    if (!this.isAt(token)) return false;
    this.at += token.length;
    return true;
  }

  /** Consumes a whole word in any case, if it comes next. The keyword is in upper case. */
  takeKeyword(keyword: string): boolean {
    const end = this.at + keyword.length;
    if (IN_WORD[this.bytes[end] ?? 0] === 1 || ((this.bytes[this.at] ?? 0) & ~0x20) !== keyword.charCodeAt(0))
      return false;
    if (latin1(this.bytes.subarray(this.at, end)).toUpperCase() !== keyword) return false;
    this.at = end;
    return true;
  }

  /** Consumes `=>` and the bracket after it, if they come next. */
  takeArrow(bracket: string): boolean {
    this.skip(BLANK);
    const start = this.at;
    if (!this.take("=>")) return false;
    if (this.#arrow?.start === start) this.at = this.#arrow.end;
    this.skip(BLANK);
    this.#arrow = { start, end: this.at };
    if (this.take(bracket)) return true;
    this.at = start;
    return false;
  }

  /** Whether another single quote follows the one at this offset. */
  isClosedQuote(start: number): boolean {
    return start < (this.#lastQuote ??= lastQuoteIn(this.bytes));
  }

  /** Consumes blanks, and then the token, which must follow. */
  expect(token: string): void {
    this.skip(BLANK);
    if (!this.take(token)) throw this.syntaxError();
  }

  skip(set: ByteSet): void {
    const { bytes } = this;
    let { at } = this;
    while (at < bytes.length && set[bytes[at] as number] === 1) at += 1;
    this.at = at;
  }

  /** Also skips any byte that a backslash escapes. Returns the number of bytes consumed. */
  skipEscaped(set: ByteSet): number {
    const { bytes, at: start } = this;
    let at = start;
    while (at < bytes.length) {
      const byte = bytes[at] as number;
      if (byte === Char.backslash) at += 2;
      else if (set[byte] === 1) at += 1;
      else break;
    }
    if (at > bytes.length) throw this.errorAt(bytes.length - 1, "Syntax error");
    this.at = at;
    return at - start;
  }

  /** Consumes a name, which must follow, and returns it without its escapes. */
  word(): string {
    const length = this.skipEscaped(IN_WORD);
    if (length === 0) throw this.syntaxError();
    checkLimit(length, 2 * NAME_BYTES_MAX, "bytes in a name");
    return latin1(this.bytes.subarray(this.at - length, this.at)).replace(/\\(.)/gs, "$1");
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

  /** Consumes `w'pattern'`, and returns the pattern with its escapes. */
  wildcards(): Uint8Array {
    this.expect("w'");
    const start = this.at;
    const source = this.isAt("$")
      ? this.parameter()
      : this.bytes.subarray(start, start + this.skipEscaped(IN_SINGLE_QUOTES));
    this.expect("'");
    return source;
  }

  countClause(): void {
    checkLimit((this.#clauses += 1), CLAUSES_MAX, "clauses in a query");
  }

  countPattern(): void {
    checkLimit((this.#patterns += 1), PATTERNS_MAX, "patterns in a query");
  }

  countBytes(length: number): void {
    checkLimit((this.#textBytes += length), QUERY_BYTES_MAX, "bytes in the tags and words of a query");
  }

  needDialect2(feature: string): void {
    if (this.#options.dialect === 1) throw new SearchError(`${this.syntaxError().message}: ${feature} needs DIALECT 2`);
  }

  syntaxError(): SearchError {
    return this.errorAt(this.at, "Syntax error");
  }

  errorAt(at: number, problem: string): SearchError {
    const near = latin1(this.bytes.subarray(at, at + NEAR_BYTES_MAX)).replace(/ .*/s, "");
    return new SearchError(
      `${problem} at offset ${at} near ${at < this.bytes.length ? shown(near) : "the end of the query"}`,
    );
  }
}

function lastQuoteIn(bytes: Uint8Array): number {
  let last = -1;
  for (let at = 0; at < bytes.length; at += bytes[at] === Char.backslash ? 2 : 1)
    if (bytes[at] === APOSTROPHE) last = at;
  return last;
}
