import { EMPTY_BYTES, latin1, smallCopy } from "../../base/index.ts";
import { SearchError, TERM_BYTES_MAX, type WordsQuery } from "../../search/index.ts";
import {
  blocksAmong,
  Dictionary,
  type HashedTerms,
  type PostingBlocks,
  scanTerms,
  type TermRecord,
  withHashes,
} from "../dictionary.ts";
import type { Candidates } from "../document-sets.ts";
import { lowerBound } from "../lists.ts";
import type { SearchMemory } from "../matching/matcher.ts";
import { READ_BLOCKS_MAX, Section, type Segment, type SegmentState } from "../segment.ts";
import type { Work } from "../work.ts";
import { PostingReader } from "./postings.ts";

/** The memory of a `WordPostings` besides its record. */
const POSTINGS_BYTES = 256;
/** The cost of a visit, and of each byte of postings. */
const VISIT_COST = 256;
const BYTE_COST = 8;

const UNDECIDED = `ERR a document has a word of more than ${TERM_BYTES_MAX} bytes, which this pattern cannot be compared with; search by a prefix, or shorten the word`;

/** Gets a candidate's posting, and its position in the list of the candidates if they have one. */
export type PostingVisitor = (posting: PostingReader, at: number) => void;

/** The postings of one word or stem in one segment. */
export class WordPostings {
  /** Identifies the word or stem among those of its condition, in all segments. */
  readonly id: number | string;
  readonly count: number;
  readonly #segment: Segment;
  readonly #inline: Uint8Array;
  readonly #blocks: PostingBlocks | undefined;

  constructor(segment: Segment, id: number | string, record: TermRecord) {
    const { isInline } = record;
    this.id = id;
    this.count = record.count;
    this.#segment = segment;
    this.#inline = isInline ? smallCopy(record.block.subarray(record.postingsFrom, record.end)) : EMPTY_BYTES;
    this.#blocks = isInline ? undefined : record.postingBlocks;
  }

  /** Visits the candidates' postings in order. It reads only the blocks in which a candidate may be. */
  *visit(candidates: Candidates, visitor: PostingVisitor): Work {
    if (this.#blocks === undefined) {
      visitIn(this.#inline, candidates, visitor);
      return yield VISIT_COST + BYTE_COST * this.#inline.length;
    }
    const numbers = blocksAmong(this.#blocks, candidates);
    for (let from = 0; from < numbers.length; from += READ_BLOCKS_MAX) {
      for (const block of yield* this.#segment.blocks(numbers.slice(from, from + READ_BLOCKS_MAX))) {
        visitIn(block, candidates, visitor);
        yield VISIT_COST + BYTE_COST * block.length;
      }
    }
  }
}

function visitIn(bytes: Uint8Array, { from, to, list }: Candidates, visitor: PostingVisitor): void {
  const posting = new PostingReader(bytes, 0, bytes.length);
  let [wanted, at] = [list?.[0] ?? from, 0];
  while (posting.next()) {
    const { document } = posting;
    if (document < wanted) continue;
    if (document >= to) return;
    if (list !== undefined) {
      if (document > wanted) at = seek(list, document, at);
      if (at === list.length) return;
      wanted = list[at] as number;
      if (wanted !== document) continue;
    }
    visitor(posting, at);
  }
}

/** Like `lowerBound`, for a result that is often near. */
function seek(list: Uint32Array, document: number, from: number): number {
  const end = Math.min(list.length, from + 8);
  for (let at = from; at < end; at += 1) if ((list[at] as number) >= document) return at;
  return lowerBound(list, document, end);
}

/** Finds the postings of one condition in each segment. */
export class WordFinder {
  readonly #query: WordsQuery;
  readonly #words: HashedTerms;
  readonly #stems: HashedTerms;
  readonly #kept: Map<Segment, readonly WordPostings[]> = new Map();

  constructor(query: WordsQuery, seed: number) {
    this.#query = query;
    this.#words = withHashes(seed, query.words);
    this.#stems = withHashes(seed, query.stems);
  }

  /** Makes `find` return this result again. Its memory must stay reserved. */
  keep(segment: Segment, found: readonly WordPostings[]): void {
    this.#kept.set(segment, found);
  }

  /** The order is the same in all segments. */
  *find(state: SegmentState, memory: SearchMemory): Work<readonly WordPostings[]> {
    const { segment } = state;
    const kept = this.#kept.get(segment);
    if (kept !== undefined) return kept;
    const found: WordPostings[] = [];
    const undecided: WordPostings[] = [];
    const add = (id: number | string, record: TermRecord, list = found): void => {
      memory.reserve(POSTINGS_BYTES + record.end - record.termFrom);
      list.push(new WordPostings(segment, id, record));
    };
    const words = yield* Dictionary.open(segment, Section.words);
    if (words === undefined) return found;
    yield* words.find(this.#words, add);
    const stems = this.#query.stems.length === 0 ? undefined : yield* Dictionary.open(segment, Section.stems);
    if (stems !== undefined) yield* stems.find(this.#stems, (at, record) => add(-1 - at, record));
    found.sort((one, other) => (other.id as number) - (one.id as number));
    for (const [at, pattern] of this.#query.patterns.entries()) {
      yield* scanTerms(words, pattern.prefix, (record) => {
        const { block, termFrom, termTo } = record;
        if (pattern.isUndecided?.(block, termFrom, termTo) === true) add(at, record, undecided);
        else if (pattern.matches(block, termFrom, termTo))
          add(`${at} ${latin1(block.subarray(termFrom, termTo))}`, record);
        else if ((pattern.rejectedBytes ?? 0) > 0) record.skipAlike(pattern.rejectedBytes as number);
      });
    }
    for (const postings of undecided) if ((yield* liveCountIn(postings, state)) > 0) throw new SearchError(UNDECIDED);
    return found;
  }
}

export function* liveCountIn(postings: WordPostings, { segment, dead }: SegmentState): Work<number> {
  let count = 0;
  yield* postings.visit({ from: 0, to: segment.header.documents }, ({ document }) => {
    if (!dead.has(document)) count += 1;
  });
  return count;
}
