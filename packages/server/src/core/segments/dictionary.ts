/** Reads the dictionaries that `dictionary-writer.ts` describes. */

import { EMPTY_BYTES, u16At, u32At } from "../base/index.ts";
import { hashOf } from "./bytes-table.ts";
import { IN_BLOCKS } from "./dictionary-writer.ts";
import type { Candidates } from "./document-sets.ts";
import { filterBlockOf, mayContain } from "./filter.ts";
import { compareParts, lowerBound, recordCount, recordStart } from "./lists.ts";
import { READ_BLOCKS_MAX, type Segment } from "./segment.ts";
import { STEP_ITEMS, type Work } from "./work.ts";

const LOOKUP_COST = 256;

/** One record of a dictionary. `moveTo` changes this object instead of allocating one. */
export class TermRecord {
  block: Uint8Array = EMPTY_BYTES;
  termFrom = 0;
  termTo = 0;
  end = 0;

  moveTo(block: Uint8Array, index: number): void {
    const start = recordStart(block, index);
    this.block = block;
    this.end = recordStart(block, index + 1);
    this.termFrom = start + 2;
    this.termTo = Math.max(this.termFrom, Math.min(this.termFrom + u16At(block, start), this.end));
  }

  compareTo(term: Uint8Array, from: number, to: number): number {
    return compareParts(this.block, this.termFrom, this.termTo, term, from, to);
  }

  get count(): number {
    return u32At(this.block, this.termTo) % IN_BLOCKS;
  }

  /** If true, the postings follow the count. Otherwise the first document and the number of each block do. */
  get isInline(): boolean {
    return u32At(this.block, this.termTo) < IN_BLOCKS;
  }

  get postingsFrom(): number {
    return this.termTo + 4;
  }

  get integerCount(): number {
    return Math.max(0, (this.end - this.termTo - 4) >> 2);
  }

  integer(index: number): number {
    return u32At(this.block, this.termTo + 4 + 4 * index);
  }

  /** Returns every second integer, starting with number `first`. */
  #alternateIntegers(first: number): Uint32Array {
    const integers = new Uint32Array(this.integerCount >> 1);
    for (let at = 0; at < integers.length; at += 1) integers[at] = this.integer(first + 2 * at);
    return integers;
  }

  /** The record must not be inline. */
  get postingBlocks(): PostingBlocks {
    return { count: this.count, firstDocuments: this.#alternateIntegers(0), numbers: this.#alternateIntegers(1) };
  }
}

/** The postings of a frequent term. */
export interface PostingBlocks {
  readonly count: number;
  readonly firstDocuments: Uint32Array;
  readonly numbers: Uint32Array;
}

/** Returns the numbers of the blocks in which a candidate may be. */
export function blocksAmong({ firstDocuments, numbers }: PostingBlocks, { from, to, list }: Candidates): number[] {
  const wanted: number[] = [];
  const end = lowerBound(firstDocuments, to);
  for (let at = Math.max(0, lowerBound(firstDocuments, from + 1) - 1); at < end; at += 1) {
    const first = list === undefined ? from : (list[lowerBound(list, firstDocuments[at] as number)] ?? to);
    if (first < Math.min(to, firstDocuments[at + 1] ?? to)) wanted.push(numbers[at] as number);
  }
  return wanted;
}

/** Terms with their hashes, which are the same in all segments of an index. */
export interface HashedTerms {
  readonly terms: readonly Uint8Array[];
  readonly hashes: readonly number[];
}

export const withHashes = (seed: number, terms: readonly Uint8Array[]): HashedTerms => ({
  terms,
  hashes: terms.map((term) => hashOf(seed, term, 0, term.length)),
});

export class Dictionary {
  readonly segment: Segment;
  readonly blockCount: number;
  readonly #directory: Uint8Array;
  readonly #firstFilterBlock: number;
  /** It is 0 if the dictionary has one block. */
  readonly #filterBlocks: number;

  private constructor(segment: Segment, directory: Uint8Array) {
    this.segment = segment;
    this.#directory = directory;
    this.blockCount = recordCount(directory) - 1;
    const filterAt = recordStart(directory, this.blockCount);
    this.#firstFilterBlock = u32At(directory, filterAt);
    this.#filterBlocks = u32At(directory, filterAt + 4);
  }

  /** Returns undefined if there are no terms. */
  static *open(segment: Segment, section: number): Work<Dictionary | undefined> {
    const number = segment.header.directories.get(section);
    if (number === undefined) return undefined;
    return new Dictionary(segment, segment.cached(number) ?? (yield* segment.block(number)));
  }

  /** Whether the cached blocks show that the segment has none of the terms. */
  static lacks(segment: Segment, section: number, { terms, hashes }: HashedTerms): boolean {
    const number = segment.header.directories.get(section);
    if (number === undefined) return true;
    const directory = segment.cached(number);
    if (directory === undefined) return false;
    const dictionary = new Dictionary(segment, directory);
    return hashes.every((hash, at) => {
      const block = segment.cached(
        dictionary.#filterBlocks === 0 ? dictionary.numberOf(0) : dictionary.#filterBlockOf(hash),
      );
      if (block === undefined) return false;
      return dictionary.#filterBlocks === 0
        ? !seek(new TermRecord(), block, terms[at] as Uint8Array)
        : !mayContain(block, hash);
    });
  }

  #filterBlockOf(hash: number): number {
    return this.#firstFilterBlock + filterBlockOf(hash, this.#filterBlocks);
  }

  numberOf(index: number): number {
    return u32At(this.#directory, recordStart(this.#directory, index));
  }

  /** Returns the position of the only block that may have the term. */
  indexOf(term: Uint8Array): number {
    const directory = this.#directory;
    let [low, high] = [0, this.blockCount - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const from = recordStart(directory, middle) + 4;
      if (compareParts(directory, from, recordStart(directory, middle + 1), term, 0, term.length) <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Calls `found` for each term that exists, in any order. The record is valid only during the call. */
  *find({ terms, hashes }: HashedTerms, found: (index: number, record: TermRecord) => void): Work {
    const filterBlocks = this.#filterBlocks;
    const likely: number[] = filterBlocks === 0 ? terms.map((_, index) => index) : [];
    if (filterBlocks > 0) {
      yield* this.#withBlocks(
        terms.length,
        (index) => this.#filterBlockOf(hashes[index] as number),
        (index, block) => mayContain(block, hashes[index] as number) && likely.push(index),
      );
    }
    if (likely.length === 0) return;
    const record = new TermRecord();
    const termAt = (at: number): Uint8Array => terms[likely[at] as number] as Uint8Array;
    yield* this.#withBlocks(
      likely.length,
      (at) => this.numberOf(this.indexOf(termAt(at))),
      (at, block) => seek(record, block, termAt(at)) && found(likely[at] as number, record),
    );
  }

  /** Calls `use` for each of `count` items with its block. A block that is not cached is read once for all its items. */
  *#withBlocks(
    count: number,
    numberOf: (item: number) => number,
    use: (item: number, block: Uint8Array) => void,
  ): Work {
    let missing: Map<number, number[]> | undefined;
    for (let item = 0; item < count; item += 1) {
      const number = numberOf(item);
      const block = this.segment.cached(number);
      if (block !== undefined) use(item, block);
      else {
        missing ??= new Map();
        if (missing.get(number)?.push(item) === undefined) missing.set(number, [item]);
      }
      if (item % STEP_ITEMS === STEP_ITEMS - 1) yield STEP_ITEMS * LOOKUP_COST;
    }
    yield (1 + (count % STEP_ITEMS)) * LOOKUP_COST;
    if (missing === undefined) return;
    const groups = [...missing];
    for (let from = 0; from < groups.length; from += READ_BLOCKS_MAX) {
      const some = groups.slice(from, from + READ_BLOCKS_MAX);
      const blocks = yield* this.segment.blocks(some.map(([number]) => number));
      for (const [at, [, items]] of some.entries()) {
        for (const item of items) use(item, blocks[at] as Uint8Array);
        yield items.length * LOOKUP_COST;
      }
    }
  }
}

/** Moves the record to the term. Returns false if the block does not have it. */
function seek(record: TermRecord, block: Uint8Array, term: Uint8Array): boolean {
  for (let low = 0, high = recordCount(block); low < high; ) {
    const middle = (low + high) >>> 1;
    record.moveTo(block, middle);
    const order = record.compareTo(term, 0, term.length);
    if (order === 0) return true;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return false;
}

/** Passes the terms of a dictionary in order. Advance it with `cursor.next() || (yield* cursor.nextBlock())`. */
export class TermCursor extends TermRecord {
  readonly dictionary: Dictionary;
  #nextIndex: number;
  #ahead: Uint8Array[] = [];
  #readAhead = 1;
  #position = 0;
  #count = 0;

  /** The cursor starts before the block that may have `from`. */
  constructor(dictionary: Dictionary, from: Uint8Array) {
    super();
    this.dictionary = dictionary;
    this.#nextIndex = dictionary.indexOf(from);
  }

  /** Returns false at the end of a block. */
  next(): boolean {
    if (this.#position >= this.#count) return false;
    this.moveTo(this.block, this.#position++);
    return true;
  }

  /** Passes the further terms that begin with this many bytes of the current one, as far as that saves work. */
  skipAlike(length: number): void {
    const { block, termFrom: from } = this;
    let [low, high] = [this.#position, this.#count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.moveTo(block, middle);
      const end = Math.min(this.termTo, this.termFrom + length);
      if (compareParts(block, this.termFrom, end, block, from, from + length) === 0) low = middle + 1;
      else high = middle;
    }
    this.#position = low;
    if (low < this.#count) return;
    const last = new Uint8Array(length + 1).fill(0xff);
    last.set(block.subarray(from, from + length));
    const skipped = this.dictionary.indexOf(last) - (this.#nextIndex - this.#ahead.length);
    if (skipped <= 0) return;
    this.#readAhead = 1;
    this.#nextIndex += Math.max(0, skipped - this.#ahead.length);
    this.#ahead.length = Math.max(0, this.#ahead.length - skipped);
  }

  /** Moves to the first term of the next block. Returns false at the end of the dictionary. */
  *nextBlock(): Work<boolean> {
    const { dictionary } = this;
    if (this.#ahead.length === 0) {
      const length = Math.min(this.#readAhead, dictionary.blockCount - this.#nextIndex);
      if (length <= 0) return false;
      const numbers = Array.from({ length }, (_, at) => dictionary.numberOf(this.#nextIndex + at));
      this.#ahead = (yield* dictionary.segment.blocks(numbers)).toReversed();
      this.#nextIndex += length;
      this.#readAhead = Math.min(2 * this.#readAhead, READ_BLOCKS_MAX);
    }
    this.block = this.#ahead.pop() as Uint8Array;
    this.#position = 0;
    this.#count = recordCount(this.block);
    yield 16 * this.block.length;
    return this.next();
  }
}

/** Calls `visit` in order for each term that starts with the prefix. `visit` may let the cursor skip some. */
export function* scanTerms(dictionary: Dictionary, prefix: Uint8Array, visit: (cursor: TermCursor) => void): Work {
  const cursor = new TermCursor(dictionary, prefix);
  while (cursor.next() || (yield* cursor.nextBlock())) {
    const { block, termFrom, termTo } = cursor;
    const order = compareParts(block, termFrom, Math.min(termTo, termFrom + prefix.length), prefix, 0, prefix.length);
    if (order > 0) return;
    if (order === 0) visit(cursor);
  }
}
