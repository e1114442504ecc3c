import { type Arguments, wordOf } from "../arguments.ts";
import { type Schema, SearchError } from "../model.ts";
import { type NameTable, tableOf } from "../name-table.ts";

export interface Language {
  readonly name: string;
  readonly number: number;
  readonly hasStemmer: boolean;
}

const NAMES = `arabic armenian basque catalan chinese danish dutch english finnish french german greek hindi hungarian
indonesian irish italian lithuanian malay nepali norwegian portuguese romanian russian serbian spanish swedish tagalog
tamil turkish yiddish`.split(/\s/);
const WITHOUT_STEMMER = ["chinese", "malay", "tagalog"];

export const LANGUAGES: ReadonlyMap<string, Language> = new Map(
  NAMES.map((name, number) => [name, { name, number, hasStemmer: !WITHOUT_STEMMER.includes(name) }]),
);

/** The name must be one that `readLanguage` has returned. */
export const languageNamed = (name = "english"): Language => LANGUAGES.get(name) as Language;

export function readLanguage(input: Arguments): string {
  const language = wordOf(input.next("LANGUAGE")).toLowerCase();
  if (!LANGUAGES.has(language))
    throw new SearchError(`Invalid language. The languages are ${[...LANGUAGES.keys()].join(", ")}`);
  return language;
}

export const DEFAULT_STOP_WORDS: readonly string[] =
  `a an and are as at be but by for if in into is it no not of on or such that the their then
there these they this to was will with`.split(/\s/);

const stopWordTables: WeakMap<readonly string[], NameTable> = new WeakMap();

export function stopWordsOf({ stopWords = DEFAULT_STOP_WORDS }: Schema): NameTable {
  const table = stopWordTables.get(stopWords) ?? tableOf(stopWords);
  stopWordTables.set(stopWords, table);
  return table;
}
