/**
 * Finds the seed of a run that must reach a goal, such as exposing a deliberate bug. Any change of core can change what a
 * seed does, so tests state the goal and not the seed.
 *
 * Invariants
 * - The cache only says where a search begins. Every result comes from a run.
 * - Only the soak writes a cache, and only a release commits it.
 */

export { SeedCache } from "./cache.ts";
export { HIT_RATE_MIN, measureHitRate } from "./hit-rate.ts";
export { type Goal, problemOf, type Search, search } from "./search.ts";
