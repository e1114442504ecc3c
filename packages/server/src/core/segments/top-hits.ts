import { smallCopy } from "../base/index.ts";
import { compareHits, compareSortValues, type Hit, type SortValue } from "../search/index.ts";
import { type BlockTest, Column, type ColumnPart } from "./column.ts";
import { NO_DOCUMENTS, part } from "./document-sets.ts";
import { keyIn, requiredColumn, versionIn } from "./documents.ts";
import { recordStart } from "./lists.ts";
import type { SearchMemory } from "./matcher.ts";
import { doublesIn, FieldPart, Section, type Segment, sectionOf } from "./segment.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

export interface Order {
  /** Without a field, the hits are in the order of their last writes. */
  readonly field: { readonly number: number; readonly isNumeric: boolean } | undefined;
  readonly isDescending: boolean;
}

/** The memory of a hit besides its key and its text. */
const HIT_BYTES = 256;
/** Documents are offered in growing chunks, so that the first hits spare most reads for the later ones. */
const CHUNK_DOCUMENTS_MIN = 64;

const bytesOf = ({ key, sortValue }: Hit): number =>
  HIT_BYTES + key.length + (typeof sortValue === "object" ? sortValue.length : 0);

/** The documents of a chunk that may be among the first hits, with their sort values. */
interface Contenders {
  readonly documents: Uint32Array;
  readonly values: readonly SortValue[];
  /** Whether one of them has a better value than the last hit. Otherwise only versions can decide. */
  readonly hasBetterValue: boolean;
}

/** Keeps the first `capacity` hits among the documents that it is offered. */
export class TopHits {
  readonly #capacity: number;
  readonly #order: Order;
  readonly #memory: SearchMemory;
  /** A binary heap with the last hit at its root. */
  readonly #heap: Hit[] = [];
  #chunkDocuments: number = CHUNK_DOCUMENTS_MIN;

  constructor(capacity: number, order: Order, memory: SearchMemory) {
    this.#capacity = capacity;
    this.#order = order;
    this.#memory = memory;
  }

  /** The hit that a document must beat, or undefined while there is room. */
  get #last(): Hit | undefined {
    return this.#heap.length < this.#capacity ? undefined : this.#heap[0];
  }

  /** Later documents tend to have greater values, so a descending order begins with them. */
  *offer(segment: Segment, documents: Uint32Array): Work {
    if (this.#capacity === 0) return;
    for (let done = 0; done < documents.length; ) {
      const size = Math.min(this.#chunkDocuments, documents.length - done);
      const from = this.#order.isDescending ? documents.length - done - size : done;
      done += size;
      this.#chunkDocuments = Math.min(this.#chunkDocuments + size, 4 * STEP_ITEMS);
      const contenders = yield* this.#contendersAmong(segment, part(documents, from, from + size));
      if (contenders.documents.length > 0) yield* this.#add(segment, contenders);
    }
  }

  *#contendersAmong(segment: Segment, documents: Uint32Array): Work<Contenders> {
    const { field, isDescending } = this.#order;
    const last = this.#last;
    const layout = field?.isNumeric === true ? FieldPart.numbers : FieldPart.texts;
    const column = field && (yield* Column.open(segment, sectionOf(field.number, layout)));
    if (column === undefined) {
      const kept = last?.sortValue === undefined ? documents : NO_DOCUMENTS;
      return { documents: kept, values: [], hasBetterValue: last === undefined };
    }
    const [kept, values]: [number[], SortValue[]] = [[], []];
    let hasBetterValue = false;
    const bound = last?.sortValue;
    const test: BlockTest = (min, max) => typeof bound !== "number" || (isDescending ? max >= bound : min <= bound);
    yield* column.visit(documents, test, (block, { firstDocument, from, to }) => {
      const numbers = layout === FieldPart.numbers ? doublesIn(block) : undefined;
      for (let at = from; at < to; at += 1) {
        const offset = (documents[at] as number) - firstDocument;
        const value = numbers === undefined ? textIn(block, offset) : numberIn(numbers, offset);
        const order = last === undefined ? -1 : compareSortValues(value, bound, isDescending);
        if (order > 0) continue;
        hasBetterValue ||= order < 0;
        kept.push(documents[at] as number);
        values.push(value);
      }
    });
    return { documents: Uint32Array.from(kept), values, hasBetterValue };
  }

  *#add(segment: Segment, { documents, values, hasBetterValue }: Contenders): Work {
    const { isDescending } = this.#order;
    // The last hit only improves, so a document that cannot beat it now never will.
    const bound = hasBetterValue ? undefined : this.#last?.version;
    const isTied = compareSortValues(values[0], this.#last?.sortValue, isDescending) === 0;
    const test: BlockTest = (min, max) =>
      bound === undefined || (isTied && (isDescending ? max >= bound : min <= bound));
    const column = yield* requiredColumn(segment, Section.documents);
    yield* column.visit(documents, test, (block, { firstDocument, from, to }: ColumnPart) => {
      for (let at = from; at < to; at += 1) {
        const offset = (documents[at] as number) - firstDocument;
        this.#insert({ key: keyIn(block, offset), version: versionIn(block, offset), sortValue: values[at] });
      }
    });
  }

  /** The hit's bytes are copied, so that it keeps no block in memory. */
  #insert({ key, version, sortValue }: Hit): void {
    const heap = this.#heap;
    const last = this.#last;
    if (last !== undefined && !this.#isAfter(last, { key, version, sortValue })) return;
    const value = typeof sortValue === "object" ? smallCopy(sortValue) : sortValue;
    const hit = { key: smallCopy(key), version, sortValue: value };
    this.#memory.reserve(bytesOf(hit));
    if (last !== undefined) {
      this.#memory.release(bytesOf(last));
      return this.#replaceRoot(hit);
    }
    let at = heap.length;
    for (; at > 0 && this.#isAfter(hit, heap[(at - 1) >>> 1] as Hit); at = (at - 1) >>> 1)
      heap[at] = heap[(at - 1) >>> 1] as Hit;
    heap[at] = hit;
  }

  #replaceRoot(hit: Hit): void {
    const heap = this.#heap;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#isAfter(heap[child + 1] as Hit, heap[child] as Hit)) child += 1;
      if (!this.#isAfter(heap[child] as Hit, hit)) break;
      heap[at] = heap[child] as Hit;
      at = child;
    }
    heap[at] = hit;
  }

  #isAfter(one: Hit, other: Hit): boolean {
    return compareHits(one, other, this.#order.isDescending) > 0;
  }

  /** Empties the heap, and returns the hits in order. */
  *take(): Work<Hit[]> {
    const heap = this.#heap;
    const hits: Hit[] = [];
    while (heap.length > 0) {
      hits.push(heap[0] as Hit);
      const moved = heap.pop() as Hit;
      if (heap.length > 0) this.#replaceRoot(moved);
      if (hits.length % (STEP_ITEMS / 8) === 0) yield STEP_COST;
    }
    return hits.reverse();
  }
}

function numberIn(numbers: Float64Array, offset: number): SortValue {
  const value = numbers[offset];
  return Number.isNaN(value) ? undefined : value;
}

function textIn(block: Uint8Array, offset: number): SortValue {
  const [start, end] = [recordStart(block, offset), recordStart(block, offset + 1)];
  return end > start ? block.subarray(start + 1, end) : undefined;
}
