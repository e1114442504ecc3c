/** Parses the lists of tags in a query. */

import { ByteWriter } from "../../base/index.ts";
import { Char } from "../../json/index.ts";
import { foldCase, mayNeedFolding } from "../case-folding.ts";
import { checkLimit, needsIndexEmpty } from "../errors.ts";
import { QUERY_VALUES_MAX, TERM_BYTES_MAX } from "../limits.ts";
import { type Field, hasFlag, type TermPattern } from "../model.ts";
import { isMissingTerm } from "../terms.ts";
import { affixPattern, parseWildcards, patternOf } from "./pattern.ts";
import {
  BLANK,
  type ByteSet,
  byteSetOf,
  IN_DOUBLE_QUOTES,
  IN_SINGLE_QUOTES,
  IN_WORD,
  type Scanner,
} from "./scanner.ts";

interface TagList {
  readonly terms: Uint8Array[];
  readonly patterns: TermPattern[];
}

const IN_BARE_WORD = byteSetOf(/[^|{}*\t-\r ]/);
const NO_BYTES: ByteSet = new Uint8Array(256);
const TAG_CAPACITY = 64;

/** Its limits apply to all lists of a query together. */
export class TagReader {
  readonly #scanner: Scanner;
  /** The current tag. */
  readonly #text: ByteWriter = new ByteWriter(TAG_CAPACITY);
  #folded: ByteWriter | undefined;
  #tags = 0;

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
      if (scanner.isAt("w'")) {
        this.#append(scanner.wildcards());
        this.#addWildcards(list, this.#copyOfText(folds));
      } else {
        const isSuffix = scanner.take("*");
        this.#readText();
        const text = this.#copyOfText(folds);
        checkLimit(text.length, TERM_BYTES_MAX, "bytes in a tag");
        const isPrefix = scanner.take("*");
        if (isSuffix || isPrefix) this.#addPattern(list, affixPattern(text, isSuffix, isPrefix));
        else if (text.length > 0 || field === undefined || hasFlag(field, "INDEXEMPTY")) addTerm(list, text);
        else throw needsIndexEmpty();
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

  #append(bytes: Uint8Array): void {
    this.#scanner.countBytes(bytes.length);
    this.#text.bytes(bytes);
  }

  #appendUnescaped(bytes: Uint8Array, from: number, to: number, literal: ByteSet): void {
    this.#scanner.countBytes(to - from);
    writeUnescaped(this.#text, bytes, from, to, literal);
  }

  #copyOfText(folds: boolean): Uint8Array {
    const text = this.#text;
    if (!folds || !mayNeedFolding(text.raw, 0, text.length)) return text.copy();
    this.#folded ??= new ByteWriter(TAG_CAPACITY);
    foldCase(text.raw, 0, text.length, this.#folded);
    return this.#folded.copy();
  }

  #addWildcards(list: TagList, source: Uint8Array): void {
    const { prefix, tail } = parseWildcards(source);
    if (tail.length === 0) addTerm(list, prefix);
    else this.#addPattern(list, patternOf(prefix, tail));
  }

  #addPattern(list: TagList, pattern: TermPattern): void {
    this.#scanner.countPattern();
    list.patterns.push(pattern);
  }
}

/** A backslash stays if it is last, or if the byte after it is in `literal`. */
function writeUnescaped(out: ByteWriter, bytes: Uint8Array, from: number, to: number, literal: ByteSet): void {
  for (let at = from; at < to; at += 1) {
    if (bytes[at] === Char.backslash && at + 1 < to && literal[bytes[at + 1] as number] === 0) at += 1;
    out.u8(bytes[at] as number);
  }
}

function addTerm(list: TagList, term: Uint8Array): void {
  if (!isMissingTerm(term, 0, term.length)) list.terms.push(term);
}
