import { type Candidates, part } from "../document-sets.ts";
import { DoubleList, IntegerList } from "../lists.ts";
import type { Segment } from "../segment.ts";
import { lengthsOf, wordCountIn } from "../text/lengths.ts";
import type { Work } from "../work.ts";
import { type MatchedWords, type Matcher, placeOf, type SearchMemory } from "./matcher.ts";
import { AllOf } from "./operators.ts";

/** The positions are compared for documents with about this many words at a time, divided by the conditions. */
const CHUNK_WORDS: number = 2 ** 19;
const PLACE_COST = 64;

export interface Proximity {
  readonly slop: number;
  readonly isOrdered: boolean;
}

/** The places [at, to) of one condition in one document. */
interface Run {
  readonly places: Float64Array;
  at: number;
  to: number;
}

/** A phrase, or words with a limit on their distances. */
export class Near implements Matcher {
  readonly countMax: number;
  readonly words: MatchedWords | undefined;
  readonly #all: AllOf;
  readonly #parts: readonly MatchedWords[];
  readonly #proximity: Proximity;
  readonly #segment: Segment;
  readonly #memory: SearchMemory;

  constructor(matchers: readonly Matcher[], proximity: Proximity, segment: Segment, memory: SearchMemory) {
    this.#all = new AllOf(matchers, segment.header.documents);
    this.countMax = this.#all.countMax;
    this.words = this.#all.words;
    this.#parts = matchers.flatMap(({ words }) => words ?? []);
    this.#proximity = proximity;
    this.#segment = segment;
    this.#memory = memory;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const documents = yield* this.#all.select(candidates);
    if (documents.length === 0 || this.#parts.length <= 1) return documents;
    const lengths = yield* lengthsOf(this.#segment, documents);
    const selected = new IntegerList();
    for (let from = 0, to = 0; from < documents.length; from = to) {
      for (let words = 0; to < documents.length && words < CHUNK_WORDS / this.#parts.length; to += 1)
        words += wordCountIn(lengths[to] as number);
      yield* this.#selectAmong(part(documents, from, to), selected);
    }
    return selected.copy();
  }

  *#selectAmong(documents: Uint32Array, selected: IntegerList): Work {
    const runs: Run[] = [];
    let count = 0;
    for (const words of this.#parts) {
      const list = new DoubleList();
      yield* words.addPlaces(documents, list);
      this.#memory.reserve(8 * list.length);
      count += list.length;
      runs.push({ places: list.copy().sort(), at: 0, to: 0 });
      yield PLACE_COST * list.length;
    }
    const { slop, isOrdered } = this.#proximity;
    const present: Run[] = [];
    for (const document of documents) {
      present.length = 0;
      for (const run of runs) if (moveTo(run, document)) present.push(run);
      const spanMax = slop + present.length - 1;
      if (present.length <= 1 || (isOrdered ? followEachOther : lieTogether)(present, spanMax)) selected.push(document);
    }
    this.#memory.release(8 * count);
    yield PLACE_COST * count;
  }
}

/** Returns false if the condition has no word in the document. */
function moveTo(run: Run, document: number): boolean {
  const end = placeOf(document + 1, 0);
  run.at = run.to;
  while (run.to < run.places.length && (run.places[run.to] as number) < end) run.to += 1;
  return run.to > run.at;
}

/** For each place of the first run, the earliest later places of the others are the best. */
function followEachOther(runs: readonly Run[], spanMax: number): boolean {
  for (const first = runs[0] as Run; first.at < first.to; first.at += 1) {
    const start = first.places[first.at] as number;
    let last = start;
    for (let next = 1; next < runs.length && last - start <= spanMax; next += 1) {
      const run = runs[next] as Run;
      while (run.at < run.to && (run.places[run.at] as number) <= last) run.at += 1;
      if (run.at === run.to) return false;
      last = run.places[run.at] as number;
    }
    if (last - start <= spanMax) return true;
  }
  return false;
}

/** A place that is too far before the latest of the runs' current places cannot be part of a match. */
function lieTogether(runs: readonly Run[], spanMax: number): boolean {
  let latest = 0;
  for (let next = 0, agreeing = 0; agreeing < runs.length; next = (next + 1) % runs.length) {
    const run = runs[next] as Run;
    while (run.at < run.to && (run.places[run.at] as number) < latest - spanMax) run.at += 1;
    if (run.at === run.to) return false;
    const place = run.places[run.at] as number;
    agreeing = place > latest ? 1 : agreeing + 1;
    latest = Math.max(latest, place);
  }
  return true;
}
