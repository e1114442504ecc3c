import { hasFlag, type Query, type Schema } from "./model.ts";

const ALL: Query = { kind: "and", children: [] };

/** Returns a query that matches each document that matches `query` now, or would after losing some of its fields. */
export function upperBoundOf(query: Query, schema: Schema): Query {
  if (query.kind === "not" || query.kind === "optional") return ALL;
  // A document that loses its language gets other words and stems.
  if (query.kind === "words" && schema.languageField !== undefined) return ALL;
  if (query.kind === "weighted") return upperBoundOf(query.child, schema);
  if ("children" in query) {
    const children = query.children.map((child) => upperBoundOf(child, schema));
    return { kind: query.kind === "or" ? "or" : "and", children };
  }
  const field = query.kind === "terms" ? schema.fields[query.field] : undefined;
  return field !== undefined && hasFlag(field, "INDEXMISSING") ? ALL : query;
}
