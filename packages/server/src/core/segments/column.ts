/**
 * A column has one item for each document. Its directory is an array of doubles with four for each block: its first
 * document, its number, and the least and the greatest of its values.
 *
 * A block of numbers is an array of doubles. It has each document's first number, or NaN. Further numbers follow as
 * pairs of the document's offset in the block and the number. Any other column has record blocks.
 */

import { DoubleList, lowerBound, RecordList } from "./lists.ts";
import { bytesOf, doublesIn, READ_BLOCKS_MAX, type Segment, type SegmentWriter } from "./segment.ts";
import { STEP_COST, type Work } from "./work.ts";

const Entry = { firstDocument: 0, block: 1, min: 2, max: 3, length: 4 } as const;
/** The cost of handling one document's item. */
const ITEM_COST = 32;

/** The share of a list of documents that lies in one block. */
export interface ColumnPart {
  /** The block's position in the column. */
  readonly index: number;
  readonly firstDocument: number;
  /** The number of the block's documents. */
  readonly count: number;
  /** The positions [from, to) in the list. */
  readonly from: number;
  readonly to: number;
}

/** Decides by a block's bounds whether it must be read. */
export type BlockTest = (min: number, max: number, index: number) => boolean;
export const EVERY_BLOCK: BlockTest = () => true;

export class Column {
  readonly blockCount: number;
  readonly #segment: Segment;
  readonly #directory: Float64Array;

  private constructor(segment: Segment, directory: Uint8Array) {
    this.#segment = segment;
    this.#directory = doublesIn(directory);
    this.blockCount = Math.floor(this.#directory.length / Entry.length);
  }

  /** Returns undefined if no document has a value. */
  static *open(segment: Segment, section: number): Work<Column | undefined> {
    const number = segment.header.directories.get(section);
    if (number === undefined) return undefined;
    return new Column(segment, segment.cached(number) ?? (yield* segment.block(number)));
  }

  minOf(index: number): number {
    return this.#directory[index * Entry.length + Entry.min] as number;
  }

  /** For `blockCount`, this is the end of the last block. */
  firstDocumentOf(index: number): number {
    const { documents } = this.#segment.header;
    return index < this.blockCount ? Math.min(this.#directory[index * Entry.length] as number, documents) : documents;
  }

  #indexOf(document: number): number {
    let [low, high] = [0, this.blockCount - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#directory[middle * Entry.length] as number) <= document) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Calls `use` in order for the blocks that have some of the ascending documents, and that pass the test. */
  *visit(documents: Uint32Array, test: BlockTest, use: (block: Uint8Array, part: ColumnPart) => void): Work {
    const directory = this.#directory;
    for (let from = 0; from < documents.length; ) {
      const parts: ColumnPart[] = [];
      const start = from;
      while (from < documents.length && parts.length < READ_BLOCKS_MAX) {
        const index = this.#indexOf(documents[from] as number);
        const [firstDocument, end] = [this.firstDocumentOf(index), this.firstDocumentOf(index + 1)];
        const to = lowerBound(documents, end, from + 1);
        if (test(this.minOf(index), directory[index * Entry.length + Entry.max] as number, index))
          parts.push({ index, firstDocument, count: end - firstDocument, from, to });
        from = to;
      }
      if (parts.length === 0) return yield from - start;
      const blocks = yield* this.#segment.blocks(
        parts.map(({ index }) => directory[index * Entry.length + Entry.block] as number),
      );
      for (let at = 0, cost = 0; at < parts.length; at += 1) {
        const part = parts[at] as ColumnPart;
        use(blocks[at] as Uint8Array, part);
        cost += ITEM_COST * (part.to - part.from);
        if (cost < STEP_COST / 16 && at + 1 < parts.length) continue;
        yield cost;
        cost = 0;
      }
    }
  }
}

/** Returns the documents for which one of their numbers passes `accepts`. `test` must pass every block that has one. */
export function* selectByNumber(
  column: Column,
  documents: Uint32Array,
  test: BlockTest,
  accepts: (value: number) => boolean,
): Work<Uint32Array> {
  const selected = new Uint32Array(documents.length);
  let length = 0;
  yield* column.visit(documents, test, (block, { firstDocument, count, from, to }) => {
    const values = doublesIn(block);
    for (let at = from, pair = Math.max(0, count); at < to; at += 1) {
      const offset = (documents[at] as number) - firstDocument;
      let isAccepted = accepts(values[offset] as number);
      for (; pair < values.length && (values[pair] as number) <= offset; pair += 2)
        isAccepted ||= values[pair] === offset && accepts(values[pair + 1] as number);
      if (isAccepted) selected[length++] = documents[at] as number;
    }
  });
  return selected.subarray(0, length);
}

/** Collects the directory of a column. */
class ColumnWriter {
  protected readonly writer: SegmentWriter;
  protected hasValues = false;
  readonly #directory: DoubleList = new DoubleList();
  #documents = 0;
  #min = Number.POSITIVE_INFINITY;
  #max = Number.NEGATIVE_INFINITY;

  constructor(writer: SegmentWriter) {
    this.writer = writer;
  }

  /** Widens the bounds of the current block. */
  include(value: number): void {
    if (value < this.#min) this.#min = value;
    if (value > this.#max) this.#max = value;
  }

  protected appendBlock(block: Uint8Array, documents: number): void {
    for (const value of [this.#documents, this.writer.append(block), this.#min, this.#max]) this.#directory.push(value);
    this.#documents += documents;
    this.#min = Number.POSITIVE_INFINITY;
    this.#max = Number.NEGATIVE_INFINITY;
  }

  /** A section whose values have all been merged away is left out, so that it does not outlive them. */
  protected endSection(section: number): void {
    if (this.hasValues) this.writer.endSection(section, bytesOf(this.#directory.copy()));
  }
}

export class NumberColumnWriter extends ColumnWriter {
  readonly #values: DoubleList = new DoubleList();
  readonly #pairs: DoubleList = new DoubleList();

  /** Adds the next document with its first number, or with NaN if it has none. */
  add(value: number): void {
    if (8 * (this.#values.length + this.#pairs.length) >= this.writer.options.blockBytes) this.#endBlock();
    this.#values.push(value);
    this.include(value);
    this.hasValues ||= !Number.isNaN(value);
  }

  /** Adds a further number to the last document. */
  addAnother(value: number): void {
    this.#pairs.push(this.#values.length - 1);
    this.#pairs.push(value);
    this.include(value);
  }

  #endBlock(): void {
    const documents = this.#values.length;
    for (let at = 0; at < this.#pairs.length; at += 1) this.#values.push(this.#pairs.at(at));
    this.appendBlock(bytesOf(this.#values.copy()), documents);
    this.#values.length = 0;
    this.#pairs.length = 0;
  }

  finish(section: number): void {
    if (this.#values.length > 0) this.#endBlock();
    this.endSection(section);
  }
}

/** A sort text's record starts with this byte, because an empty record means that the document has none. */
export const TEXT_MARKER = 1;

export class RecordColumnWriter extends ColumnWriter {
  /** Write the next document's record here, and then call `endRecord`. */
  readonly records: RecordList = new RecordList();

  endRecord(): void {
    this.records.endRecord();
    if (this.records.blockBytes >= this.writer.options.blockBytes) this.#endBlock();
  }

  #endBlock(): void {
    this.hasValues ||= this.records.out.length > 0;
    this.appendBlock(this.records.toBlock(), this.records.length);
    this.records.clear();
  }

  finish(section: number): void {
    if (this.records.length > 0) this.#endBlock();
    this.endSection(section);
  }
}
