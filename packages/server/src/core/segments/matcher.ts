/** Evaluates a query on one segment. Each condition narrows a list of candidates, the most selective one first. */

import { type NumericRange, type Query, SearchError, TERM_BYTES_MAX, type TermPattern } from "../search/index.ts";
import { Column, selectByNumber } from "./column.ts";
import {
  Dictionary,
  type HashedTerms,
  type PostingBlocks,
  TermCursor,
  type TermRecord,
  withHashes,
} from "./dictionary.ts";
import { among, type Candidates, DocumentSet, listOf, NO_DOCUMENTS, without } from "./document-sets.ts";
import { documentsOfKeys, type WantedKeys, wantedKeysOf } from "./documents.ts";
import { compareParts, lowerBound } from "./lists.ts";
import { FieldPart, integersIn, type Segment, type SegmentState, sectionOf } from "./segment.ts";
import { STEP_ITEMS, type Work } from "./work.ts";

export interface Matcher {
  /** At most this many documents match. */
  readonly countMax: number;
  /** A quick test that is false only if no document in [from, to) matches. */
  mayMatch?(window: Candidates): boolean;
  /** Returns the matching candidates, among which may be dead documents. */
  select(candidates: Candidates): Work<Uint32Array>;
}

/** Counts the memory of a search. `reserve` throws if there is no room. */
export interface SearchMemory {
  reserve(bytes: number): void;
  release(bytes: number): void;
}

/** The memory of a frequent term's matcher besides its blocks. */
const POSTINGS_BYTES = 512;

/** The cost of one condition besides its documents. */
const STEP_BYTES = 1_024;

/** These bound the work of `Matchers.excludes`, which cannot pause. */
const QUICK_DEPTH_MAX = 2;
const QUICK_ITEMS_MAX = 8;

const sizeOf = ({ from, to, list }: Candidates): number => list?.length ?? to - from;

/** Documents that are in memory. */
class Known implements Matcher {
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

const NOTHING: Matcher = new Known(NO_DOCUMENTS);

class AllOf implements Matcher {
  readonly countMax: number;
  readonly #matchers: readonly Matcher[];

  constructor(matchers: readonly Matcher[], documents: number) {
    this.#matchers = matchers.toSorted((one, other) => one.countMax - other.countMax);
    this.countMax = this.#matchers[0]?.countMax ?? documents;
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
  readonly #matchers: readonly Matcher[];

  constructor(matchers: readonly Matcher[]) {
    this.#matchers = matchers;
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

function anyOf(all: readonly Matcher[]): Matcher {
  const matchers = all.filter(({ countMax }) => countMax > 0);
  return matchers.length <= 1 ? (matchers[0] ?? NOTHING) : new AnyOf(matchers);
}

class NoneOf implements Matcher {
  readonly countMax: number;
  readonly #matcher: Matcher;

  constructor(matcher: Matcher, documents: number) {
    this.#matcher = matcher;
    this.countMax = documents;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const selected = yield* this.#matcher.select(candidates);
    yield 4 * sizeOf(candidates);
    return without(listOf(candidates), selected);
  }
}

/** A frequent term. It reads only the blocks of postings in which a candidate may be. */
class Frequent implements Matcher {
  readonly countMax: number;
  readonly #segment: Segment;
  readonly #blocks: PostingBlocks;

  constructor(segment: Segment, blocks: PostingBlocks) {
    this.#segment = segment;
    this.#blocks = blocks;
    this.countMax = blocks.count;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const { firstDocuments, numbers } = this.#blocks;
    const { from, to, list } = candidates;
    const wanted: number[] = [];
    const end = lowerBound(firstDocuments, to);
    for (let at = Math.max(0, lowerBound(firstDocuments, from + 1) - 1); at < end; at += 1) {
      const first = list === undefined ? from : (list[lowerBound(list, firstDocuments[at] as number)] ?? to);
      if (first < Math.min(to, firstDocuments[at + 1] ?? to)) wanted.push(numbers[at] as number);
    }
    const parts = (yield* this.#segment.blocks(wanted)).map((block) => among(integersIn(block), candidates));
    if (parts.length <= 1) return parts[0] ?? NO_DOCUMENTS;
    const selected = new Uint32Array(parts.reduce((sum, { length }) => sum + length, 0));
    let length = 0;
    for (const part of parts) {
      selected.set(part, length);
      length += part.length;
    }
    return selected;
  }
}

function inRange(column: Column, documents: number, { min, max, excludesMin, excludesMax }: NumericRange): Matcher {
  const accepts = (value: number): boolean =>
    (excludesMin ? value > min : value >= min) && (excludesMax ? value < max : value <= max);
  const overlaps = (least: number, greatest: number): boolean => greatest >= min && least <= max;
  return {
    countMax: documents,
    select: (candidates) => selectByNumber(column, listOf(candidates), overlaps, accepts),
  };
}

/** The documents that match, unless the answer for a live candidate depends on the part of a tag that was cut off. */
class Decided implements Matcher {
  readonly countMax: number;
  readonly #matching: Matcher;
  readonly #undecided: Matcher;
  readonly #state: SegmentState;

  constructor(matching: Matcher, undecided: Matcher, state: SegmentState) {
    this.#matching = matching;
    this.#undecided = undecided;
    this.#state = state;
    this.countMax = matching.countMax + undecided.countMax;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const selected = yield* this.#matching.select(candidates);
    const others = { ...candidates, list: without(listOf(candidates), selected) };
    if (this.#state.dead.liveAmong(yield* this.#undecided.select(others)).length === 0) return selected;
    throw new SearchError(
      `ERR a document has a tag of more than ${TERM_BYTES_MAX} bytes, which this pattern cannot be compared with; search by a prefix, or shorten the tag`,
    );
  }
}

/** The documents of some terms of one dictionary. */
class Postings {
  readonly #segment: Segment;
  readonly #memory: Pick<SearchMemory, "reserve">;
  readonly #frequent: Matcher[] = [];
  #rare: DocumentSet | undefined;

  constructor(segment: Segment, memory: Pick<SearchMemory, "reserve">) {
    this.#segment = segment;
    this.#memory = memory;
  }

  add(record: TermRecord): void {
    if (!record.isInline) {
      this.#memory.reserve(POSTINGS_BYTES + 4 * record.wordCount);
      this.#frequent.push(new Frequent(this.#segment, record.postingBlocks));
      return;
    }
    this.#rare ??= new DocumentSet(0, this.#segment.header.documents);
    for (let at = 0, count = record.wordCount; at < count; at += 1) this.#rare.add(record.word(at));
  }

  finish(): Matcher {
    if (this.#rare === undefined) return anyOf(this.#frequent);
    this.#memory.reserve(this.#rare.memoryBytes);
    return anyOf([...this.#frequent, new Known(this.#rare)]);
  }
}

function* scanPattern(dictionary: Dictionary, pattern: TermPattern, found: Postings, undecided: Postings): Work {
  const { prefix } = pattern;
  const cursor = new TermCursor(dictionary, prefix);
  while (cursor.next() || (yield* cursor.nextBlock())) {
    const { block, termFrom, termTo } = cursor;
    const order = compareParts(block, termFrom, Math.min(termTo, termFrom + prefix.length), prefix, 0, prefix.length);
    if (order > 0) return;
    if (order < 0) continue;
    const isCut = termTo - termFrom > TERM_BYTES_MAX;
    if ((!isCut || pattern.isOpenEnded) && pattern.matches(block, termFrom, termTo)) found.add(cursor);
    else if (isCut) undecided.add(cursor);
  }
}

/** Makes the matchers of one query, and keeps what its segments have in common. */
export class Matchers {
  readonly #seed: number;
  readonly #terms: Map<Query, HashedTerms> = new Map();
  readonly #keys: Map<Query, WantedKeys> = new Map();

  constructor(seed: number) {
    this.#seed = seed;
  }

  #hashed(query: Query & { kind: "terms" }): HashedTerms {
    let terms = this.#terms.get(query);
    if (terms === undefined) {
      terms = withHashes(this.#seed, query.terms);
      this.#terms.set(query, terms);
    }
    return terms;
  }

  /** A quick test with cached blocks alone, which spares most segments of a lookup. It is true only if nothing matches. */
  excludes(query: Query, segment: Segment, depth = 0): boolean {
    if (query.kind === "and" && depth < QUICK_DEPTH_MAX && query.children.length <= QUICK_ITEMS_MAX)
      return query.children.some((child) => this.excludes(child, segment, depth + 1));
    if (query.kind !== "terms" || query.patterns.length > 0 || query.terms.length > QUICK_ITEMS_MAX) return false;
    return Dictionary.lacks(segment, sectionOf(query.field, FieldPart.terms), this.#hashed(query));
  }

  *of(query: Query, state: SegmentState, memory: Pick<SearchMemory, "reserve">): Work<Matcher> {
    const { segment } = state;
    const { documents } = segment.header;
    switch (query.kind) {
      case "and":
      case "or": {
        const children: Matcher[] = [];
        for (const child of query.children) {
          const matcher = yield* this.of(child, state, memory);
          if (query.kind === "and" && matcher.countMax === 0) return NOTHING;
          children.push(matcher);
        }
        return query.kind === "and" ? new AllOf(children, documents) : anyOf(children);
      }
      case "not":
        return new NoneOf(yield* this.of(query.child, state, memory), documents);
      case "range": {
        const column = yield* Column.open(segment, sectionOf(query.field, FieldPart.numbers));
        return column === undefined ? NOTHING : inRange(column, documents, query);
      }
      case "keys": {
        const keys = this.#keys.get(query) ?? wantedKeysOf(this.#seed, query.keys);
        this.#keys.set(query, keys);
        return new Known(Uint32Array.from(yield* documentsOfKeys(state, keys)));
      }
      default:
        return yield* this.#ofTerms(query, state, memory);
    }
  }

  *#ofTerms(
    query: Query & { kind: "terms" },
    state: SegmentState,
    memory: Pick<SearchMemory, "reserve">,
  ): Work<Matcher> {
    const { segment } = state;
    const dictionary = yield* Dictionary.open(segment, sectionOf(query.field, FieldPart.terms));
    if (dictionary === undefined) return NOTHING;
    const found = new Postings(segment, memory);
    yield* dictionary.find(this.#hashed(query), (_, record) => found.add(record));
    if (query.patterns.length === 0) return found.finish();
    const cut = new Postings(segment, memory);
    for (const pattern of query.patterns) yield* scanPattern(dictionary, pattern, found, cut);
    const undecided = cut.finish();
    return undecided.countMax === 0 ? found.finish() : new Decided(found.finish(), undecided, state);
  }
}
