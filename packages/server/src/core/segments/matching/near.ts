import type { Query } from "../../search/index.ts";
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

type NearQuery = Extract<Query, { kind: "near" }>;

/** A condition with words. Each of its occurrences is `length` words long. */
interface Part {
  readonly words: MatchedWords;
  readonly length: number;
}

/** The places [at, to) at which one part starts in one document. */
interface Run {
  readonly places: Float64Array;
  readonly length: number;
  at: number;
  to: number;
}

/** Returns the length of a phrase, or of alternative phrases that are equally long. In all else, each word counts by itself. */
function lengthOf(query: Query): number {
  if (query.kind === "weighted" || query.kind === "optional") return lengthOf(query.child);
  if (query.kind === "or") {
    const [first = 1, ...others] = query.children.map(lengthOf);
    return others.every((length) => length === first) ? first : 1;
  }
  if (query.kind !== "near" || query.slop > 0 || !query.isOrdered) return 1;
  return query.children.every(({ kind }) => kind === "words") ? query.children.length : 1;
}

/** A phrase, or words with a limit on their distances. */
export class Near implements Matcher {
  readonly countMax: number;
  readonly words: MatchedWords | undefined;
  readonly #all: AllOf;
  readonly #parts: readonly Part[];
  readonly #query: NearQuery;
  readonly #segment: Segment;
  readonly #memory: SearchMemory;

  /** `matchers` are those of the query's children. */
  constructor(matchers: readonly Matcher[], query: NearQuery, segment: Segment, memory: SearchMemory) {
    this.#all = new AllOf(matchers, segment.header.documents);
    this.countMax = this.#all.countMax;
    const all = this.#all.words;
    this.words = all && {
      scoresOf: (documents, lengths) => all.scoresOf(documents, lengths),
      addPlaces: (documents, places, asPhrases) =>
        asPhrases ? this.#addStarts(documents, places) : all.addPlaces(documents, places, false),
    };
    this.#parts = matchers.flatMap(({ words }, at) =>
      words === undefined ? [] : { words, length: lengthOf(query.children[at] as Query) },
    );
    this.#query = query;
    this.#segment = segment;
    this.#memory = memory;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const documents = yield* this.#all.select(candidates);
    if (documents.length === 0 || this.#parts.length <= 1) return documents;
    const areNear = this.#query.isOrdered ? followEachOther : lieTogether;
    const selected = new IntegerList();
    yield* this.#visit(documents, (document, runs, spanMax) => {
      if (runs.length <= 1 || areNear(runs, spanMax)) selected.push(document);
    });
    return selected.copy();
  }

  #addStarts(documents: Uint32Array, places: DoubleList): Work {
    return this.#visit(documents, (_, runs, spanMax) => {
      for (const first = runs[0] as Run; followEachOther(runs, spanMax); first.at += 1)
        places.push(first.places[first.at] as number);
    });
  }

  *#visit(documents: Uint32Array, visitor: RunVisitor): Work {
    const lengths = yield* lengthsOf(this.#segment, documents);
    for (let from = 0, to = 0; from < documents.length; from = to) {
      for (let words = 0; to < documents.length && words < CHUNK_WORDS / this.#parts.length; to += 1)
        words += wordCountIn(lengths[to] as number);
      yield* this.#visitChunk(part(documents, from, to), visitor);
    }
  }

  *#visitChunk(documents: Uint32Array, visitor: RunVisitor): Work {
    const runs: Run[] = [];
    let count = 0;
    for (const { words, length } of this.#parts) {
      const list = new DoubleList();
      yield* words.addPlaces(documents, list, length > 1);
      this.#memory.reserve(8 * list.length);
      count += list.length;
      runs.push({ places: list.copy().sort(), length, at: 0, to: 0 });
      yield PLACE_COST * list.length;
    }
    const present: Run[] = [];
    for (const document of documents) {
      present.length = 0;
      let spanMax = this.#query.slop;
      for (const run of runs) {
        if (!moveTo(run, document)) continue;
        present.push(run);
        spanMax += run.length;
      }
      visitor(document, present, spanMax);
    }
    this.#memory.release(8 * count);
    yield PLACE_COST * count;
  }
}

/** `runs` are those that occur in the document. A match may cover `spanMax` positions. */
type RunVisitor = (document: number, runs: readonly Run[], spanMax: number) => void;

/** Returns false if the condition has no word in the document. */
function moveTo(run: Run, document: number): boolean {
  const end = placeOf(document + 1, 0);
  run.at = run.to;
  while (run.to < run.places.length && (run.places[run.to] as number) < end) run.to += 1;
  return run.to > run.at;
}

/** For each place of the first run, the earliest later places of the others are the best. The runs stop at a match. */
function followEachOther(runs: readonly Run[], spanMax: number): boolean {
  for (const first = runs[0] as Run; first.at < first.to; first.at += 1) {
    const start = first.places[first.at] as number;
    let end = start + first.length;
    for (let next = 1; next < runs.length && end - start <= spanMax; next += 1) {
      const run = runs[next] as Run;
      while (run.at < run.to && (run.places[run.at] as number) < end) run.at += 1;
      if (run.at === run.to) return false;
      end = (run.places[run.at] as number) + run.length;
    }
    if (end - start <= spanMax) return true;
  }
  return false;
}

/** A place that is too far before the latest end of the runs' current occurrences cannot be part of a match. */
function lieTogether(runs: readonly Run[], spanMax: number): boolean {
  let latest = 0;
  for (let next = 0, agreeing = 0; agreeing < runs.length; next = (next + 1) % runs.length) {
    const run = runs[next] as Run;
    while (run.at < run.to && (run.places[run.at] as number) < latest - spanMax) run.at += 1;
    if (run.at === run.to) return false;
    const end = (run.places[run.at] as number) + run.length;
    agreeing = end > latest ? 1 : agreeing + 1;
    latest = Math.max(latest, end);
  }
  return true;
}
