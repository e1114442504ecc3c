import { assert } from "./assert.ts";
import { LEVEL_NEWEST, type Level } from "./level.ts";

/**
 * The format level from which each rule holds. Code asks for a rule by its name instead of comparing levels. A rule of a
 * released level never changes, and a new rule gets the unreleased level.
 */
const FIRST_LEVELS = {
  // Level 4: time

  // Level 4: expiry

  // Level 4: replication and disk space

  // Level 4: commands
  /** Small hashes return their fields in insertion order, and small sets of integers are in numeric order. */
  keepsInsertionOrder: 4,
} as const;

export type Rule = keyof typeof FIRST_LEVELS;

/** Says for each rule whether it holds at one format level. */
export type Rules = { readonly [rule in Rule]: boolean };

const RULES_BY_LEVEL: readonly Rules[] = Array.from(
  { length: LEVEL_NEWEST + 1 },
  (_, level) =>
    Object.fromEntries(Object.entries(FIRST_LEVELS).map(([rule, first]) => [rule, level >= first])) as Rules,
);

/** Returns the rules of a level without allocating. A peer of a later release has all the rules of this release. */
export function rulesAt(level: Level): Rules {
  const rules = RULES_BY_LEVEL[Math.min(level, LEVEL_NEWEST)];
  assert(rules !== undefined, "a format level is a positive integer");
  return rules;
}

/** Returns the lowest format level at which the rule holds. */
export const firstLevelOf = (rule: Rule): Level => FIRST_LEVELS[rule];
