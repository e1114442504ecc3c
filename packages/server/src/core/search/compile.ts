import { shown } from "./errors.ts";
import { type Query, type Schema, SearchError } from "./model.ts";
import type { SearchOptions } from "./options.ts";
import { type Projection, projectionOf } from "./projection.ts";
import { parseQuery } from "./query/parser.ts";

/** It holds no view of the command's arguments. */
export interface CompiledSearch extends Projection {
  /** It includes FILTER and INKEYS. */
  readonly query: Query;
  readonly sortField: number | undefined;
}

export function compileSearch(options: SearchOptions, schema: Schema): CompiledSearch {
  const query = parseQuery(options, schema);
  const sortField = options.sortBy === undefined ? undefined : sortFieldOf(options.sortBy, schema);
  const projection = projectionOf(options, schema, sortField === undefined ? undefined : schema.fields[sortField]);
  return { query, sortField, ...projection };
}

function sortFieldOf(sortBy: string, { fields }: Schema): number {
  const exact = fields.findIndex(({ name }) => name === sortBy);
  const field = exact >= 0 ? exact : fields.findIndex(({ name }) => `@${name}` === sortBy);
  if (field < 0) throw new SearchError(`Property \`${shown(sortBy)}\` not loaded nor in schema`);
  return field;
}
