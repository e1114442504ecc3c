import { type Aggregation, type Budget, bytesOf, outputOf, type Row, type Rows } from "../../aggregation/index.ts";
import type { SeededRandom } from "../../base/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import type { Hit } from "../../search/index.ts";
import type { RowsReply } from "./aggregate-reply.ts";

/** The work for each row and for each of its bytes, both when it is built and when it is encoded. */
const ROW_WORK = 512;
const BYTE_WORK = 8;
const LIST_STEP_WORK: number = 512 * 1024;

const NO_CONTENT: readonly Uint8Array[] = [];

/** One run of an aggregation's pipeline on the hits of a search, which arrive in batches. */
export class PipelineRun {
  readonly budget: Budget;
  readonly random: SeededRandom;
  readonly matches: number;
  total: number;
  readonly #aggregation: Aggregation;
  /** Where the rows go. Those for a cursor are not encoded yet. */
  readonly #output: RowsReply | Row[];
  readonly #hits: Hit[] = [];
  readonly #contents: (Reply | undefined)[] = [];
  #rows: Rows | undefined;
  #hasAllHits = false;

  constructor(
    aggregation: Aggregation,
    matches: number,
    budget: Budget,
    random: SeededRandom,
    output: RowsReply | Row[],
  ) {
    this.#aggregation = aggregation;
    this.matches = matches;
    this.total = matches;
    this.budget = budget;
    this.random = random;
    this.#output = output;
  }

  add(hit: Hit, content: Reply | undefined): void {
    this.#hits.push(hit);
    this.#contents.push(content);
  }

  /** Passes the added hits through the pipeline, and after the last ones runs it to its end. It yields its work. */
  *process(hasAllHits: boolean): Generator<number, void, void> {
    this.#hasAllHits = hasAllHits;
    this.#rows ??= this.#aggregation.start(this.#input(), this);
    while (hasAllHits || this.#hits.length > 0) {
      const { done, value: row } = this.#rows.next();
      if (done === true) return;
      if (row !== undefined) yield* this.#emit(row);
      if (this.budget.mustPause) yield this.budget.takeWork();
    }
  }

  *#input(): Rows {
    const { budget } = this;
    for (;;) {
      for (let at = 0; at < this.#hits.length; at += 1) {
        const content = this.#contents[at];
        const fields =
          content?.type === "array"
            ? content.items.flatMap((item) => (item.type === "bulk" ? item.bytes : []))
            : NO_CONTENT;
        const row = this.#aggregation.source.rowOf(this.#hits[at] as Hit, fields);
        budget.addWork(ROW_WORK + BYTE_WORK * bytesOf(row));
        yield row;
      }
      this.#hits.length = 0;
      this.#contents.length = 0;
      if (this.#hasAllHits) return;
      yield;
    }
  }

  /** The memory is reserved first, because a row may hold one large text many times. */
  *#emit(row: Row): Generator<number, void, void> {
    const { budget } = this;
    const output = this.#output;
    const rowBytes = bytesOf(row);
    budget.reserve(rowBytes);
    budget.addWork(ROW_WORK + BYTE_WORK * rowBytes);
    if (Array.isArray(output)) return void output.push(row);
    const { bytes } = output;
    const steps = output.add(outputOf(row, this.#aggregation.layout));
    while (steps.next().done !== true) yield LIST_STEP_WORK;
    budget.reserve(output.bytes - bytes - rowBytes);
  }
}
