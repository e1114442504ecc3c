import { assert } from "../base/index.ts";
import { SearchError } from "../search/index.ts";
import { ROW_WORK_MAX } from "./limits.ts";

/** A pipeline pauses after this much work. */
const STEP_WORK = 64 * 1024;

/** The memory of all aggregations and cursors of a node. */
export interface MemoryPool {
  readonly bytesMax: number;
  bytes: number;
}

/** Counts the memory and the work of one aggregation. A unit of work is about as long as copying a byte. */
export class Budget {
  readonly #pool: MemoryPool;
  #bytes = 0;
  #work = 0;
  #rowWork = 0;

  constructor(pool: MemoryPool) {
    this.#pool = pool;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get mustPause(): boolean {
    return this.#work >= STEP_WORK;
  }

  /** Returns the work since the last call. */
  takeWork(): number {
    const work = this.#work;
    this.#work = 0;
    return work;
  }

  addWork(work: number): void {
    this.#work += work;
  }

  beginRow(): void {
    this.#rowWork = 0;
  }

  /** Counts work that an expression or a reducer is about to do for the current row. */
  addRowWork(work: number): void {
    this.#work += work;
    this.#rowWork += work;
    if (this.#rowWork > ROW_WORK_MAX)
      throw new SearchError("ERR a step of the aggregation does too much work for one row; use shorter texts or lists");
  }

  reserve(bytes: number): void {
    const pool = this.#pool;
    this.#bytes += bytes;
    pool.bytes += bytes;
    if (pool.bytes <= pool.bytesMax) return;
    if (this.#bytes > pool.bytesMax / 2)
      throw new SearchError(
        `ERR the aggregation needs too much of the node's ${pool.bytesMax} bytes for aggregations; narrow the query, or LOAD fewer fields`,
      );
    // Small aggregations go on, so that a large one cannot make them fail.
    if (this.#bytes > pool.bytesMax / 1_024)
      throw new SearchError(
        "ERR the node's memory for aggregations is full; try again, or raise the setting memoryMib",
      );
  }

  release(bytes: number = this.#bytes): void {
    assert(bytes >= 0 && bytes <= this.#bytes, "an aggregation releases only memory that it has reserved");
    assert(this.#bytes <= this.#pool.bytes, "the pool counts the memory of each aggregation");
    this.#bytes -= bytes;
    this.#pool.bytes -= bytes;
  }
}
