/** Divides an aggregation into a search and a pipeline. */

import { InvariantViolation, latin1, latin1Bytes } from "../base/index.ts";
import {
  checkLimit,
  compileSearch,
  RESULTS_MAX,
  type Schema,
  SearchError,
  type SearchOptions,
  Stemmers,
  shown,
} from "../search/index.ts";
import { type Column, Columns, type Searched } from "./columns.ts";
import { compileExpression, type Evaluate } from "./expression.ts";
import { EXPRESSION_BYTES_MAX } from "./limits.ts";
import type { AggregateOptions, Step } from "./options.ts";
import type { Layout } from "./output.ts";
import { Source } from "./source.ts";
import {
  applyStage,
  countStage,
  filterStage,
  groupStage,
  limitStage,
  type Run,
  type Stage,
  sortStage,
  totalStage,
} from "./stages.ts";
import type { Rows } from "./values.ts";

/** The hits that the pipeline needs. */
interface Page {
  readonly offset: number;
  /** It is infinite for all hits. */
  readonly count: number;
  readonly sortBy?: string;
  readonly isDescending?: boolean;
}

export interface Aggregation {
  /** The arguments of FT.SEARCH, with their LIMIT and their direction. */
  readonly args: readonly Uint8Array[];
  readonly page: { readonly offset: number; readonly count: number; readonly isDescending: boolean };
  /** `start` fails if the page does not have all hits. */
  readonly needsAll: boolean;
  readonly source: Source;
  readonly layout: Layout;
  /** `input` has a row of `source` for each hit. Throws a `SearchError` if the hits are not all that are needed. */
  start(input: Rows, run: Run): Rows;
}

const ALL_HITS: Page = { offset: 0, count: Infinity };
/** The rows of a SORTBY that nothing else limits, as in Redis. */
const DEFAULT_SORTED_ROWS = 10;
/** The work of evaluating a byte of an expression, apart from its operators and functions. */
const EXPRESSION_BYTE_WORK = 4;

const NO_STEMMERS = new Stemmers(() => {
  throw new InvariantViolation("a verbatim query needs no stemmer");
});

function distanceNamesOf(search: SearchOptions, schema: Schema): string[] {
  if (!schema.fields.some(({ type }) => type === "vector")) return [];
  return [...compileSearch({ ...search, isVerbatim: true }, schema, NO_STEMMERS).distances.keys()];
}

/** With `readsTexts`, texts are also read from the documents (see `CutText`). */
export const planAggregation = (options: AggregateOptions, schema: Schema, readsTexts: boolean): Aggregation =>
  new Planner(options, { schema, distanceNames: distanceNamesOf(options.search, schema), readsTexts }).plan();

class Planner {
  readonly #options: AggregateOptions;
  readonly #searched: Searched;
  readonly #columns: Columns;
  #page: Page = ALL_HITS;
  #expressionBytes: number;

  constructor(options: AggregateOptions, searched: Searched) {
    this.#options = options;
    this.#searched = searched;
    this.#columns = new Columns(options, searched);
    this.#expressionBytes = options.expressionBytes;
  }

  plan(): Aggregation {
    const { steps, searchArgs } = this.#options;
    const stages = steps.map((step, at) => this.#stageOf(step, at));
    const counted = steps.findLastIndex(({ kind }) => kind === "group" || kind === "filter");
    if (counted >= 0) stages.splice(counted + 1, 0, totalStage);
    const { inputs, documentWidth, layout } = this.#columns;
    const source = new Source(inputs, documentWidth, this.#searched.schema);
    const { sortBy, isDescending = false, ...wanted } = this.#page;
    const offset = Math.min(wanted.offset, RESULTS_MAX);
    const count = Math.min(wanted.count, RESULTS_MAX - offset);
    const order = sortBy === undefined ? [] : ["SORTBY", sortBy, isDescending ? "DESC" : "ASC"];
    const words = [...source.options, ...order, "LIMIT", String(offset), String(count)];
    return {
      args: searchArgs.concat(words.map((word) => latin1Bytes(word))),
      page: { offset, count, isDescending },
      needsAll: wanted.count === Infinity,
      source,
      layout,
      start(input, run) {
        checkLimit(Math.min(run.matches, wanted.offset + wanted.count), RESULTS_MAX, "documents in an aggregation");
        return stages.reduce((rows, stage) => stage(rows, run), input);
      },
    };
  }

  #stageOf(step: Step, at: number): Stage {
    if (step.kind === "group") return this.#group(step, at);
    if (step.kind === "sort") return this.#sort(step, at);
    if (step.kind === "limit") {
      if (!this.#isLeading(at)) return limitStage(step.offset, step.count);
      this.#page = { offset: step.offset, count: step.count };
      return (rows) => rows;
    }
    const evaluate = this.#compile(step.expression);
    const work = EXPRESSION_BYTE_WORK * step.expression.length;
    if (step.kind === "filter") return filterStage(evaluate, work);
    return applyStage(evaluate, work, this.#columns.write(step.name));
  }

  /** Whether the step gets one row for each hit, in the order of the hits. The search can then do some of its work. */
  #isLeading(at: number): boolean {
    return this.#options.steps.slice(0, at).every(({ kind }) => kind === "apply");
  }

  #compile(expression: string): Evaluate {
    return compileExpression(expression, {
      positionOf: (name) => this.#columns.read(name, true).position,
      parameter: (name) => {
        const value = this.#options.search.params.get(name);
        if (value === undefined) throw new SearchError(`No such parameter \`${shown(name)}\``);
        this.#expressionBytes += value.length;
        checkLimit(this.#expressionBytes, EXPRESSION_BYTES_MAX, "bytes in the expressions");
        return latin1(value);
      },
    });
  }

  #group({ names, reducers }: Extract<Step, { kind: "group" }>, at: number): Stage {
    const columns = this.#columns;
    const keys = names.map((name) => ({ name, ...columns.read(name) }));
    const reduced = reducers.map(({ create, inputs }) => ({
      create,
      positions: inputs.map((name) => columns.read(name).position),
    }));
    columns.replace([...keys, ...reducers.map(({ name }) => ({ name, isExact: false }))]);
    if (at === 0 && names.length === 0 && reducers.every(({ inputs }) => inputs.length === 0)) {
      this.#page = { offset: 0, count: 0 };
      return countStage(reducers.length);
    }
    const positions = keys.map(({ position }) => position);
    return groupStage(positions, reduced);
  }

  #sort({ keys, max }: Extract<Step, { kind: "sort" }>, at: number): Stage {
    const columns = keys.map(({ name, isDescending }) => ({ ...this.#columns.read(name), isDescending }));
    const keep = Math.min(max ?? Infinity, this.#rowsNeededAfter(at, max !== undefined));
    const [first] = columns;
    const sortBy = first !== undefined && columns.length === 1 ? this.#sortedField(first) : undefined;
    if (sortBy !== undefined && this.#isLeading(at))
      this.#page = { offset: 0, count: keep, sortBy, isDescending: first?.isDescending === true };
    return sortStage(columns, keep);
  }

  #rowsNeededAfter(at: number, hasMax: boolean): number {
    const later = this.#options.steps.slice(at + 1).filter(({ kind }) => kind !== "apply");
    const [next] = later;
    if (next?.kind === "limit") return next.offset + next.count;
    const isUnlimited = !hasMax && this.#options.cursor === undefined && later.every(({ kind }) => kind === "filter");
    return isUnlimited ? DEFAULT_SORTED_ROWS : Infinity;
  }

  /** Returns the name of a field by which the search sorts as the pipeline would. */
  #sortedField({ origin }: Column): string | undefined {
    const { schema, distanceNames } = this.#searched;
    if (origin?.kind !== "measure" || origin.whole !== undefined || distanceNames.length > 0) return undefined;
    // A search without RETURN would add the field to the hash's own, under its name in the index.
    const isRenamed = schema.fields.some(({ name, identifier }) => name === origin.name && identifier !== name);
    return isRenamed && this.#options.loadsAll && schema.keyType === "hash" ? undefined : origin.name;
  }
}
