/** The conditions that consist of others. */

import { type Candidates, candidatesOf, DocumentSet, listOf, sizeOf, without } from "../document-sets.ts";
import type { DoubleList } from "../lists.ts";
import type { Work } from "../work.ts";
import { type MatchedWords, type Matcher, NOTHING } from "./matcher.ts";

/** The cost of one condition besides its documents. */
const STEP_BYTES = 1_024;
/** `Near` asks for fewer distinct places at once, so a longer list has repetitions. */
const PLACES_MAX = 2 ** 21;

/** How the scores of several conditions give one. */
export type Combine = (one: number, other: number) => number;
export const SUM: Combine = (one, other) => one + other;

/** The words of some conditions. Unless `allMatch`, a document may match only some of them, or none. */
class CombinedWords implements MatchedWords {
  readonly acceptsAny: boolean;
  readonly #matchers: readonly Matcher[];
  readonly #combine: Combine;

  constructor(matchers: readonly Matcher[], allMatch: boolean, combine: Combine) {
    this.#matchers = matchers;
    this.acceptsAny = !allMatch;
    this.#combine = combine;
  }

  *#accepted(matcher: Matcher, documents: Uint32Array): Work<Uint32Array> {
    const isAccepted = !this.acceptsAny || matcher.words?.acceptsAny === true;
    return isAccepted ? documents : yield* matcher.select(candidatesOf(documents));
  }

  *scoresOf(documents: Uint32Array, lengths: Float64Array): Work<Float64Array> {
    const scores = new Float64Array(documents.length);
    for (const matcher of this.#matchers) {
      const some = yield* this.#accepted(matcher, documents);
      if (some.length === 0) continue;
      const places = placesIn(documents, some);
      const theirs = some.length === documents.length ? lengths : gathered(lengths, places);
      combineInto(scores, places, yield* (matcher.words as MatchedWords).scoresOf(some, theirs), this.#combine);
      yield STEP_BYTES + 8 * documents.length;
    }
    return scores;
  }

  *addPlaces(documents: Uint32Array, places: DoubleList, asPhrases: boolean): Work {
    for (const matcher of this.#matchers) {
      const some = yield* this.#accepted(matcher, documents);
      if (some.length > 0) yield* (matcher.words as MatchedWords).addPlaces(some, places, asPhrases);
      if (places.length < PLACES_MAX) continue;
      removeRepetitions(places);
      yield 64 * PLACES_MAX;
    }
  }
}

function removeRepetitions(places: DoubleList): void {
  const sorted = places.items.subarray(0, places.length).sort();
  places.length = 0;
  for (let at = 0; at < sorted.length; at += 1)
    if (at === 0 || sorted[at] !== sorted[at - 1]) sorted[places.length++] = sorted[at] as number;
}

/** Returns the position in `documents` of each of its subset. */
function placesIn(documents: Uint32Array, subset: Uint32Array): Uint32Array {
  const places = new Uint32Array(subset.length);
  for (let at = 0, found = 0; at < documents.length; at += 1) if (documents[at] === subset[found]) places[found++] = at;
  return places;
}

function gathered(values: Float64Array, places: Uint32Array): Float64Array {
  const some = new Float64Array(places.length);
  for (let at = 0; at < places.length; at += 1) some[at] = values[places[at] as number] as number;
  return some;
}

function combineInto(scores: Float64Array, places: Uint32Array, added: Float64Array, combine: Combine): void {
  for (let at = 0; at < places.length; at += 1) {
    const place = places[at] as number;
    scores[place] = combine(scores[place] as number, added[at] as number);
  }
}

/** Scores are added in the order of the query, so that they are rounded alike in all segments. */
function wordsOf(all: readonly Matcher[], allMatch: boolean, combine: Combine): MatchedWords | undefined {
  const matchers = all.filter(({ words }) => words !== undefined);
  return matchers.length === 0 ? undefined : new CombinedWords(matchers, allMatch, combine);
}

/** Each condition narrows the candidates, the most selective one first. */
export class AllOf implements Matcher {
  readonly countMax: number;
  readonly words: MatchedWords | undefined;
  readonly #matchers: readonly Matcher[];

  constructor(matchers: readonly Matcher[], documents: number) {
    this.#matchers = matchers.toSorted((one, other) => one.countMax - other.countMax);
    this.countMax = this.#matchers[0]?.countMax ?? documents;
    this.words = wordsOf(matchers, true, SUM);
  }

  mayMatch(window: Candidates): boolean {
    return this.#matchers[0]?.mayMatch?.(window) !== false;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    let left = candidates;
    for (const matcher of this.#matchers) {
      left = { from: left.from, to: left.to, list: yield* matcher.select(left) };
      if (sizeOf(left) === 0) break;
      yield STEP_BYTES + sizeOf(left);
    }
    return listOf(left);
  }
}

class AnyOf implements Matcher {
  readonly countMax: number;
  readonly words: MatchedWords | undefined;
  readonly #matchers: readonly Matcher[];

  constructor(matchers: readonly Matcher[], combine: Combine) {
    this.#matchers = matchers;
    this.words = wordsOf(matchers, false, combine);
    this.countMax = matchers.reduce((sum, { countMax }) => sum + countMax, 0);
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const union = new DocumentSet(candidates.from, candidates.to);
    for (const matcher of this.#matchers) {
      const selected = yield* matcher.select(candidates);
      if (selected.length === sizeOf(candidates)) return selected;
      for (let at = 0; at < selected.length; at += 1) union.add(selected[at] as number);
      yield STEP_BYTES + 8 * selected.length;
    }
    return union.among(candidates);
  }
}

export function anyOf(all: readonly Matcher[], combine: Combine = SUM): Matcher {
  const matchers = all.filter(({ countMax }) => countMax > 0);
  return matchers.length <= 1 ? (matchers[0] ?? NOTHING) : new AnyOf(matchers, combine);
}

export class NoneOf implements Matcher {
  readonly countMax: number;
  readonly #matcher: Matcher;

  constructor(matcher: Matcher, documents: number) {
    this.#matcher = matcher;
    // A condition that asks to come last does so also when it is negated.
    this.countMax = Math.max(documents, matcher.countMax);
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const selected = yield* this.#matcher.select(candidates);
    yield 4 * sizeOf(candidates);
    return without(listOf(candidates), selected);
  }
}

export class Optional implements Matcher {
  readonly countMax: number;
  readonly words: MatchedWords | undefined;

  constructor(matcher: Matcher, documents: number) {
    this.countMax = documents;
    this.words = wordsOf([matcher], false, SUM);
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    yield sizeOf(candidates);
    return listOf(candidates);
  }
}

export function weighted(matcher: Matcher, weight: number): Matcher {
  return {
    countMax: matcher.countMax,
    select: (candidates) => matcher.select(candidates),
    words: wordsOf([matcher], true, (_, score) => score * weight),
  };
}
