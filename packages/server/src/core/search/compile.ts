import { shown } from "./errors.ts";
import {
  type Measure,
  type Nearest,
  type Query,
  type Schema,
  type Scoring,
  SearchError,
  type VectorTarget,
} from "./model.ts";
import type { SearchOptions } from "./options.ts";
import { type Projection, projectionOf } from "./projection.ts";
import { parseQuery } from "./query/parser.ts";

/** It holds no view of the command's arguments. */
export interface CompiledSearch extends Projection {
  /** It includes FILTER and INKEYS. */
  readonly query: Query;
  readonly nearest: Nearest | undefined;
  readonly scoring: Scoring;
  /** For the distance of KNN, this has the same target object as `nearest`. */
  readonly sortBy: Measure | undefined;
  /** The targets whose distances `project` needs, in its order. */
  readonly projectedTargets: readonly VectorTarget[];
  /** Returns the measure of a field, or of a distance that the query names. Throws a `SearchError` if there is none. */
  measureNamed(name: string): Measure;
}

export function compileSearch(options: SearchOptions, schema: Schema): CompiledSearch {
  const query = parseQuery(options, schema);
  const sortField = options.sortBy === undefined ? undefined : fieldNamed(options.sortBy, schema);
  const projection = projectionOf(options, schema, sortField === undefined ? undefined : schema.fields[sortField]);
  const measureNamed = (name: string): Measure => {
    const field = fieldNamed(name, schema);
    return { kind: "column", field, isNumeric: schema.fields[field]?.type === "numeric" };
  };
  const weights = schema.fields.map(({ weight = 1 }) => weight);
  return {
    query,
    nearest: undefined,
    scoring: { scorer: "BM25STD", weights, documentScore: schema.score ?? 1 },
    sortBy: options.sortBy === undefined ? undefined : measureNamed(options.sortBy),
    projectedTargets: [],
    measureNamed,
    ...projection,
  };
}

function fieldNamed(wanted: string, { fields }: Schema): number {
  const exact = fields.findIndex(({ name }) => name === wanted);
  const field = exact >= 0 ? exact : fields.findIndex(({ name }) => `@${name}` === wanted);
  if (field < 0) throw new SearchError(`Property \`${shown(wanted)}\` not loaded nor in schema`);
  return field;
}
