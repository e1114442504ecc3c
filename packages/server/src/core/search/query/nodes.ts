/** Builds the nodes of a query in their simplest form. */

import type { NumericRange, Query } from "../model.ts";

export const ALL: Query = { kind: "and", children: [] };
export const NONE: Query = { kind: "or", children: [] };

/** An undefined part is a stop word, which counts as if it were not there. So does a list of nothing else. */
export function joined(kind: "and" | "or", parts: readonly (Query | undefined)[]): Query | undefined {
  if (parts.length === 1) return parts[0];
  if (parts.every((part) => part === undefined)) return undefined;
  const [neutral, decisive] = kind === "and" ? [ALL, NONE] : [NONE, ALL];
  if (parts.includes(decisive)) return decisive;
  const children: Query[] = [];
  for (const part of parts) {
    if (part?.kind === kind) for (const child of part.children) children.push(child);
    else if (part !== undefined) children.push(part);
  }
  return children.length > 1 ? { kind, children } : (children[0] ?? neutral);
}

export function negated(child: Query): Query {
  if (child === ALL) return NONE;
  if (child === NONE) return ALL;
  return child.kind === "not" ? child.child : { kind: "not", child };
}

export function inRange(field: number, { min, max, excludesMin, excludesMax }: NumericRange): Query {
  const isEmpty = min > max || (min === max && (excludesMin || excludesMax));
  return isEmpty ? NONE : { kind: "range", field, min, max, excludesMin, excludesMax };
}

export function depthOf(query: Query): number {
  if (query.kind === "not") return 1 + depthOf(query.child);
  if (query.kind !== "and" && query.kind !== "or") return 1;
  let deepest = 0;
  for (const child of query.children) deepest = Math.max(deepest, depthOf(child));
  return 1 + deepest;
}
