import {
  type AggregateOptions,
  type Aggregation,
  Budget,
  CutText,
  type MemoryPool,
  planAggregation,
  type Row,
} from "../../aggregation/index.ts";
import { crc32, latin1Bytes, SeededRandom } from "../../base/index.ts";
import { SlicedTasks } from "../../execution/admission/index.ts";
import {
  type ErrorReply,
  NIL,
  noEffectError,
  noSuchIndex,
  type Reply,
  searchError,
} from "../../execution/commands/index.ts";
import { SEARCH_MS_MAX } from "../../execution/state-machine/index.ts";
import { type IndexDefinition, SearchError } from "../../search/index.ts";
import { RowsReply } from "./aggregate-reply.ts";
import type { IndexCaller } from "./caller.ts";
import { BUILD_WAIT_MS, ClusterSearch, isNoSuchIndex, type SearchDependencies } from "./cluster-search.ts";
import type { Cursors } from "./cursors.ts";
import { findIndex } from "./definitions.ts";
import { PipelineRun } from "./pipeline-run.ts";
import type { ReplyBuilder } from "./search-reply.ts";

const PLANS_MAX = 5;
/** Ends a search whose hits do not suit the plan. The client gets it only after the last plan. */
const OUTDATED_PLAN = noEffectError("TRYAGAIN", "The definition of the index kept changing during the aggregation");

export interface AggregateDependencies {
  readonly searches: SearchDependencies;
  readonly pool: MemoryPool;
  readonly cursors: Cursors;
  newSeed(): number;
}

/** One FT.AGGREGATE. It reads the index's definition, plans with it, and runs the pipeline on the hits of a search. */
export class Aggregate {
  readonly #deps: AggregateDependencies;
  readonly #options: AggregateOptions;
  readonly #caller: IndexCaller;
  readonly #done: (reply: Reply) => void;
  readonly #startMs: number;
  #budget: Budget;
  #plans = 0;
  #readsTexts = false;
  #cursorId = 0;

  constructor(
    deps: AggregateDependencies,
    options: AggregateOptions,
    caller: IndexCaller,
    done: (reply: Reply) => void,
  ) {
    this.#deps = deps;
    this.#options = options;
    this.#caller = caller;
    this.#done = done;
    this.#startMs = deps.searches.node.nowMs;
    this.#budget = new Budget(deps.pool);
  }

  start(): void {
    const { searchArgs, search } = this.#options;
    this.#plans += 1;
    findIndex(this.#deps.searches.node, searchArgs[0] as Uint8Array, (index) => {
      if (index === undefined || "type" in index) return this.#done(index ?? noSuchIndex(search.index));
      const plan = this.#caller.checkPrefixes(index.schema.prefixes, false) ?? this.#plan(index);
      if ("type" in plan) this.#done(plan);
      else this.#search(index, plan);
    });
  }

  /** The client will never get the reply, and so cannot close its cursor. */
  discard(): void {
    this.#deps.cursors.close(this.#cursorId);
  }

  #plan({ schema }: IndexDefinition): Aggregation | ErrorReply {
    try {
      return planAggregation(this.#options, schema, this.#readsTexts);
    } catch (error) {
      return this.#errorOf(error);
    }
  }

  #errorOf(error: unknown): ErrorReply {
    if (error instanceof SearchError) return searchError(error.message);
    if (!(error instanceof CutText)) return this.#deps.searches.node.exceptions.contain(error, "reply", "ft.aggregate");
    this.#readsTexts = true;
    return OUTDATED_PLAN;
  }

  #search(index: IndexDefinition, aggregation: Aggregation): void {
    const { searches } = this.#deps;
    const { node } = searches;
    const { args, page, needsAll, source } = aggregation;
    const plan = {
      ...page,
      needsAll,
      marksJsonTypes: true,
      // The plan suits only this index, to which an alias may no longer lead.
      args: [latin1Bytes(index.name), ...args.slice(1)],
      hasContent: source.hasContent,
      measures: source.measures,
      startMs: this.#startMs,
      timeoutMs: this.#options.search.timeoutMs ?? SEARCH_MS_MAX,
      buildWaitMs: BUILD_WAIT_MS,
      newReply: (matches: number, schemaChecksum: number): ReplyBuilder =>
        schemaChecksum === crc32(latin1Bytes(index.schema.id))
          ? this.#builder(index, aggregation, matches)
          : { add: () => undefined, finish: () => OUTDATED_PLAN },
    };
    // With a queue of its own, a long pipeline does not delay the merges of other commands.
    const merges = new SlicedTasks(node.admission, () => node.nowMs);
    new ClusterSearch({ ...searches, merges }, plan, this.#caller, (reply) => {
      this.#budget.release();
      const isOutdated = reply === OUTDATED_PLAN || (isNoSuchIndex(reply) && index.name !== this.#options.search.index);
      if (isOutdated && this.#plans < PLANS_MAX) this.start();
      else this.#done(reply);
    }).start();
  }

  #builder(index: IndexDefinition, aggregation: Aggregation, matches: number): ReplyBuilder {
    const { cursor, search } = this.#options;
    const { resp } = this.#caller;
    const budget = this.#budget;
    budget.release();
    const rows: Row[] = [];
    const reply = new RowsReply(resp);
    const random = new SeededRandom(this.#deps.newSeed());
    const run = new PipelineRun(aggregation, matches, budget, random, cursor === undefined ? reply : rows);
    return {
      add: (hit, content) => run.add(hit, content),
      process: (hasAllHits) => this.#process(run, hasAllHits),
      finish: () => {
        if (cursor === undefined) return reply.finish(run.total);
        if (this.#caller.isUnwanted()) return NIL;
        this.#budget = new Budget(this.#deps.pool);
        const result = { index, usedName: search.index, layout: aggregation.layout, rows, total: run.total, budget };
        const opened = this.#deps.cursors.open(result, cursor, resp);
        this.#cursorId = opened.id;
        return opened.reply;
      },
    };
  }

  *#process(run: PipelineRun, hasAllHits: boolean): Generator<number, ErrorReply | undefined, void> {
    try {
      yield* run.process(hasAllHits);
      return undefined;
    } catch (error) {
      return this.#errorOf(error);
    }
  }
}
