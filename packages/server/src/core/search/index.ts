/**
 * search: the language of the FT commands. It parses definitions and queries, finds the indexed values in a document,
 * and selects the fields of a result.
 *
 * Invariants
 * - Every function is deterministic, and takes time in proportion to its input.
 * - An option that is not implemented and would change a result is refused by name.
 *
 * It does not store or match documents (`segments` does), and knows nothing about shards or replies.
 */
export { compareHits, compareSortValues, type Hit, type SortValue } from "./hits.ts";
export * from "./model.ts";
