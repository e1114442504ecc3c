import { FIELDS_MAX, type WordsQuery } from "../../search/index.ts";
import { type Candidates, candidatesOf, DocumentSet, NO_DOCUMENTS, unionOf } from "../document-sets.ts";
import { type DoubleList, IntegerList } from "../lists.ts";
import type { PostingReader } from "../text/postings.ts";
import type { Scores } from "../text/scores.ts";
import type { WordPostings } from "../text/word-postings.ts";
import type { Work } from "../work.ts";
import { type MatchedWords, type Matcher, placeOf } from "./matcher.ts";

/** The documents of more words than this are collected in a set, and not merged. */
const MERGED_WORDS_MAX = 4;

/** A word of a query, with the words and stems that stand for it. */
export class Words implements Matcher, MatchedWords {
  readonly countMax: number;
  readonly words: MatchedWords = this;
  readonly acceptsAny = true;
  readonly #query: WordsQuery;
  readonly #all: readonly WordPostings[];
  /** It has a 1 for each field that counts, unless all do. */
  readonly #fields: Uint8Array | undefined;
  readonly #scores: Scores | undefined;

  /** `scores` is needed only for `scoresOf`. */
  constructor(query: WordsQuery, all: readonly WordPostings[], scores: Scores | undefined) {
    this.#query = query;
    this.#all = all;
    this.#scores = scores;
    this.countMax = all.reduce((sum, { count }) => sum + count, 0);
    if (query.fields === undefined) return;
    this.#fields = new Uint8Array(FIELDS_MAX);
    for (const field of query.fields) this.#fields[field] = 1;
  }

  /** Moves to the posting's next occurrence in a field that counts. */
  #nextIn(posting: PostingReader): boolean {
    const fields = this.#fields;
    while (posting.nextOccurrence()) if (fields === undefined || fields[posting.field] === 1) return true;
    return false;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const isAnyField = this.#fields === undefined;
    if (this.#all.length > MERGED_WORDS_MAX) {
      const set = new DocumentSet(candidates.from, candidates.to);
      const add = (posting: PostingReader): void => {
        if (isAnyField || this.#nextIn(posting)) set.add(posting.document);
      };
      for (const postings of this.#all) yield* postings.visit(candidates, add);
      return set.among(candidates);
    }
    let selected = NO_DOCUMENTS;
    const list = new IntegerList();
    const push = (posting: PostingReader): void => {
      if (isAnyField || this.#nextIn(posting)) list.push(posting.document);
    };
    for (const postings of this.#all) {
      yield* postings.visit(candidates, push);
      if (list.length > 0) selected = unionOf(selected, list.copy());
      list.length = 0;
    }
    return selected;
  }

  *scoresOf(documents: Uint32Array, lengths: Float64Array): Work<Float64Array> {
    const all = this.#scores as Scores;
    const { weights, scorer } = all.scoring;
    const scores = new Float64Array(documents.length);
    const candidates = candidatesOf(documents);
    for (const postings of this.#all) {
      const scoreOf = all.of(this.#query, postings);
      yield* postings.visit(candidates, (posting, at) => {
        let frequency = 0;
        while (this.#nextIn(posting)) frequency += weights[posting.field] ?? 0;
        const [before, score] = [scores[at] as number, scoreOf(frequency, lengths[at] as number)];
        scores[at] = scorer === "DISMAX" ? Math.max(before, score) : before + score;
      });
    }
    return scores;
  }

  *addPlaces(documents: Uint32Array, places: DoubleList): Work {
    const candidates = candidatesOf(documents);
    const add = (posting: PostingReader): void => {
      while (this.#nextIn(posting)) places.push(placeOf(posting.document, posting.position));
    };
    for (const postings of this.#all) yield* postings.visit(candidates, add);
  }
}
