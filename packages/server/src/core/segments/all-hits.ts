import { ByteReader, compareBytes, sortedInSteps } from "../base/index.ts";
import { type Hit, type HitList, readSortValue, type SortValue, writeSortValue } from "../search/index.ts";
import { EVERY_BLOCK } from "./column.ts";
import { keyIn, requiredColumn, versionIn } from "./documents.ts";
import { DoubleList, RecordList } from "./lists.ts";
import type { SearchMemory } from "./matching/matcher.ts";
import { Section, type Segment } from "./segment.ts";
import { STEP_COST, type Work } from "./work.ts";

/** The memory of a hit in the lists of numbers, with their spare room, and while it is sorted. */
const HIT_BYTES = 56;

/** Keeps every hit of a search. They may be a million, so they are packed into a few lists, and are not objects. */
export class AllHits implements HitList {
  readonly #memory: SearchMemory;
  /** A record has the key and the values of a hit. */
  readonly #records: RecordList = new RecordList();
  readonly #versions: DoubleList = new DoubleList();
  /** NaN stands for no value. */
  readonly #sortValues: DoubleList = new DoubleList();
  #order: readonly number[] = [];

  constructor(memory: SearchMemory) {
    this.#memory = memory;
  }

  /** There are no hits until `sort` has run. */
  get length(): number {
    return this.#order.length;
  }

  /** The documents are ascending. `sortValues` and each of the `columns` have a value for each of them. */
  *add(
    segment: Segment,
    documents: Uint32Array,
    sortValues: Float64Array | undefined,
    columns: readonly ArrayLike<SortValue>[],
  ): Work {
    const { out } = this.#records;
    const keys = yield* requiredColumn(segment, Section.documents);
    yield* keys.visit(documents, EVERY_BLOCK, (block, { firstDocument, from, to }) => {
      const start = out.length;
      for (let at = from; at < to; at += 1) {
        const offset = (documents[at] as number) - firstDocument;
        out.block(keyIn(block, offset));
        for (const column of columns) writeSortValue(out, Number.isNaN(column[at]) ? undefined : column[at]);
        this.#records.endRecord();
        this.#versions.push(versionIn(block, offset));
        this.#sortValues.push(sortValues?.[at] ?? Number.NaN);
      }
      // The list doubles when it grows.
      this.#memory.reserve(HIT_BYTES * (to - from) + 2 * (out.length - start));
    });
  }

  /** Puts the hits into the ascending order of `compareHits`. Either all or none of them must have a sort value. */
  *sort(): Work {
    const [versions, sortValues] = [this.#versions.items, this.#sortValues.items];
    const keyOf = (hit: number): Uint8Array => new ByteReader(this.#records.view(hit)).block();
    const hits: number[] = [];
    while (hits.length < this.#records.length) hits.push(hits.length);
    const steps = sortedInSteps(
      hits,
      (one, other) =>
        (sortValues[one] as number) - (sortValues[other] as number) ||
        (versions[one] as number) - (versions[other] as number) ||
        compareBytes(keyOf(one), keyOf(other)),
    );
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) yield STEP_COST / 4;
    this.#order = step.value;
  }

  at(position: number): Hit {
    const hit = this.#order[position] as number;
    const input = new ByteReader(this.#records.view(hit));
    const key = input.block();
    const values: SortValue[] = [];
    while (input.remaining > 0) values.push(readSortValue(input));
    const sortValue = this.#sortValues.at(hit);
    return { key, version: this.#versions.at(hit), sortValue: Number.isNaN(sortValue) ? undefined : sortValue, values };
  }
}
