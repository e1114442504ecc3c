/** Evaluates a query on one segment. Each condition narrows a list of candidates, the most selective one first. */

import type { NumericRange, Query, TermPattern } from "../search/index.ts";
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
import type { Work } from "./work.ts";

export interface Matcher {
  /** At most this many documents match. */
  readonly countMax: number;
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

const sizeOf = ({ from, to, list }: Candidates): number => list?.length ?? to - from;

/** A matcher that reads nothing. */
const immediate = (countMax: number, select: (candidates: Candidates) => Uint32Array): Matcher => ({
  countMax,
  *select(candidates) {
    const selected = select(candidates);
    yield 256 + 4 * (candidates.list ?? selected).length;
    return selected;
  },
});

const NOTHING: Matcher = immediate(0, () => NO_DOCUMENTS);

const allOf = (matchers: readonly Matcher[], documents: number): Matcher => {
  const ordered = matchers.toSorted((one, other) => one.countMax - other.countMax);
  return {
    countMax: ordered[0]?.countMax ?? documents,
    *select(candidates) {
      let left = candidates;
      for (const matcher of ordered) {
        left = { from: left.from, to: left.to, list: yield* matcher.select(left) };
        if (sizeOf(left) === 0) break;
      }
      return listOf(left);
    },
  };
};

function anyOf(all: readonly Matcher[]): Matcher {
  const matchers = all.filter(({ countMax }) => countMax > 0);
  if (matchers.length <= 1) return matchers[0] ?? NOTHING;
  return {
    countMax: matchers.reduce((sum, { countMax }) => sum + countMax, 0),
    *select(candidates) {
      const union = new DocumentSet(candidates.from, candidates.to);
      for (const matcher of matchers) {
        const selected = yield* matcher.select(candidates);
        if (selected.length === sizeOf(candidates)) return selected;
        for (let at = 0; at < selected.length; at += 1) union.add(selected[at] as number);
        yield 8 * selected.length;
      }
      return union.among(candidates);
    },
  };
}

const noneOf = (matcher: Matcher, documents: number): Matcher => ({
  countMax: documents,
  *select(candidates) {
    const selected = yield* matcher.select(candidates);
    yield 4 * sizeOf(candidates);
    return without(listOf(candidates), selected);
  },
});

/** Reads only the blocks of postings in which a candidate may be. */
const inPostings = (segment: Segment, { count, firstDocuments, numbers }: PostingBlocks): Matcher => ({
  countMax: count,
  *select(candidates) {
    const { from, to, list } = candidates;
    const wanted: number[] = [];
    const end = lowerBound(firstDocuments, to);
    for (let at = Math.max(0, lowerBound(firstDocuments, from + 1) - 1); at < end; at += 1) {
      const first = list === undefined ? from : (list[lowerBound(list, firstDocuments[at] as number)] ?? to);
      if (first < Math.min(to, firstDocuments[at + 1] ?? to)) wanted.push(numbers[at] as number);
    }
    const parts = (yield* segment.blocks(wanted)).map((block) => among(integersIn(block), candidates));
    yield 256 + 2_048 * parts.length;
    if (parts.length <= 1) return parts[0] ?? NO_DOCUMENTS;
    const selected = new Uint32Array(parts.reduce((sum, { length }) => sum + length, 0));
    let length = 0;
    for (const part of parts) {
      selected.set(part, length);
      length += part.length;
    }
    return selected;
  },
});

function inRange(column: Column, documents: number, { min, max, excludesMin, excludesMax }: NumericRange): Matcher {
  const accepts = (value: number): boolean =>
    (excludesMin ? value > min : value >= min) && (excludesMax ? value < max : value <= max);
  const overlaps = (least: number, greatest: number): boolean => greatest >= min && least <= max;
  return {
    countMax: documents,
    select: (candidates) => selectByNumber(column, listOf(candidates), overlaps, accepts),
  };
}

function* scanPattern(dictionary: Dictionary, pattern: TermPattern, found: (record: TermRecord) => void): Work {
  const { prefix } = pattern;
  const cursor = new TermCursor(dictionary, prefix);
  while (cursor.next() || (yield* cursor.nextBlock())) {
    const { block, termFrom, termTo } = cursor;
    const order = compareParts(block, termFrom, Math.min(termTo, termFrom + prefix.length), prefix, 0, prefix.length);
    if (order > 0) return;
    if (order === 0 && pattern.matches(block, termFrom, termTo)) found(cursor);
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
        return query.kind === "and" ? allOf(children, documents) : anyOf(children);
      }
      case "not":
        return noneOf(yield* this.of(query.child, state, memory), documents);
      case "range": {
        const column = yield* Column.open(segment, sectionOf(query.field, FieldPart.numbers));
        return column === undefined ? NOTHING : inRange(column, documents, query);
      }
      case "keys": {
        const keys = this.#keys.get(query) ?? wantedKeysOf(this.#seed, query.keys);
        this.#keys.set(query, keys);
        const found = Uint32Array.from(yield* documentsOfKeys(state, keys));
        return immediate(found.length, (candidates) => among(found, candidates));
      }
      default:
        return yield* this.#ofTerms(query, segment, memory);
    }
  }

  *#ofTerms(query: Query & { kind: "terms" }, segment: Segment, memory: Pick<SearchMemory, "reserve">): Work<Matcher> {
    const dictionary = yield* Dictionary.open(segment, sectionOf(query.field, FieldPart.terms));
    if (dictionary === undefined) return NOTHING;
    const terms = this.#terms.get(query) ?? withHashes(this.#seed, query.terms);
    this.#terms.set(query, terms);
    const found: { rare?: DocumentSet } = {};
    const matchers: Matcher[] = [];
    const add = (record: TermRecord): void => {
      if (!record.isInline) {
        memory.reserve(POSTINGS_BYTES + 4 * record.wordCount);
        matchers.push(inPostings(segment, record.postingBlocks));
        return;
      }
      found.rare ??= new DocumentSet(0, segment.header.documents);
      for (let at = 0, count = record.wordCount; at < count; at += 1) found.rare.add(record.word(at));
    };
    yield* dictionary.find(terms, (_, record) => add(record));
    for (const pattern of query.patterns) yield* scanPattern(dictionary, pattern, add);
    const { rare } = found;
    if (rare === undefined) return anyOf(matchers);
    memory.reserve(rare.memoryBytes);
    return anyOf([...matchers, immediate(rare.additions, (candidates) => rare.among(candidates))]);
  }
}
