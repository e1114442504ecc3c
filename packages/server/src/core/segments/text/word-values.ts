import { ByteWriter } from "../../base/index.ts";
import { FIELDS_MAX } from "../../search/index.ts";
import { BytesTable } from "../bytes-table.ts";
import { DictionaryWriter } from "../dictionary-writer.ts";
import { DROPPED } from "../field-values.ts";
import { IntegerList } from "../lists.ts";
import type { SegmentWriter } from "../segment.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "../work.ts";
import { writeOccurrence } from "./postings.ts";

/** An occurrence has these integers. `place` is the document times FIELDS_MAX plus the field. */
const Item = { term: 0, place: 1, position: 2, length: 3 } as const;
/** The memory of an occurrence, also while the segment is being written. */
export const OCCURRENCE_BYTES = 24;
/** One step handles this many occurrences. */
const STEP_OCCURRENCES: number = 4 * STEP_ITEMS;

/** The words or the stems in the documents of a `SegmentBuilder`, which must arrive in ascending order. */
export class WordValues {
  readonly #terms: BytesTable = new BytesTable();
  readonly #occurrences: IntegerList = new IntegerList();
  /** For each term, its count of occurrences, its last document, and its count in that. */
  readonly #counts: IntegerList = new IntegerList();
  readonly #lastDocuments: IntegerList = new IntegerList();
  readonly #frequencies: IntegerList = new IntegerList();

  /** The memory of the distinct terms. */
  get termBytes(): number {
    return this.#terms.memoryBytes;
  }

  /** Returns the number of a term, for `add`. */
  termOf(hash: number, bytes: Uint8Array, from: number, to: number): number {
    const term = this.#terms.add(hash, bytes, from, to);
    if (term === this.#counts.length) {
      this.#counts.push(0);
      this.#lastDocuments.push(0);
      this.#frequencies.push(0);
    }
    return term;
  }

  /** Returns how often the document has the term so far. */
  add(term: number, document: number, field: number, position: number): number {
    const frequency = this.#lastDocuments.at(term) === document ? this.#frequencies.at(term) + 1 : 1;
    this.#counts.items[term] = this.#counts.at(term) + 1;
    this.#lastDocuments.items[term] = document;
    this.#frequencies.items[term] = frequency;
    this.#occurrences.push(term);
    this.#occurrences.push(document * FIELDS_MAX + field);
    this.#occurrences.push(position);
    return frequency;
  }

  /** `numbers` has each document's number in the segment, or DROPPED. */
  *write(writer: SegmentWriter, section: number, numbers: Int32Array): Work {
    const order = yield* this.#terms.sorted();
    const grouped = yield* this.#groupedByTerm(order);
    const dictionary = new DictionaryWriter(writer);
    const { records } = this.#terms;
    const scratch = new ByteWriter();
    for (let rank = 0, from = 0, cost = 0; rank < order.length; rank += 1) {
      const term = order[rank] as number;
      const to = from + 2 * this.#counts.at(term);
      addPostings(grouped, from, to, numbers, scratch, dictionary);
      dictionary.endTerm(records.out.raw, records.startOf(term), records.endOf(term));
      cost += 128 + 16 * (to - from);
      from = to;
      if (cost < STEP_COST) continue;
      yield cost;
      cost = 0;
    }
    yield* dictionary.finish(section);
  }

  /** Returns the place and the position of each occurrence, in the order of their terms. It is a counting sort. */
  *#groupedByTerm(order: Uint32Array): Work<Uint32Array> {
    const next = new Uint32Array(order.length);
    let length = 0;
    for (const term of order) {
      next[term] = length;
      length += 2 * this.#counts.at(term);
    }
    const grouped = new Uint32Array(length);
    const { items, length: end } = this.#occurrences;
    for (let from = 0; from < end; from += Item.length * STEP_OCCURRENCES) {
      distribute(items, from, Math.min(end, from + Item.length * STEP_OCCURRENCES), next, grouped);
      yield STEP_COST / 4;
    }
    return grouped;
  }
}

function distribute(items: Uint32Array, from: number, to: number, next: Uint32Array, grouped: Uint32Array): void {
  for (let at = from; at < to; at += Item.length) {
    const term = items[at + Item.term] as number;
    const target = next[term] as number;
    grouped[target] = items[at + Item.place] as number;
    grouped[target + 1] = items[at + Item.position] as number;
    next[term] = target + 2;
  }
}

function addPostings(
  grouped: Uint32Array,
  from: number,
  to: number,
  numbers: Int32Array,
  scratch: ByteWriter,
  dictionary: DictionaryWriter,
): void {
  const documentAt = (at: number): number => Math.floor((grouped[at] as number) / FIELDS_MAX);
  for (let at = from; at < to; ) {
    const document = documentAt(at);
    scratch.reset();
    for (let lastField = 0, lastPosition = 0; at < to && documentAt(at) === document; at += 2) {
      const field = (grouped[at] as number) % FIELDS_MAX;
      const position = grouped[at + 1] as number;
      writeOccurrence(scratch, position - lastPosition, field === lastField ? -1 : field);
      lastField = field;
      lastPosition = position;
    }
    const number = numbers[document] as number;
    if (number !== DROPPED) dictionary.addOccurrences(number, scratch.raw, 0, scratch.length);
  }
}
