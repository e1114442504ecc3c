/**
 * aggregation: the language of FT.AGGREGATE. It turns the command into one search and a pipeline, and runs the pipeline
 * on the hits of that search.
 *
 * Invariants
 * - A pipeline gives all its rows, or throws a `SearchError`. An option that is not implemented is refused by name.
 * - A pipeline pauses after a bounded amount of work, and reserves the memory of all that it keeps (`Budget`).
 * - The result depends only on the hits, their order and the seed, and not on the pauses.
 *
 * It does not search, and knows nothing about shards, replies or cursors (`service/indexes` does).
 */
export { Budget, type MemoryPool } from "./budget.ts";
export {
  type AggregateOptions,
  type CursorCommand,
  type CursorOptions,
  parseAggregateOptions,
  parseCursorCommand,
} from "./options.ts";
export { type OutputField, outputOf } from "./output.ts";
export { type Aggregation, planAggregation } from "./plan.ts";
export { CutText } from "./source.ts";
export { bytesOf, type Row, type Rows } from "./values.ts";
