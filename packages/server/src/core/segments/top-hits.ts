import { smallCopy } from "../base/index.ts";
import { compareHits, compareSortValues, type Hit, type SortValue } from "../search/index.ts";
import { type BlockTest, type ColumnPart } from "./column.ts";
import { NO_DOCUMENTS, part } from "./document-sets.ts";
import { keyIn, requiredColumn, versionIn } from "./documents.ts";
import type { SearchMemory } from "./matching/matcher.ts";
import { doublesIn, Section, type Segment } from "./segment.ts";
import { type ColumnMeasure, columnOf, valueIn } from "./sort-values.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

/** A hit with its document. */
export interface LocatedHit extends Hit {
  readonly segment: Segment;
  readonly document: number;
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
  readonly #isDescending: boolean;
  readonly #memory: SearchMemory;
  /** A binary heap with the last hit at its root. */
  readonly #heap: LocatedHit[] = [];
  #chunkDocuments: number = CHUNK_DOCUMENTS_MIN;

  constructor(capacity: number, isDescending: boolean, memory: SearchMemory) {
    this.#capacity = capacity;
    this.#isDescending = isDescending;
    this.#memory = memory;
  }

  /** The hit that a document must beat, or undefined while there is room. */
  get #last(): Hit | undefined {
    return this.#heap.length < this.#capacity ? undefined : this.#heap[0];
  }

  /** The sort value beyond which no document can be among the first hits. It is undefined while there is room. */
  get bound(): SortValue {
    return this.#last?.sortValue;
  }

  /** Offers ascending documents with their sort values, among which NaN means none. */
  *offerComputed(segment: Segment, documents: Uint32Array, numbers: Float64Array): Work {
    for (let from = 0; from < documents.length && this.#capacity > 0; ) {
      const to = Math.min(documents.length, from + this.#nextChunkSize(documents.length - from));
      const [kept, values]: [number[], SortValue[]] = [[], []];
      const last = this.#last;
      let hasBetterValue = false;
      for (; from < to; from += 1) {
        const value = Number.isNaN(numbers[from]) ? undefined : numbers[from];
        const order = last === undefined ? -1 : compareSortValues(value, last.sortValue, this.#isDescending);
        if (order > 0) continue;
        hasBetterValue ||= order < 0;
        kept.push(documents[from] as number);
        values.push(value);
      }
      if (kept.length > 0) yield* this.#add(segment, { documents: Uint32Array.from(kept), values, hasBetterValue });
    }
  }

  #nextChunkSize(left: number): number {
    const size = Math.min(this.#chunkDocuments, left);
    this.#chunkDocuments = Math.min(this.#chunkDocuments + size, 4 * STEP_ITEMS);
    return size;
  }

  /**
   * Offers documents whose sort values are in a column, or that have none. Later documents tend to have greater values,
   * so a descending order begins with them.
   */
  *offer(segment: Segment, documents: Uint32Array, measure: ColumnMeasure | undefined): Work {
    if (this.#capacity === 0) return;
    for (let done = 0; done < documents.length; ) {
      const size = this.#nextChunkSize(documents.length - done);
      const from = this.#isDescending ? documents.length - done - size : done;
      done += size;
      const contenders = yield* this.#contendersAmong(segment, part(documents, from, from + size), measure);
      if (contenders.documents.length > 0) yield* this.#add(segment, contenders);
    }
  }

  *#contendersAmong(segment: Segment, documents: Uint32Array, measure: ColumnMeasure | undefined): Work<Contenders> {
    const isDescending = this.#isDescending;
    const last = this.#last;
    const column = measure && (yield* columnOf(segment, measure));
    if (column === undefined) {
      const kept = last?.sortValue === undefined ? documents : NO_DOCUMENTS;
      return { documents: kept, values: [], hasBetterValue: last === undefined };
    }
    const [kept, values]: [number[], SortValue[]] = [[], []];
    let hasBetterValue = false;
    const bound = last?.sortValue;
    const test: BlockTest = (min, max) => typeof bound !== "number" || (isDescending ? max >= bound : min <= bound);
    yield* column.visit(documents, test, (block, { firstDocument, from, to }) => {
      const numbers = measure?.isNumeric === true ? doublesIn(block) : undefined;
      for (let at = from; at < to; at += 1) {
        const offset = (documents[at] as number) - firstDocument;
        const value = valueIn(numbers ?? block, offset);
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
    const isDescending = this.#isDescending;
    // The last hit only improves, so a document that cannot beat it now never will.
    const bound = hasBetterValue ? undefined : this.#last?.version;
    const isTied = compareSortValues(values[0], this.#last?.sortValue, isDescending) === 0;
    const test: BlockTest = (min, max) =>
      bound === undefined || (isTied && (isDescending ? max >= bound : min <= bound));
    const column = yield* requiredColumn(segment, Section.documents);
    yield* column.visit(documents, test, (block, { firstDocument, from, to }: ColumnPart) => {
      for (let at = from; at < to; at += 1) {
        const document = documents[at] as number;
        const offset = document - firstDocument;
        const hit = { key: keyIn(block, offset), version: versionIn(block, offset), sortValue: values[at] };
        this.#insert(hit, segment, document);
      }
    });
  }

  /** The hit's bytes are copied, so that it keeps no block in memory. */
  #insert({ key, version, sortValue }: Hit, segment: Segment, document: number): void {
    const heap = this.#heap;
    const last = this.#last;
    if (last !== undefined && !this.#isAfter(last, { key, version, sortValue })) return;
    const value = typeof sortValue === "object" ? smallCopy(sortValue) : sortValue;
    const hit = { key: smallCopy(key), version, sortValue: value, segment, document };
    this.#memory.reserve(bytesOf(hit));
    if (last !== undefined) {
      this.#memory.release(bytesOf(last));
      return this.#replaceRoot(hit);
    }
    let at = heap.length;
    for (; at > 0 && this.#isAfter(hit, heap[(at - 1) >>> 1] as LocatedHit); at = (at - 1) >>> 1)
      heap[at] = heap[(at - 1) >>> 1] as LocatedHit;
    heap[at] = hit;
  }

  #replaceRoot(hit: LocatedHit): void {
    const heap = this.#heap;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#isAfter(heap[child + 1] as LocatedHit, heap[child] as LocatedHit))
        child += 1;
      if (!this.#isAfter(heap[child] as LocatedHit, hit)) break;
      heap[at] = heap[child] as LocatedHit;
      at = child;
    }
    heap[at] = hit;
  }

  #isAfter(one: Hit, other: Hit): boolean {
    return compareHits(one, other, this.#isDescending) > 0;
  }

  /** Empties the heap, and returns the hits in order. */
  *take(): Work<LocatedHit[]> {
    const heap = this.#heap;
    const hits: LocatedHit[] = [];
    while (heap.length > 0) {
      hits.push(heap[0] as LocatedHit);
      const moved = heap.pop() as LocatedHit;
      if (heap.length > 0) this.#replaceRoot(moved);
      if (hits.length % (STEP_ITEMS / 8) === 0) yield STEP_COST;
    }
    return hits.reverse();
  }
}
