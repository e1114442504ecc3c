/**
 * Finds the seed of a run that must reach a goal, such as exposing a deliberate bug. Any change of core can change what a
 * seed does, so tests state the goal and not the seed.
 *
 * Invariants
 * - The cache only says where a search begins. Every result comes from a run.
 * - Only `npm run sim -- --update-seeds` writes the cache.
 */
export { type Goal, problemOf, type Search, search } from "./search.ts";
export { updateSeeds } from "./update.ts";
