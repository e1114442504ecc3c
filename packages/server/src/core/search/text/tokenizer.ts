/**
 * Splits text into words, for documents and queries alike.
 *
 * As in Redis, a *run* ends at each ASCII character other than a letter, a digit or `_`, unless a backslash escapes it. A
 * run with an escape is an identifier, and is one word. Any other is split further by the classes of its characters.
 */

import { ByteWriter } from "../../base/index.ts";
import { Char, codePointAt, utf8LengthAt, writeCodePoint } from "../../json/index.ts";
import { PATTERN_TAIL_BYTES_MAX, TERM_BYTES_MAX } from "../limits.ts";
import { CharacterClass, classOf, composedOf, foldedOf } from "./unicode.ts";

/**
 * A word that is longer than any in a query comes in *pieces*, which have this byte at each cut. No other word has it.
 * They overlap, so a prefix, suffix or infix selects a piece exactly if it would select the word.
 */
export const CUT = 0xff;

export const isPiece = (bytes: Uint8Array, from: number, to: number): boolean =>
  bytes[from] === CUT || bytes[to - 1] === CUT;

/** Whether the text has a character of a script without spaces. */
export const hasUnspaced = (text: Uint8Array): boolean =>
  text.some(
    (byte, at) =>
      byte >= 0x80 && utf8LengthAt(text, at) > 0 && classOf(codePointAt(text, at)) === CharacterClass.unspaced,
  );

const Kind = { separator: 0, plain: 1, beyondAscii: 2, escape: 4 } as const;
const KINDS = Uint8Array.from({ length: 256 }, (_, byte) => {
  if (byte >= 0x80) return byte === CUT ? Kind.separator : Kind.beyondAscii;
  if (byte === Char.backslash) return Kind.escape;
  return /\w/.test(String.fromCharCode(byte)) ? Kind.plain : Kind.separator;
});
const LOWER_CASE = Uint8Array.from({ length: 128 }, (_, byte) => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte));

/** These are ASCII's punctuation and white space. Before anything else, a backslash is a separator. */
export const ESCAPABLE: Uint8Array = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(/[\t-\r -/:-@[-`{-~]/.test(String.fromCharCode(byte))),
);

const NO_LETTER = -1;

export class Tokenizer {
  /** The current word, with its case folded and its accents composed. */
  readonly word: ByteWriter = new ByteWriter(64);
  /** False for identifiers, pieces and invalid UTF-8. */
  mayHaveStem = false;
  /** The next word is another piece of this one. */
  get isCut(): boolean {
    return this.#overlap !== undefined;
  }

  #at = 0;
  #runEnd = 0;
  #isIdentifier = false;
  #overlap: Uint8Array | undefined;

  start(from: number): void {
    this.#at = from;
    this.#runEnd = from;
    this.#overlap = undefined;
  }

  /** Moves to the next word, and returns false if there is none. The text is an argument so that it is not retained. */
  next(bytes: Uint8Array, to: number): boolean {
    for (;;) {
      if ((this.#at < this.#runEnd || this.#overlap !== undefined) && this.#nextInRun(bytes)) return true;
      let start = this.#at;
      while (start < to && KINDS[bytes[start] as number] === Kind.separator) start += 1;
      if (start >= to) return false;
      const kinds = this.#findRun(bytes, start, to);
      const end = this.#runEnd;
      if (kinds === Kind.plain && end - start <= TERM_BYTES_MAX) return this.#takePlain(bytes, start, end);
      this.#at = end === start ? start + 1 : start;
      this.#isIdentifier = (kinds & Kind.escape) !== 0;
    }
  }

  /** Returns the kinds of the run's bytes. */
  #findRun(bytes: Uint8Array, start: number, to: number): number {
    let kinds = 0;
    let at = start;
    for (; at < to; at += 1) {
      const kind = KINDS[bytes[at] as number] as number;
      if (kind === Kind.separator) break;
      if (kind === Kind.escape) {
        if (at + 1 === to || ESCAPABLE[bytes[at + 1] as number] === 0) break;
        at += 1;
      }
      kinds |= kind;
    }
    this.#runEnd = at;
    return kinds;
  }

  #takePlain(bytes: Uint8Array, start: number, end: number): true {
    const { word } = this;
    word.reset();
    word.skip(end - start);
    const { raw } = word;
    for (let at = start; at < end; at += 1) raw[at - start] = LOWER_CASE[bytes[at] as number] as number;
    this.#at = end;
    this.mayHaveStem = true;
    return true;
  }

  #nextInRun(bytes: Uint8Array): boolean {
    const { word } = this;
    this.#beginWord();
    let wordClass: number = CharacterClass.letter;
    let last = NO_LETTER;
    let lastAt = 0;
    while (this.#at < this.#runEnd && word.length <= TERM_BYTES_MAX) {
      const at = bytes[this.#at] === Char.backslash ? this.#at + 1 : this.#at;
      const byte = bytes[at] as number;
      const length = byte < 0x80 ? 1 : utf8LengthAt(bytes, at);
      const isValid = length > 0 && at + length <= this.#runEnd;
      const codePoint = byte < 0x80 || !isValid ? NO_LETTER : codePointAt(bytes, at);
      const own = codePoint === NO_LETTER || this.#isIdentifier ? CharacterClass.letter : classOf(codePoint);
      const composed = composedOf(last, codePoint);
      const isKept = own !== CharacterClass.ignored;
      if (isKept && composed === undefined && word.length > 0 && !continues(wordClass, own, word.length)) break;
      this.#at = at + (isValid ? length : 1);
      if (!isKept || own === CharacterClass.separator) continue;
      if (composed === undefined) {
        wordClass = own;
        lastAt = word.length;
      } else word.rewind(lastAt);
      if (isValid) {
        last = composed ?? (byte < 0x80 ? (LOWER_CASE[byte] as number) : foldedOf(codePoint));
        if (last < 0x80) word.u8(last);
        else writeCodePoint(word, last);
      } else {
        last = NO_LETTER;
        word.u8(byte);
        this.mayHaveStem = false;
      }
    }
    if (word.length > TERM_BYTES_MAX) this.#cut();
    return word.length > 0;
  }

  #beginWord(): void {
    this.word.reset();
    this.mayHaveStem = !this.#isIdentifier && this.#overlap === undefined;
    if (this.#overlap === undefined) return;
    this.word.u8(CUT);
    this.word.bytes(this.#overlap);
    this.#overlap = undefined;
  }

  #cut(): void {
    this.#overlap = this.word.view(TERM_BYTES_MAX - PATTERN_TAIL_BYTES_MAX).slice();
    this.word.rewind(TERM_BYTES_MAX);
    this.word.u8(CUT);
    this.mayHaveStem = false;
  }
}

const FLAG_HALF_BYTES = 4;

const continues = (wordClass: number, next: number, wordBytes: number): boolean =>
  wordClass === next &&
  (next === CharacterClass.letter || (next === CharacterClass.flagHalf && wordBytes === FLAG_HALF_BYTES));
