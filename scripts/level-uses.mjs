// Says which code may compare format levels, and which may know those that are no longer served.
import { readFileSync } from "node:fs";

const baseFile = (name) => readFileSync(new URL(`../packages/server/src/core/base/${name}`, import.meta.url), "utf8");

/** The files that store, exchange, raise or report format levels. All others ask for a rule of core/base/rules.ts. */
const MAY_COMPARE_LEVELS = new Set([
  "cli/cluster.ts",
  "core/base/level.ts",
  "core/base/rules.ts",
  "core/execution/commands/machinery/spec/level.ts",
  "core/execution/state-machine/level-state.ts",
  "core/replication/cluster/directory-levels.ts",
  "core/replication/upgrade/upgrade.ts",
  "core/transport/codec.ts",
  "core/transport/levels.ts",
  "daemon/identity.ts",
  "status/status-summary.ts",
]);
const FIXED_LEVEL = String.raw`(?:\bLEVEL_(?:\d+|NEWEST)\b|firstLevelOf\([^)]*\))`;
const ANY_LEVEL = String.raw`(?:[lL]evel(?:Of\([^)]*\)|\.current)?|\binForce|levels\??\.\w+)`;
const LEVEL_COMPARISON = new RegExp(
  [
    String.raw`${FIXED_LEVEL}\)? (?:[<>]=?|[=!]==) (?!undefined)`,
    ` (?:[<>]=?|[=!]==) ${FIXED_LEVEL}`,
    `${ANY_LEVEL} (?:[<>]=? |[=!]== [1-9])`,
    String.raw` [<>]=? [\w.#?]*${ANY_LEVEL}(?![\w.])`,
  ].join("|"),
);

/** The code that applies an entry or decodes stored bytes, and that which opens an old cluster. */
const MAY_KNOW_OLD_LEVELS = [
  "cli/check/shared-ids.ts",
  "core/archive/replay.ts",
  "core/base/",
  "core/execution/acl/denial.ts",
  "core/execution/commands/",
  "core/execution/cross-shard/",
  "core/execution/scripting/",
  "core/execution/state-machine/",
  "core/json/",
  "core/rdb/",
  "core/replication/cluster/directory-levels.ts",
  "core/replication/cluster/map.ts",
  "core/replication/cluster/map-edit.ts",
  "core/replication/replica/failure-tracker.ts",
  "core/replication/upgrade/",
  "core/search/paths.ts",
  "core/storage/",
  "daemon/identity.ts",
];

const servedMin = Number(/LEVEL_SERVED_MIN: Level = LEVEL_(\d+);/.exec(baseFile("level.ts"))[1]);
/** These rules hold wherever requests are served, so only a replay has a reason to ask for them. */
const oldRules = [...baseFile("rules.ts").matchAll(/^ {2}(\w+): (\d+),$/gm)]
  .filter(([, , level]) => Number(level) <= servedMin)
  .map(([, name]) => name);
const oldLevels = Array.from({ length: servedMin - 1 }, (_, at) => at + 1);
const OLD_LEVEL = new RegExp(
  [
    String.raw`(?<=[."])(?:${oldRules.join("|")})\b`,
    String.raw`\b(?:${oldRules.join("|")})\b(?=[\w, ]* \} = )`,
    String.raw`LEVEL_(?:${oldLevels.join("|")})(?!\d)\w*`,
  ].join("|"),
);

/** `name` is the file's path below packages/server/src. Returns the lines that break a rule, counted from 1. */
export function levelProblemsIn(name, text) {
  const mayKnowOldLevels = MAY_KNOW_OLD_LEVELS.some((prefix) => name.startsWith(prefix));
  return text.split("\n").flatMap((code, at) => {
    const line = at + 1;
    const old = mayKnowOldLevels ? null : OLD_LEVEL.exec(code);
    if (old !== null)
      return [{ line, problem: `${old[0]}: only code that applies entries knows the levels below ${servedMin}` }];
    const compares = !MAY_COMPARE_LEVELS.has(name) && LEVEL_COMPARISON.test(code);
    return compares ? [{ line, problem: "compares format levels: use a named rule" }] : [];
  });
}
