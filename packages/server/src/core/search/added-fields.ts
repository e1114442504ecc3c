/** Relates a schema to the one from before an FT.ALTER. The added fields follow the old ones, which keep their numbers. */

import { latin1Bytes } from "../base/index.ts";
import { parseDefinition } from "./definition.ts";
import type { Measure, Query, Schema } from "./model.ts";

/** Whether `schema` is `old` with further fields. */
export function extendsSchema(schema: Schema, old: Schema): boolean {
  const { length } = old.fields;
  return (
    schema.fields.length > length &&
    schema.id.startsWith(`${old.id.slice(0, -1)},`) &&
    JSON.stringify(schema.fields.slice(0, length)) === JSON.stringify(old.fields)
  );
}

/** Returns the schema with this id, if one of `schemas` extends it. */
export function formerSchemaAmong(schemas: readonly Schema[], id: string): Schema | undefined {
  const candidates = schemas.filter((schema) => schema.id.startsWith(`${id.slice(0, -1)},`));
  if (candidates.length === 0) return undefined;
  // An id is the list of a definition's canonical words.
  const { schema: old } = parseDefinition(["", ...(JSON.parse(id) as string[])].map((word) => latin1Bytes(word)));
  return candidates.some((schema) => extendsSchema(schema, old)) ? old : undefined;
}

/** Whether the query has a condition on a field from the number `first` on. */
export function usesFieldsFrom(query: Query, schema: Schema, first: number): boolean {
  if ("children" in query) return query.children.some((child) => usesFieldsFrom(child, schema, first));
  if ("child" in query) return usesFieldsFrom(query.child, schema, first);
  if (query.kind === "keys") return false;
  if (query.kind === "within") return query.target.field >= first;
  if (query.kind !== "words") return query.field >= first;
  return (
    query.fields?.some((field) => field >= first) ?? schema.fields.slice(first).some(({ type }) => type === "text")
  );
}

export const measuresFieldFrom = (measure: Measure, first: number): boolean =>
  measure.kind !== "score" && (measure.kind === "column" ? measure.field : measure.target.field) >= first;
