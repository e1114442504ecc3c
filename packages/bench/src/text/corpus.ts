/** Made-up text with the statistics of English: the frequencies follow Zipf's law, and many words share a stem. */

import { SeededRandom } from "sherd/core/base";

const VOCABULARY = 200_000;
const DOCUMENT_BYTES = 1_000;
/** These are the most frequent words. sherd does not index them, and no query has them. */
const STOP_WORDS = "the of and to a in that is was it for with as be on not by at this are".split(" ");
const ENDINGS = ["", "s", "ed", "ing"];
const SYLLABLES = "bcdfghjklmnprstvwz".split("").flatMap((first) => "aeiou".split("").map((second) => first + second));

function wordOf(rank: number): string {
  if (rank < STOP_WORDS.length) return STOP_WORDS[rank] as string;
  // The forms of one stem have very different frequencies, as in a real language.
  const form = Math.floor(rank / (VOCABULARY / ENDINGS.length));
  const root = rank % (VOCABULARY / ENDINGS.length);
  let word = "";
  for (let rest = root; rest > 0; rest = Math.floor(rest / SYLLABLES.length))
    word += SYLLABLES[rest % SYLLABLES.length];
  return `${word}rk${ENDINGS[(root + form) % ENDINGS.length]}`;
}

const WORDS = Array.from({ length: VOCABULARY }, (_, rank) => wordOf(rank));

function ranksOf(document: number): number[] {
  const random = new SeededRandom(document + 1);
  const ranks: number[] = [];
  for (let bytes = 0; bytes < DOCUMENT_BYTES; ) {
    const rank = Math.floor(VOCABULARY ** (random.below(2 ** 30) / 2 ** 30)) - 1;
    ranks.push(rank);
    bytes += (WORDS[rank] as string).length + 1;
  }
  return ranks;
}

export const textOf = (document: number): string =>
  ranksOf(document)
    .map((rank) => WORDS[rank])
    .join(" ");

/** Returns two words of a document that are not among the `rankMin` most frequent. */
export function wordsIn(document: number, rankMin: number): string[] {
  const ranks = new Set(ranksOf(document).filter((rank) => rank >= Math.max(rankMin, STOP_WORDS.length)));
  return [...ranks].slice(0, 2).map((rank) => WORDS[rank] as string);
}
