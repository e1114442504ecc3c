/** Parses the lists of tags in a query. */

import { ByteWriter, EMPTY_BYTES } from "../../base/index.ts";
import { Char } from "../../json/index.ts";
import { foldCase, mayNeedFolding } from "../case-folding.ts";
import { checkLimit } from "../errors.ts";
import { PATTERN_TAIL_BYTES_MAX, PATTERNS_MAX, QUERY_BYTES_MAX, QUERY_VALUES_MAX, TERM_BYTES_MAX } from "../limits.ts";
import { type Field, hasFlag, SearchError, type TermPattern } from "../model.ts";
import { isMissingTerm } from "../terms.ts";
import { ANY_CHARACTER, ANY_TEXT, patternOf } from "./pattern.ts";
import { BLANK, type ByteSet, byteSetOf, IN_WORD, type Scanner } from "./scanner.ts";

interface TagList {
  readonly terms: Uint8Array[];
  readonly patterns: TermPattern[];
}

const STAR = 0x2a;
const QUESTION_MARK = 0x3f;
const IN_BARE_WORD = byteSetOf(/[^|{}*\t-\r ]/);
const IN_DOUBLE_QUOTES = byteSetOf(/[^"]/);
const IN_SINGLE_QUOTES = byteSetOf(/[^']/);
const NO_BYTES: ByteSet = new Uint8Array(256);
const TAG_CAPACITY = 64;

/** Its limits apply to all lists of a query together. */
export class TagReader {
  readonly #scanner: Scanner;
  /** The current tag. */
  readonly #text: ByteWriter = new ByteWriter(TAG_CAPACITY);
  #folded: ByteWriter | undefined;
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
    const folds = field !== undefined && !hasFlag(field, "CASESENSITIVE");
    do {
      checkLimit((this.#tags += 1), QUERY_VALUES_MAX, "tags in a query");
      scanner.skip(BLANK);
      this.#text.reset();
      if (scanner.take("w'")) {
        this.#readWildcards();
        this.#addWildcards(list, this.#copyOfText(folds));
      } else {
        const isSuffix = scanner.take("*");
        this.#readText();
        const text = this.#copyOfText(folds);
        checkLimit(text.length, TERM_BYTES_MAX, "bytes in a tag");
        const isPrefix = scanner.take("*");
        if (isSuffix || isPrefix) this.#addAffix(list, text, isSuffix, isPrefix);
        else if (text.length > 0 || field === undefined || hasFlag(field, "INDEXEMPTY")) addTerm(list, text);
        else throw new SearchError("Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
      }
      scanner.skip(BLANK);
    } while (scanner.take("|"));
    scanner.expect("}");
    return list;
  }

  #readText(): void {
    const scanner = this.#scanner;
    const first = scanner.peek();
    if (first === "$") return this.#append(scanner.parameter());
    if (first !== '"' && first !== "'") return this.#readBare();
    scanner.at += 1;
    const length = scanner.skipEscaped(first === '"' ? IN_DOUBLE_QUOTES : IN_SINGLE_QUOTES);
    // Between quotes, a backslash before a letter or a digit stands for itself.
    this.#appendUnescaped(scanner.bytes, scanner.at - length, scanner.at, IN_WORD);
    scanner.expect(first);
  }

  /** Punctuation and inner spaces stand for themselves. */
  #readBare(): void {
    const scanner = this.#scanner;
    const start = scanner.at;
    let end = start;
    while (!scanner.isAt("$") && scanner.skipEscaped(IN_BARE_WORD) > 0) {
      end = scanner.at;
      scanner.skip(BLANK);
    }
    if (end === start) throw scanner.syntaxError();
    scanner.at = end;
    this.#appendUnescaped(scanner.bytes, start, end, NO_BYTES);
  }

  /** Reads what follows `w'`, and keeps its escapes. */
  #readWildcards(): void {
    const scanner = this.#scanner;
    const start = scanner.at;
    if (scanner.isAt("$")) this.#append(scanner.parameter());
    else this.#append(scanner.bytes.subarray(start, start + scanner.skipEscaped(IN_SINGLE_QUOTES)));
    scanner.expect("'");
  }

  #append(bytes: Uint8Array): void {
    this.#count(bytes.length);
    this.#text.bytes(bytes);
  }

  #appendUnescaped(bytes: Uint8Array, from: number, to: number, literal: ByteSet): void {
    this.#count(to - from);
    writeUnescaped(this.#text, bytes, from, to, literal);
  }

  #count(length: number): void {
    checkLimit((this.#bytes += length), QUERY_BYTES_MAX, "bytes in the tags of a query");
  }

  #copyOfText(folds: boolean): Uint8Array {
    const text = this.#text;
    if (!folds || !mayNeedFolding(text.raw, 0, text.length)) return text.copy();
    this.#folded ??= new ByteWriter(TAG_CAPACITY);
    foldCase(text.raw, 0, text.length, this.#folded);
    return this.#folded.copy();
  }

  #addAffix(list: TagList, text: Uint8Array, isSuffix: boolean, isPrefix: boolean): void {
    if (!isSuffix) return this.#addPattern(list, text, [ANY_TEXT]);
    checkTail(1 + text.length + Number(isPrefix));
    this.#addPattern(list, EMPTY_BYTES, [ANY_TEXT, ...text, ...(isPrefix ? [ANY_TEXT] : [])]);
  }

  #addWildcards(list: TagList, source: Uint8Array): void {
    let at = 0;
    while (at < source.length && source[at] !== STAR && source[at] !== QUESTION_MARK)
      at += source[at] === Char.backslash ? 2 : 1;
    this.#text.reset();
    writeUnescaped(this.#text, source, 0, Math.min(at, source.length), NO_BYTES);
    const prefix = this.#text.copy();
    const tail: number[] = [];
    for (; at < source.length; at += 1) {
      const byte = source[at];
      if (byte === Char.backslash && at + 1 < source.length) at += 1;
      checkTail(tail.push(byte === STAR ? ANY_TEXT : byte === QUESTION_MARK ? ANY_CHARACTER : (source[at] as number)));
    }
    if (tail.length === 0) addTerm(list, prefix);
    else this.#addPattern(list, prefix, tail);
  }

  #addPattern(list: TagList, prefix: Uint8Array, tail: readonly number[]): void {
    checkLimit((this.#patterns += 1), PATTERNS_MAX, "tags with wildcards in a query");
    list.patterns.push(patternOf(prefix, tail));
  }
}

/** A backslash stays if it is last, or if the byte after it is in `literal`. */
function writeUnescaped(out: ByteWriter, bytes: Uint8Array, from: number, to: number, literal: ByteSet): void {
  for (let at = from; at < to; at += 1) {
    if (bytes[at] === Char.backslash && at + 1 < to && literal[bytes[at + 1] as number] === 0) at += 1;
    out.u8(bytes[at] as number);
  }
}

const checkTail = (length: number): void =>
  checkLimit(length, PATTERN_TAIL_BYTES_MAX, "bytes from a tag's first wildcard on");

function addTerm(list: TagList, term: Uint8Array): void {
  if (!isMissingTerm(term, 0, term.length)) list.terms.push(term);
}
