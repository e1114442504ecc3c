/** Texts, the conditions on their words, and BM25. */

import type { Random } from "../world/index.ts";
import { allOf, type Condition, type Fields, optional, weighted } from "./condition.ts";

type TextField = "x" | "y";

export const WEIGHTS = { x: 1, y: 2 } as const;
const TEXT_FIELDS = ["x", "y"] as const;
/** The words that differ from their English stems. */
const STEMS: Readonly<Record<string, string>> = {
  runs: "run",
  running: "run",
  cats: "cat",
  jumped: "jump",
  jumping: "jump",
};
const PLAIN_WORDS = ["run", "cat", "car", "red"] as const;
const WORDS = [...PLAIN_WORDS, ...Object.keys(STEMS)];
const STOP_WORD = "the";
const [K1, B] = [1.2, 0.75];

const stemOf = (word: string): string => STEMS[word] ?? word;

/** A word with `serial` is in no other text, so it leaves the dictionary with its document. */
export function drawText(random: Random, serial: number): string {
  const drawWord = (): string => {
    if (random.chance(0.15)) return random.pick([STOP_WORD, "RED", `zz${serial}`]);
    return random.pick(random.chance(0.5) ? PLAIN_WORDS : WORDS);
  };
  return Array.from({ length: 1 + random.below(6) }, drawWord).join(random.pick([" ", " ", ", "]));
}

export const wordsIn = (text: string): string[] =>
  (text.toLowerCase().match(/[a-z\d]+/g) ?? []).filter((word) => word !== STOP_WORD);

function editDistance(one: string, other: string): number {
  if (one === "" || other === "") return one.length + other.length;
  const [rest, otherRest] = [one.slice(1), other.slice(1)];
  if (one[0] === other[0]) return editDistance(rest, otherRest);
  return 1 + Math.min(editDistance(rest, other), editDistance(one, otherRest), editDistance(rest, otherRest));
}

/** A word or a stem, which has its own frequency and rarity. It says whether a document's word is an occurrence. */
type Term = (word: string) => boolean;

/** One word of a query. It returns the terms by which a document's words may match. */
interface Word {
  readonly text: string;
  readonly termsIn: (words: readonly string[]) => Term[];
}

const pattern = (text: string, selects: (word: string) => boolean): Word => ({
  text,
  termsIn: (words) => [...new Set(words)].filter(selects).map((selected) => (word) => word === selected),
});

const exact = (text: string): Word => pattern(text, (word) => word === text);

/** It stands for itself, for its stem as a word, and for all longer words with that stem together. */
function stemmed(text: string): Word {
  const stem = stemOf(text);
  const { termsIn } = pattern(text, (word) => word === text || word === stem);
  return { text, termsIn: (words) => [...termsIn(words), (word) => STEMS[word] === stem] };
}

function drawWord(random: Random): Word {
  const kind = random.pick(["word", "word", "word", "prefix", "suffix", "fuzzy"] as const);
  if (kind === "word") return stemmed(random.pick(WORDS));
  const part = random.pick({ prefix: ["ru", "ca", "zz"], suffix: ["ing", "ed"], fuzzy: ["cat", "rud", "runs"] }[kind]);
  if (kind === "prefix") return pattern(`${part}*`, (word) => word.startsWith(part));
  if (kind === "suffix") return pattern(`*${part}`, (word) => word.endsWith(part));
  return pattern(`%${part}%`, (word) => word.length <= part.length + 1 && editDistance(word, part) <= 1);
}

const positionsOf = ({ termsIn }: Word, words: readonly string[]): number[] => {
  const terms = termsIn(words);
  return words.flatMap((word, at) => (terms.some((term) => term(word)) ? at : []));
};

const lengthOf = ({ x, y }: Fields): number => x.length + y.length;

/** A term's rarity and a document's length count all text fields, whichever the query names. */
function bm25(term: Term, names: readonly TextField[], fields: Fields, all: readonly Fields[]): number {
  const frequency = names.reduce((sum, name) => sum + WEIGHTS[name] * fields[name].filter(term).length, 0);
  if (frequency === 0) return 0;
  const count = all.filter(({ x, y }) => x.some(term) || y.some(term)).length;
  const averageLength = all.reduce((sum, one) => sum + lengthOf(one), 0) / all.length;
  const rarity = Math.log(1 + (all.length - count + 0.5) / (count + 0.5));
  return (rarity * frequency * (K1 + 1)) / (frequency + K1 * (1 - B + (B * lengthOf(fields)) / averageLength));
}

const hasWord = (word: Word, names: readonly TextField[]): Condition => ({
  text: names.length === 1 ? `@${names.join()}:${word.text}` : word.text,
  holds: (fields) => names.some((name) => positionsOf(word, fields[name]).length > 0),
  score: (fields, all) =>
    word.termsIn([...fields.x, ...fields.y]).reduce((sum, term) => sum + bm25(term, names, fields, all), 0),
});

/** Tries every choice of one position from each list. */
function areNear(lists: readonly number[][], slop: number, isOrdered: boolean, chosen: number[] = []): boolean {
  const next = lists[chosen.length];
  if (next === undefined) return Math.max(...chosen) - Math.min(...chosen) + 1 - chosen.length <= slop;
  const fits = (at: number): boolean => !isOrdered || chosen.every((earlier) => earlier < at);
  return next.some((at) => fits(at) && areNear(lists, slop, isOrdered, [...chosen, at]));
}

/** The words have different stems, so no two of them match at one position. */
function drawNear(random: Random, name: TextField): Condition {
  const left: string[] = [...PLAIN_WORDS];
  const texts = Array.from({ length: random.pick([2, 2, 3]) }, () => left.splice(random.below(left.length), 1).join());
  const isPhrase = random.chance(0.5);
  const [slop, isOrdered] = isPhrase ? [0, true] : [random.below(3), random.chance(0.5)];
  const words = texts.map(isPhrase ? exact : stemmed);
  const attributes = `{$slop: ${slop}; $inorder: ${isOrdered}}`;
  const listsIn = (fields: Fields): number[][] => words.map((word) => positionsOf(word, fields[name]));
  return {
    text: isPhrase ? `@${name}:"${texts.join(" ")}"` : `(@${name}:(${texts.join(" ")}))=>${attributes}`,
    holds: (fields) => areNear(listsIn(fields), slop, isOrdered),
    score: allOf(...words.map((word) => hasWord(word, [name]))).score,
  };
}

export function drawTextCondition(random: Random): Condition {
  const name = random.pick(TEXT_FIELDS);
  const drawOne = (): Condition =>
    random.chance(0.35) ? drawNear(random, name) : hasWord(drawWord(random), random.chance(0.3) ? [name] : TEXT_FIELDS);
  const choice = random.fraction();
  if (choice < 0.15) return allOf(drawOne(), optional(drawOne()));
  return choice < 0.3 ? weighted(drawOne(), random.pick([0.5, 3])) : drawOne();
}
