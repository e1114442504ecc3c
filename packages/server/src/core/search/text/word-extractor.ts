import { wordOf } from "../arguments.ts";
import type { DocumentSink, Schema } from "../model.ts";
import { type NameTable, NO_NAME } from "../name-table.ts";
import { LANGUAGES, type Language, languageNamed, stopWordsOf } from "./languages.ts";
import type { Stemmers } from "./stemmers.ts";
import { Tokenizer } from "./tokenizer.ts";

/** The unused positions after each value, which keep a phrase within one. */
const GAP = 100;
/** One step passes this many words, each of which costs as much as this many bytes. */
const STEP_WORDS = 512;
const WORD_COST = 256;

interface TextField {
  readonly number: number;
  readonly hasStems: boolean;
}

/** Reports the words and stems of one document after another. */
export class WordExtractor {
  readonly #tokenizer: Tokenizer = new Tokenizer();
  readonly #stemmers: Stemmers;
  readonly #stopWords: NameTable;
  readonly #defaultLanguage: Language;
  #language: Language;
  #position = 0;
  /** The words of the current value so far. */
  #count = 0;

  constructor(schema: Schema, stemmers: Stemmers) {
    this.#stemmers = stemmers;
    this.#stopWords = stopWordsOf(schema);
    this.#defaultLanguage = languageNamed(schema.language);
    this.#language = this.#defaultLanguage;
  }

  /** `language` is the value of the document's LANGUAGE_FIELD. An unknown one stands for the index's language. */
  beginDocument(language: Uint8Array | undefined): void {
    const own = language === undefined ? undefined : LANGUAGES.get(wordOf(language).toLowerCase());
    this.#language = own ?? this.#defaultLanguage;
    this.#position = 0;
  }

  /** Returns the number of words in the value, and stops once that exceeds `countMax`. */
  add(field: TextField, bytes: Uint8Array, from: number, to: number, countMax: number, sink: DocumentSink): number {
    this.#beginValue(from);
    while (!this.#step(field, bytes, to, countMax, sink));
    return this.#count;
  }

  /** The same as a coroutine, which yields the cost of each step. */
  *addInSteps(
    ...[field, bytes, from, to, countMax, sink]: Parameters<WordExtractor["add"]>
  ): Generator<number, number> {
    this.#beginValue(from);
    while (!this.#step(field, bytes, to, countMax, sink)) yield STEP_WORDS * WORD_COST;
    yield (1 + (this.#count % STEP_WORDS)) * WORD_COST;
    return this.#count;
  }

  #beginValue(from: number): void {
    this.#tokenizer.start(from);
    this.#count = 0;
  }

  /** Returns true at the end of the value. */
  #step(field: TextField, bytes: Uint8Array, to: number, countMax: number, sink: DocumentSink): boolean {
    const tokenizer = this.#tokenizer;
    const stemmers = this.#stemmers;
    const language = this.#language;
    let position = this.#position;
    let count = this.#count;
    let left = STEP_WORDS;
    for (; left > 0 && tokenizer.next(bytes, to); left -= 1) {
      const { raw, length } = tokenizer.word;
      if (this.#stopWords.find(raw, 0, length) !== NO_NAME) continue;
      count += 1;
      if (count > countMax) break;
      sink.word(field.number, position, raw, 0, length);
      if (field.hasStems && tokenizer.mayHaveStem && stemmers.find(language, raw, length))
        sink.stem(field.number, position, stemmers.bytes, stemmers.from, stemmers.to);
      if (!tokenizer.isCut) position += 1;
    }
    this.#count = count;
    this.#position = left > 0 && count > 0 ? position + GAP : position;
    return left > 0;
  }
}
