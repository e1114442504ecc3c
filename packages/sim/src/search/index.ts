/**
 * The workload that checks the promise of search: a search sees every acknowledged write, and is complete or fails.
 *
 * Three checks add up to that promise, and none uses the code of `core/search` or `core/segments`:
 * - A shard's result is that of a naive matcher over its rows, at some moment between the request and the result
 *   (`oracle.ts`).
 * - A client's reply is the merge of such results, which cover each slot once (`replies.ts`).
 * - A reply agrees with the writes that clients had acknowledged before the search (`history.ts`).
 */
export { SearchWorkload } from "./workload.ts";
