/** The steps of a pipeline as streams. Each passes on the pauses of its input. */

import { assert, type SeededRandom, type Steps, sortedInSteps } from "../base/index.ts";
import { checkLimit, RESULTS_MAX } from "../search/index.ts";
import type { Budget } from "./budget.ts";
import type { Evaluate } from "./expression.ts";
import type { Reducer, ReducerCall, ReducerContext } from "./reducers.ts";
import { bytesOf, compareValues, isList, isTrue, type Row, type Rows, type Scalar, ValueKeys } from "./values.ts";

/** One run of a pipeline. */
export interface Run {
  readonly budget: Budget;
  readonly random: SeededRandom;
  /** The number of documents that match the query. */
  readonly matches: number;
  /** The number of rows that the result would have without its last LIMIT or MAX. It is final when the rows end. */
  total: number;
}

export type Stage = (input: Rows, run: Run) => Rows;

/** The work of passing a row through a stage, and that of comparing two values or updating a reducer. */
const ROW_WORK = 128;
const VALUE_WORK = 64;
const GROUP_BYTES = 160;
const REDUCER_BYTES = 112;

/** `keeps` may change the row. `work` is what it does besides the work that it counts. */
function eachRow(work: number, keeps: (row: Row, budget: Budget) => boolean): Stage {
  return function* (input, { budget }) {
    for (const row of input) {
      if (row === undefined) {
        yield;
        continue;
      }
      budget.beginRow();
      budget.addWork(ROW_WORK + work);
      if (keeps(row, budget)) yield row;
      if (budget.mustPause) yield;
    }
  };
}

export const filterStage = (evaluate: Evaluate, work: number): Stage =>
  eachRow(work, (row, budget) => isTrue(evaluate(row, budget)));

export const applyStage = (evaluate: Evaluate, work: number, position: number): Stage =>
  eachRow(work, (row, budget) => {
    row[position] = evaluate(row, budget);
    return true;
  });

export const limitStage =
  (offset: number, count: number): Stage =>
  (input, run) => {
    let seen = 0;
    return eachRow(0, () => {
      seen += 1;
      return seen > offset && seen <= offset + count;
    })(input, run);
  };

export const totalStage: Stage = (input, run) => {
  run.total = 0;
  return eachRow(0, () => {
    run.total += 1;
    return true;
  })(input, run);
};

/** Stands for a GROUPBY that only counts all documents, and so needs no hits. */
export const countStage = (width: number): Stage =>
  function* (input, { matches }) {
    for (const row of input) {
      assert(row === undefined, "a search that only counts has no hits");
      yield;
    }
    if (matches > 0) yield Array.from({ length: width }, () => matches);
  };

export interface SortColumn {
  readonly position: number;
  readonly isDescending: boolean;
}

/** A stable sort that yields the first `keep` rows, and holds about twice as many at most. */
export const sortStage = (columns: readonly SortColumn[], keep: number): Stage =>
  function* (input, { budget }) {
    const compare = (one: Row, other: Row): number => {
      for (const { position, isDescending } of columns) {
        const value = one[position];
        budget.addWork(VALUE_WORK + (typeof value === "string" ? value.length : 0));
        const order = compareValues(value, other[position], isDescending);
        if (order !== 0) return order;
      }
      return 0;
    };
    let rows: Row[] = [];
    /** The last of the best rows so far, once there are enough. */
    let last: Row | undefined;
    function* trim(): Steps {
      rows = yield* sortedInSteps(rows, compare);
      while (rows.length > keep) {
        release(rows.pop() as Row, budget);
        if (budget.mustPause) yield;
      }
      last = rows[keep - 1];
    }
    for (const row of input) {
      if (row !== undefined && keep > 0 && (last === undefined || compare(row, last) < 0)) {
        const bytes = bytesOf(row);
        budget.addWork(bytes);
        budget.reserve(bytes);
        rows.push(row);
        if (rows.length >= 2 * keep + 64) yield* trim();
      }
      if (row === undefined || budget.mustPause) yield;
    }
    yield* trim();
    rows.reverse();
    for (let row = rows.pop(); row !== undefined; row = rows.pop()) {
      release(row, budget);
      yield row;
      if (budget.mustPause) yield;
    }
  };

function release(row: Row, budget: Budget): void {
  const bytes = bytesOf(row);
  budget.addWork(bytes);
  budget.release(bytes);
}

export interface ReducerColumn {
  readonly create: ReducerCall["create"];
  readonly positions: readonly number[];
}

interface Group {
  readonly values: readonly Scalar[];
  readonly reducers: readonly Reducer[];
}

class Groups {
  readonly byKey: Map<Scalar, Group> = new Map();
  readonly #positions: readonly number[];
  readonly #reducers: readonly ReducerColumn[];
  readonly #context: ReducerContext;
  readonly #values: Scalar[];

  constructor(positions: readonly number[], reducers: readonly ReducerColumn[], { budget, random }: Run) {
    this.#positions = positions;
    this.#reducers = reducers;
    this.#context = { budget, random, keys: new ValueKeys(budget) };
    this.#values = positions.map(() => null);
  }

  /** A row with lists belongs to one group for each combination of their items. */
  add(row: Row, from: number): void {
    const values = this.#values;
    for (let at = from; at < values.length; at += 1) {
      const value = row[this.#positions[at] as number] ?? null;
      if (isList(value) && value.length > 1) {
        for (const item of value) {
          values[at] = item;
          this.add(row, at + 1);
        }
        return;
      }
      values[at] = isList(value) ? (value[0] ?? null) : value;
    }
    this.#reduce(row, this.#groupOf(values));
  }

  #groupOf(values: Scalar[]): Group {
    const context = this.#context;
    context.budget.addRowWork(ROW_WORK + VALUE_WORK * (values.length + this.#reducers.length));
    const key = context.keys.ofAll(values);
    const known = this.byKey.get(key);
    if (known !== undefined) return known;
    const bytes = GROUP_BYTES + bytesOf(key) + bytesOf(values) + REDUCER_BYTES * this.#reducers.length;
    context.budget.addRowWork(bytes);
    context.budget.reserve(bytes);
    const group = { values: values.slice(), reducers: this.#reducers.map(({ create }) => create(context)) };
    this.byKey.set(key, group);
    checkLimit(this.byKey.size, RESULTS_MAX, "groups");
    return group;
  }

  #reduce(row: Row, { reducers }: Group): void {
    for (let at = 0; at < reducers.length; at += 1) {
      const { positions } = this.#reducers[at] as ReducerColumn;
      const value = positions.length > 0 ? row[positions[0] as number] : undefined;
      (reducers[at] as Reducer).add(value, positions.length > 1 ? row[positions[1] as number] : undefined);
    }
  }
}

/** Yields the groups in the order of their first rows. Their memory stays reserved, because the rows share it. */
export const groupStage = (positions: readonly number[], reducers: readonly ReducerColumn[]): Stage =>
  function* (input, run) {
    const { budget } = run;
    const groups = new Groups(positions, reducers, run);
    for (const row of input) {
      budget.beginRow();
      if (row !== undefined) groups.add(row, 0);
      if (row === undefined || budget.mustPause) yield;
    }
    for (const group of groups.byKey.values()) {
      const row: Row = group.values.slice();
      for (const reducer of group.reducers) {
        if (reducer.prepare !== undefined) yield* reducer.prepare();
        row.push(reducer.result());
        if (budget.mustPause) yield;
      }
      budget.addWork(ROW_WORK + VALUE_WORK * row.length);
      yield row;
      if (budget.mustPause) yield;
    }
  };
