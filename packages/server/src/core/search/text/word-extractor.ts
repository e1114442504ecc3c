import { wordOf } from "../arguments.ts";
import type { DocumentSink, Schema } from "../model.ts";
import { type NameTable, NO_NAME } from "../name-table.ts";
import { LANGUAGES, type Language, languageNamed, stopWordsOf } from "./languages.ts";
import type { Stemmers } from "./stemmers.ts";
import { Tokenizer } from "./tokenizer.ts";

/** The unused positions after each value, which keep a phrase within one. */
const GAP = 100;

/** Reports the words and stems of one document after another. */
export class WordExtractor {
  readonly #tokenizer: Tokenizer = new Tokenizer();
  readonly #stemmers: Stemmers;
  readonly #stopWords: NameTable;
  readonly #defaultLanguage: Language;
  #language: Language;
  #position = 0;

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
  add(
    field: { readonly number: number; readonly hasStems: boolean },
    bytes: Uint8Array,
    from: number,
    to: number,
    countMax: number,
    sink: DocumentSink,
  ): number {
    const tokenizer = this.#tokenizer;
    const stemmers = this.#stemmers;
    const language = this.#language;
    let position = this.#position;
    let count = 0;
    for (tokenizer.start(from); tokenizer.next(bytes, to); ) {
      const { raw, length } = tokenizer.word;
      if (this.#stopWords.find(raw, 0, length) !== NO_NAME) continue;
      count += 1;
      if (count > countMax) break;
      sink.word(field.number, position, raw, 0, length);
      if (field.hasStems && tokenizer.mayHaveStem && stemmers.find(language, raw, length))
        sink.stem(field.number, position, stemmers.bytes, stemmers.from, stemmers.to);
      if (!tokenizer.isCut) position += 1;
    }
    if (count > 0) this.#position = position + GAP;
    return count;
  }
}
