import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { isFrozenLevel, LEVEL_NEWEST } from "./level.ts";
import { firstLevelOf, NEWEST_RULES, type Rule } from "./rules.ts";

const RULES = Object.keys(NEWEST_RULES) as Rule[];

test("the frozen levels have exactly the recorded rules, so a new rule needs a new level, and none is lost", () => {
  const frozen = RULES.filter((rule) => isFrozenLevel(firstLevelOf(rule)));
  const released = readFileSync(new URL("golden/rules.txt", import.meta.url), "utf8");
  expect(frozen.map((rule) => `${firstLevelOf(rule)} ${rule}`).sort()).toEqual(released.trimEnd().split("\n"));
});

test("no rule has a level that has not been opened", () => {
  expect(RULES.filter((rule) => firstLevelOf(rule) > LEVEL_NEWEST)).toEqual([]);
});
