import type { Query, WordsQuery } from "./model.ts";

/** Returns the conditions that add to the score of a query's matches. */
export function scoredWordsOf(query: Query): WordsQuery[] {
  if (query.kind === "words") return [query];
  if ("children" in query) return query.children.flatMap(scoredWordsOf);
  return "child" in query && query.kind !== "not" ? scoredWordsOf(query.child) : [];
}
