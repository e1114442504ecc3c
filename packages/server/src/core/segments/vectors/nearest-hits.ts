import { DoubleList, IntegerList } from "../lists.ts";
import type { SearchMemory } from "../matching/matcher.ts";
import type { Segment } from "../segment.ts";
import type { TopHits } from "../top-hits.ts";
import { overlapped, type Work } from "../work.ts";
import type { BoundsSink, Comparison } from "./comparison.ts";

/** The memory of a contender in lists that may be half empty, and the cost of handling it. */
const CONTENDER_BYTES = 40;
const CONTENDER_COST = 64;
/** This many lists of contenders may wait for their vectors at once. */
const OVERLAPPED_LISTS = 16;

/** Keeps the least `capacity` of the numbers that it gets. */
class LeastNumbers {
  /** The greatest of them. It is infinite while there is room. */
  limit: number;
  readonly #capacity: number;
  /** A binary heap with the greatest number at its root. */
  readonly #heap: DoubleList = new DoubleList();

  constructor(capacity: number) {
    this.#capacity = capacity;
    this.limit = capacity === 0 ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  }

  add(value: number): void {
    if (value >= this.limit) return;
    const heap = this.#heap;
    let at = 0;
    if (heap.length < this.#capacity) {
      heap.push(value);
      for (at = heap.length - 1; at > 0 && value > heap.at((at - 1) >>> 1); at = (at - 1) >>> 1)
        heap.items[at] = heap.at((at - 1) >>> 1);
    } else {
      for (let child = 1; child < heap.length; child = 2 * at + 1) {
        if (child + 1 < heap.length && heap.at(child + 1) > heap.at(child)) child += 1;
        if (heap.at(child) <= value) break;
        heap.items[at] = heap.at(child);
        at = child;
      }
    }
    heap.items[at] = value;
    if (heap.length === this.#capacity) this.limit = heap.at(0);
  }
}

/** The documents of one scan that their bounds have not excluded. */
class Contenders implements BoundsSink {
  readonly segment: Segment;
  readonly documents: IntegerList = new IntegerList();
  readonly lowers: DoubleList = new DoubleList();
  readonly uppers: DoubleList = new DoubleList();
  limit: number;
  readonly #least: LeastNumbers;

  constructor(segment: Segment, least: LeastNumbers, limit: number) {
    this.segment = segment;
    this.#least = least;
    this.limit = limit;
  }

  add(document: number, lower: number, upper: number): void {
    if (lower > this.limit) return;
    this.documents.push(document);
    this.lowers.push(lower);
    this.uppers.push(upper);
    this.#least.add(upper);
    this.limit = Math.min(this.limit, this.#least.limit);
  }
}

export interface NearestOptions {
  readonly capacity: number;
  /** With this many contenders, their distances are computed before the scan goes on. */
  readonly contendersMax: number;
  /** Whether documents without a vector are hits, which then come last. */
  readonly keepsAll: boolean;
  readonly memory: SearchMemory;
}

/**
 * Gives `TopHits` the documents with the least distances, and reads few vectors at full precision. If `capacity`
 * documents have upper bounds of at most some limit, no document whose lower bound is above it can be a hit. The others
 * are *contenders*. They wait until the end of the scan, by when the limit has fallen below most of them.
 */
export class NearestHits {
  readonly #comparison: Comparison;
  readonly #top: TopHits;
  readonly #options: NearestOptions;
  readonly #uppers: LeastNumbers;
  #waiting: Contenders[] = [];
  #waitingCount = 0;

  constructor(comparison: Comparison, top: TopHits, options: NearestOptions) {
    this.#comparison = comparison;
    this.#top = top;
    this.#options = options;
    this.#uppers = new LeastNumbers(options.capacity);
  }

  get #limit(): number {
    const { bound } = this.#top;
    return typeof bound === "number" ? Math.min(bound, this.#uppers.limit) : this.#uppers.limit;
  }

  /** Returns how many of the ascending documents have a vector, or 0 unless it `counts` them. */
  *offer(segment: Segment, documents: Uint32Array, counts: boolean): Work<number> {
    const { contendersMax, keepsAll, memory } = this.#options;
    const contenders = new Contenders(segment, this.#uppers, this.#limit);
    const others = new IntegerList();
    yield* this.#comparison.scan(segment, documents, contenders, keepsAll || counts ? others : undefined);
    if (keepsAll)
      yield* this.#top.offerComputed(segment, others.copy(), new Float64Array(others.length).fill(Number.NaN));
    const { length } = contenders.documents;
    if (length > 0) {
      memory.reserve(CONTENDER_BYTES * length);
      this.#waiting.push(contenders);
      this.#waitingCount += length;
      yield CONTENDER_COST * length;
    }
    if (this.#waitingCount >= contendersMax) yield* this.settle();
    return counts ? documents.length - others.length : 0;
  }

  /** Computes the distances that are needed. Those of the best contenders come first, because they lower the limit. */
  *settle(): Work {
    const [waiting, count, best] = [this.#waiting, this.#waitingCount, this.#uppers.limit];
    this.#waiting = [];
    this.#waitingCount = 0;
    for (const isBest of [true, false]) {
      const works = waiting.map((contenders) => this.#compute(contenders, best, isBest));
      yield* overlapped(works, OVERLAPPED_LISTS);
    }
    this.#options.memory.release(CONTENDER_BYTES * count);
  }

  *#compute({ segment, documents, lowers, uppers }: Contenders, best: number, isBest: boolean): Work {
    const [limit, chosen] = [this.#limit, new IntegerList()];
    for (let at = 0; at < documents.length; at += 1)
      if (uppers.at(at) <= best === isBest && lowers.at(at) <= limit) chosen.push(documents.at(at));
    if (chosen.length === 0) return;
    const list = chosen.copy();
    yield* this.#top.offerComputed(segment, list, yield* this.#comparison.distancesOf(segment, list));
  }
}
