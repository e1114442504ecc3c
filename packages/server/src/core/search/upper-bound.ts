import { hasFlag, type Query, type Schema } from "./model.ts";

const ALL: Query = { kind: "and", children: [] };

/** Returns a query that matches each document that matches `query` now, or would after losing some of its fields. */
export function upperBoundOf(query: Query, schema: Schema): Query {
  if (query.kind === "not") return ALL;
  if ("children" in query)
    return { kind: query.kind, children: query.children.map((child) => upperBoundOf(child, schema)) };
  const field = query.kind === "terms" ? schema.fields[query.field] : undefined;
  return field !== undefined && hasFlag(field, "INDEXMISSING") ? ALL : query;
}
