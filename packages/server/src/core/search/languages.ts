import { type Arguments, wordOf } from "./arguments.ts";
import { SearchError } from "./model.ts";

const LANGUAGES =
  `arabic armenian basque catalan chinese danish dutch english finnish french german greek hindi hungarian
indonesian irish italian lithuanian malay nepali norwegian portuguese romanian russian serbian spanish swedish tagalog
tamil turkish yiddish`.split(/\s/);

export const DEFAULT_STOP_WORDS: readonly string[] = `a an and are as at be but by for if in into is it no not of on or
such that the their then there these they this to was will with`.split(/\s/);

export function readLanguage(input: Arguments): string {
  const language = wordOf(input.next("LANGUAGE")).toLowerCase();
  if (!LANGUAGES.includes(language)) throw new SearchError("Invalid language");
  return language;
}
