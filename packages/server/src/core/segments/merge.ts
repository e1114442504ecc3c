import { EMPTY_BYTES, u32At, u64At } from "../base/index.ts";
import { Column, type ColumnPart, EVERY_BLOCK, NumberColumnWriter, RecordColumnWriter } from "./column.ts";
import { Dictionary, TermCursor } from "./dictionary.ts";
import { DictionaryWriter } from "./dictionary-writer.ts";
import { listOf, windowsOf } from "./document-sets.ts";
import { DROPPED, inSteps } from "./field-values.ts";
import { recordStart } from "./lists.ts";
import {
  type BlockSink,
  CorruptSegment,
  doublesIn,
  layoutOf,
  READ_BLOCKS_MAX,
  type Segment,
  type SegmentHeader,
  type SegmentOptions,
  type SegmentState,
  SegmentWriter,
} from "./segment.ts";
import { PostingReader } from "./text/postings.ts";
import { COPIED_BYTE_COST, codesColumnOf } from "./vectors/vector-values.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

export interface Merged {
  readonly header: SegmentHeader;
  /** For each input, the new number of each of its documents. That of a dead document is negative. */
  readonly numbers: readonly Int32Array[];
}

interface Input extends SegmentState {
  readonly numbers: Int32Array;
}

/** Writes one segment with the live documents of the inputs, in their order. It has no blocks if there are none. */
export function* merge(states: readonly SegmentState[], sink: BlockSink, options: SegmentOptions): Work<Merged> {
  const inputs: Input[] = [];
  let count = 0;
  for (const { segment, dead } of states) {
    const numbers = new Int32Array(segment.header.documents);
    yield* inSteps(numbers.length, (document) => {
      numbers[document] = dead.has(document) ? DROPPED : count++;
    });
    inputs.push({ segment: segment.withoutCaching(), dead, numbers });
  }
  const writer = new SegmentWriter(sink, options, count);
  for (const section of new Set(states.flatMap(({ segment }) => [...segment.header.directories.keys()]))) {
    const layout = layoutOf(section);
    if (layout === "terms") yield* mergeDictionaries(inputs, section, writer, renumberDocuments);
    else if (layout === "words") yield* mergeDictionaries(inputs, section, writer, renumberOccurrences);
    else if (layout === "numbers") yield* mergeNumbers(inputs, section, writer);
    else yield* mergeRecords(inputs, section, writer, layout);
  }
  return { header: writer.header(), numbers: inputs.map(({ numbers }) => numbers) };
}

/** Visits the live documents of a column in all inputs. `skip` stands in for those of an input without the column. */
function* visitLive(
  inputs: readonly Input[],
  section: number,
  { windowDocuments }: SegmentOptions,
  copy: (block: Uint8Array, part: ColumnPart, documents: Uint32Array) => void,
  skip: () => void,
): Work {
  for (const { segment, dead } of inputs) {
    const column = yield* Column.open(segment, section);
    for (const window of windowsOf(segment.header.documents, windowDocuments)) {
      const documents = dead.liveAmong(listOf(window));
      if (column === undefined) yield* inSteps(documents.length, skip);
      else yield* column.visit(documents, EVERY_BLOCK, (block, part) => copy(block, part, documents), COPIED_BYTE_COST);
    }
  }
}

function* mergeNumbers(inputs: readonly Input[], section: number, writer: SegmentWriter): Work {
  const column = new NumberColumnWriter(writer);
  const copy = (block: Uint8Array, { firstDocument, count, from, to }: ColumnPart, documents: Uint32Array): void => {
    const values = doublesIn(block);
    for (let at = from, pair = Math.max(0, count); at < to; at += 1) {
      const offset = (documents[at] as number) - firstDocument;
      column.add(values[offset] as number);
      for (; pair < values.length && (values[pair] as number) <= offset; pair += 2)
        if (values[pair] === offset) column.addAnother(values[pair + 1] as number);
    }
  };
  yield* visitLive(inputs, section, writer.options, copy, () => column.add(Number.NaN));
  column.finish(section);
}

function* mergeRecords(
  inputs: readonly Input[],
  section: number,
  writer: SegmentWriter,
  layout: ReturnType<typeof layoutOf>,
): Work {
  const column = layout === "codes" ? codesColumnOf(writer) : new RecordColumnWriter(writer);
  const hasVersions = layout === "documents";
  const copy = (block: Uint8Array, { firstDocument, from, to }: ColumnPart, documents: Uint32Array): void => {
    for (let at = from; at < to; at += 1) {
      const offset = (documents[at] as number) - firstDocument;
      const start = recordStart(block, offset);
      if (hasVersions) column.include(u64At(block, start));
      column.records.append(block, start, Math.max(start, recordStart(block, offset + 1)));
      column.endRecord();
    }
  };
  yield* visitLive(inputs, section, writer.options, copy, () => column.endRecord());
  column.finish(section);
}

class InputCursor extends TermCursor {
  /** The input's position, which orders the postings of equal terms. */
  rank = 0;
  numbers: Int32Array = new Int32Array(0);
}

/** The cursors that have a term, with the least term last. */
class CursorQueue {
  readonly cursors: InputCursor[] = [];

  add(cursor: InputCursor): void {
    const { cursors } = this;
    let at = cursors.length;
    for (; at > 0; at -= 1) {
      const other = cursors[at - 1] as InputCursor;
      if ((cursor.compareTo(other.block, other.termFrom, other.termTo) || cursor.rank - other.rank) < 0) break;
      cursors[at] = other;
    }
    cursors[at] = cursor;
  }

  /** Writes the term of a cursor that has just been removed, unless the next cursor has the same. */
  endTerm({ block, termFrom, termTo }: InputCursor, dictionary: DictionaryWriter): void {
    const next = this.cursors[this.cursors.length - 1];
    if (next === undefined || next.compareTo(block, termFrom, termTo) !== 0)
      dictionary.endTerm(block, termFrom, termTo);
  }
}

/** Adds the live ones of some encoded postings to a dictionary, with their new numbers. */
type Renumber = (bytes: Uint8Array, from: number, to: number, numbers: Int32Array, out: DictionaryWriter) => void;

/** The postings come from disk, so a wrong order is corruption, and must not reach the writer's assertion. */
function inOrder(document: number, out: DictionaryWriter): number {
  if (!out.isInOrder(document)) throw new CorruptSegment("the postings of a term are not ascending");
  return document;
}

const renumberDocuments: Renumber = (bytes, from, to, numbers, out) => {
  for (let at = from; at + 4 <= to; at += 4) {
    const number = numbers[u32At(bytes, at)] as number;
    if (number >= 0) out.add(inOrder(number, out));
  }
};

const renumberOccurrences: Renumber = (bytes, from, to, numbers, out) => {
  for (const reader = new PostingReader(bytes, from, to); reader.next(); ) {
    const number = numbers[reader.document] as number;
    if (number >= 0) out.addOccurrences(inOrder(number, out), bytes, reader.from, reader.to);
  }
};

function* mergeDictionaries(
  inputs: readonly Input[],
  section: number,
  writer: SegmentWriter,
  renumber: Renumber,
): Work {
  const dictionary = new DictionaryWriter(writer);
  const queue = new CursorQueue();
  for (const [rank, { segment, numbers }] of inputs.entries()) {
    const source = yield* Dictionary.open(segment, section);
    if (source === undefined) continue;
    const cursor = Object.assign(new InputCursor(source, EMPTY_BYTES), { rank, numbers });
    if (yield* cursor.nextBlock()) queue.add(cursor);
  }
  while (queue.cursors.length > 0) {
    const atEnd = copyInlineTerms(queue, dictionary, renumber);
    if (atEnd !== undefined && (yield* atEnd.nextBlock())) queue.add(atEnd);
    const cursor = queue.cursors.at(-1);
    if (cursor === undefined || cursor.isInline) {
      yield STEP_COST / 8;
      continue;
    }
    queue.cursors.pop();
    yield* copyPostingBlocks(cursor.dictionary.segment, cursor, dictionary, renumber);
    queue.endTerm(cursor, dictionary);
    if (cursor.next() || (yield* cursor.nextBlock())) queue.add(cursor);
  }
  yield* dictionary.finish(section);
}

/** Copies terms until one needs a read. Returns a cursor that it has removed because its block has ended. */
function copyInlineTerms(
  queue: CursorQueue,
  dictionary: DictionaryWriter,
  renumber: Renumber,
): InputCursor | undefined {
  const { cursors } = queue;
  for (let left = STEP_ITEMS; left > 0 && (cursors[cursors.length - 1] as InputCursor).isInline; left -= 1) {
    const cursor = cursors.pop() as InputCursor;
    renumber(cursor.block, cursor.postingsFrom, cursor.end, cursor.numbers, dictionary);
    queue.endTerm(cursor, dictionary);
    if (!cursor.next()) return cursor;
    queue.add(cursor);
  }
  return undefined;
}

function* copyPostingBlocks(
  segment: Segment,
  cursor: InputCursor,
  dictionary: DictionaryWriter,
  renumber: Renumber,
): Work {
  const { numbers } = cursor.postingBlocks;
  for (let from = 0; from < numbers.length; from += READ_BLOCKS_MAX) {
    for (const block of yield* segment.blocks([...numbers.subarray(from, from + READ_BLOCKS_MAX)])) {
      renumber(block, 0, block.length, cursor.numbers, dictionary);
      yield 8 * block.length;
    }
  }
}
