import { assert } from "../base/index.ts";
import { BytesTable } from "./bytes-table.ts";
import { NumberColumnWriter, RecordColumnWriter, TEXT_MARKER } from "./column.ts";
import { DictionaryWriter } from "./dictionary-writer.ts";
import { DoubleList, IntegerList, RecordList } from "./lists.ts";
import { FieldPart, type SegmentWriter, sectionOf } from "./segment.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

/** The new number of a document that a new segment leaves out. */
export const DROPPED = -1;

export function* inSteps(count: number, handle: (item: number) => void): Work {
  for (let from = 0; from < count; from += STEP_ITEMS) {
    const to = Math.min(count, from + STEP_ITEMS);
    handleRange(from, to, handle);
    yield (STEP_COST / STEP_ITEMS) * (to - from);
  }
}

function handleRange(from: number, to: number, handle: (item: number) => void): void {
  for (let item = from; item < to; item += 1) handle(item);
}

/** The values of one field in the documents of a `SegmentBuilder`, which must arrive in ascending order. */
export class FieldValues {
  readonly #terms: BytesTable = new BytesTable();
  /** For each term, its first and its last posting. The postings of a term form a linked list, which ends with 0. */
  readonly #firstPostings: IntegerList = new IntegerList();
  readonly #lastPostings: IntegerList = new IntegerList();
  readonly #postingDocuments: IntegerList = new IntegerList();
  readonly #nextPostings: IntegerList = new IntegerList();
  readonly #numbers: DoubleList = new DoubleList();
  readonly #numberDocuments: IntegerList = new IntegerList();
  readonly #texts: RecordList = new RecordList();
  readonly #textDocuments: IntegerList = new IntegerList();

  addTerm(document: number, hash: number, bytes: Uint8Array, from: number, to: number): void {
    const term = this.#terms.add(hash, bytes, from, to);
    const posting = this.#postingDocuments.length;
    if (term === this.#firstPostings.length) {
      this.#firstPostings.push(posting);
      this.#lastPostings.push(posting);
    } else {
      const last = this.#lastPostings.at(term);
      if (this.#postingDocuments.at(last) === document) return;
      this.#nextPostings.items[last] = posting;
      this.#lastPostings.items[term] = posting;
    }
    this.#postingDocuments.push(document);
    this.#nextPostings.push(0);
  }

  addNumber(document: number, value: number): void {
    this.#numberDocuments.push(document);
    this.#numbers.push(value);
  }

  addText(document: number, bytes: Uint8Array, from: number, to: number): void {
    this.#textDocuments.push(document);
    this.#texts.out.u8(TEXT_MARKER);
    this.#texts.append(bytes, from, to);
    this.#texts.endRecord();
  }

  /** `numbers` has each document's number in the segment, or DROPPED. */
  *write(writer: SegmentWriter, field: number, numbers: Int32Array): Work {
    if (this.#numbers.length > 0) yield* this.#writeNumbers(writer, sectionOf(field, FieldPart.numbers), numbers);
    if (this.#texts.length > 0) yield* this.#writeTexts(writer, sectionOf(field, FieldPart.texts), numbers);
    if (this.#terms.size > 0) yield* this.#writeTerms(writer, sectionOf(field, FieldPart.terms), numbers);
  }

  *#writeNumbers(writer: SegmentWriter, section: number, numbers: Int32Array): Work {
    const column = new NumberColumnWriter(writer);
    const documents = this.#numberDocuments;
    let next = 0;
    yield* inSteps(numbers.length, (document) => {
      const first = next;
      while (next < documents.length && documents.at(next) === document) next += 1;
      if (numbers[document] === DROPPED) return;
      column.add(next > first ? this.#numbers.at(first) : Number.NaN);
      for (let at = first + 1; at < next; at += 1) column.addAnother(this.#numbers.at(at));
    });
    column.finish(section);
  }

  *#writeTexts(writer: SegmentWriter, section: number, numbers: Int32Array): Work {
    const column = new RecordColumnWriter(writer);
    const [documents, texts] = [this.#textDocuments, this.#texts];
    let next = 0;
    yield* inSteps(numbers.length, (document) => {
      const hasText = next < documents.length && documents.at(next) === document;
      if (hasText) next += 1;
      if (numbers[document] === DROPPED) return;
      if (hasText) column.records.append(texts.out.raw, texts.startOf(next - 1), texts.endOf(next - 1));
      column.endRecord();
    });
    assert(next === documents.length, "a document has at most one sort text in a field");
    column.finish(section);
  }

  *#writeTerms(writer: SegmentWriter, section: number, numbers: Int32Array): Work {
    const dictionary = new DictionaryWriter(writer);
    const order = yield* this.#terms.sorted();
    const { records } = this.#terms;
    yield* inSteps(order.length, (at) => {
      const term = order[at] as number;
      let posting = this.#firstPostings.at(term);
      do {
        const number = numbers[this.#postingDocuments.at(posting)] as number;
        if (number !== DROPPED) dictionary.add(number);
        posting = this.#nextPostings.at(posting);
      } while (posting !== 0);
      dictionary.endTerm(records.out.raw, records.startOf(term), records.endOf(term));
    });
    yield* dictionary.finish(section);
  }
}
