import { among, type Candidates, DocumentSet, NO_DOCUMENTS, sizeOf } from "../document-sets.ts";
import { type DoubleList, lowerBound } from "../lists.ts";
import { STEP_ITEMS, type Work } from "../work.ts";

/** One condition of a query, on one segment. */
export interface Matcher {
  /** At most this many documents match. */
  readonly countMax: number;
  /** A quick test that is false only if no document in [from, to) matches. */
  mayMatch?(window: Candidates): boolean;
  /** Returns the matching candidates, among which may be dead documents. */
  select(candidates: Candidates): Work<Uint32Array>;
  /** It is left out if no word can add to a match. */
  readonly words?: MatchedWords | undefined;
}

/** The words by which documents match. The documents are ascending, and must match unless `acceptsAny` is true. */
export interface MatchedWords {
  readonly acceptsAny?: boolean;
  /** `lengths` are those of the documents. */
  scoresOf(documents: Uint32Array, lengths: Float64Array): Work<Float64Array>;
  /** Adds the `placeOf` each occurrence, in any order. With `asPhrases`, those are only the starts of whole phrases. */
  addPlaces(documents: Uint32Array, places: DoubleList, asPhrases: boolean): Work;
}

/** A place orders occurrences by their documents and positions. A segment has fewer than 2^23 documents. */
const POSITIONS_END: number = 2 ** 30;
export const placeOf = (document: number, position: number): number => document * POSITIONS_END + position;

/** Counts the memory of a search. `reserve` throws if there is no room. */
export interface SearchMemory {
  reserve(bytes: number): void;
  release(bytes: number): void;
}

/** The memory of one part of a search, which is released at once. */
export class PartMemory implements SearchMemory {
  readonly #whole: SearchMemory;
  bytes = 0;

  constructor(whole: SearchMemory) {
    this.#whole = whole;
  }

  reserve(bytes: number): void {
    this.bytes += bytes;
    this.#whole.reserve(bytes);
  }

  release(bytes: number = this.bytes): void {
    this.bytes -= bytes;
    this.#whole.release(bytes);
  }
}

/** Documents that are in memory. */
export class Known implements Matcher {
  readonly countMax: number;
  readonly #documents: Uint32Array | DocumentSet;

  constructor(documents: Uint32Array | DocumentSet) {
    this.#documents = documents;
    this.countMax = documents instanceof DocumentSet ? documents.additions : documents.length;
  }

  mayMatch(window: Candidates): boolean {
    const documents = this.#documents instanceof DocumentSet ? this.#documents.list : this.#documents;
    return documents === undefined || (documents[lowerBound(documents, window.from)] ?? window.to) < window.to;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const documents = this.#documents;
    const selected = documents instanceof DocumentSet ? documents.among(candidates) : among(documents, candidates);
    if (this.countMax > STEP_ITEMS) yield 4 * sizeOf(candidates);
    return selected;
  }
}

export const NOTHING: Matcher = new Known(NO_DOCUMENTS);
