import { coverageProbe } from "../../base/index.ts";
import type { RangeOptions, RangeResult } from "../../env/index.ts";
import { successor } from "./range-reader.ts";

/** One request to an engine. It may yield before any limit is reached, and then sets `yieldedAfter`. */
type ReadStep = (options: RangeOptions, done: (step: RangeResult) => void) => void;

/**
 * Joins the steps of a range read. Every engine implements `range` with this class, so that other reads can run between
 * the steps, and yet the result does not depend on the tombstones in the range.
 */
export class SteppedRangeRead {
  readonly #readStep: ReadStep;
  readonly #options: RangeOptions;
  readonly #done: (result: RangeResult) => void;
  readonly #rows: RangeResult["rows"][number][] = [];
  #bytes = 0;
  #steps = 0;
  #corruption: string | undefined;

  constructor(readStep: ReadStep, options: RangeOptions, done: (result: RangeResult) => void) {
    this.#readStep = readStep;
    this.#options = options;
    this.#done = done;
  }

  start(): void {
    this.#readStep(this.#options, (step) =>
      step.yieldedAfter === undefined && this.#options.heads !== true ? this.#done(step) : this.addStep(step),
    );
  }

  addStep(step: RangeResult): void {
    for (const row of step.rows) {
      this.#rows.push(row);
      this.#bytes += row[0].length + row[1].length;
    }
    this.#corruption ??= step.corruption;
    this.#steps += 1;
    const yieldedAfter = step.yieldedAfter ?? this.#endOfHeads(step);
    if (yieldedAfter === undefined || this.#steps === this.#options.stepsMax)
      return this.#done({ ...step, rows: this.#rows, corruption: this.#corruption });
    if (step.rows.length === 0) coverageProbe("store: range read yields without rows");
    // If a limit has been reached, the remaining steps only find out whether the result is complete.
    const rest = {
      ...this.#options,
      from: successor(yieldedAfter),
      rowsMax: this.#options.rowsMax - this.#rows.length,
      bytesMax: Math.max(0, this.#options.bytesMax - this.#bytes),
    };
    this.#readStep(rest, (next) => this.addStep(next));
  }

  /** A step counts whole values toward `bytesMax`, so it may end although there is room for more of their heads. */
  #endOfHeads({ rows, complete }: RangeResult): Uint8Array | undefined {
    const { heads, rowsMax, bytesMax } = this.#options;
    const hasRoom = heads === true && !complete && this.#rows.length < rowsMax && this.#bytes < bytesMax;
    return hasRoom ? rows.at(-1)?.[0] : undefined;
  }
}
