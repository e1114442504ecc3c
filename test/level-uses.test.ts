import { expect, test } from "vitest";
import { levelProblemsIn } from "../scripts/level-uses.mjs";

const OLD_USES = [
  "if (rulesAt(level).hasDatabases) return;",
  "const { logsMemoryShare, countsVersions } = rules;",
  'const level = firstLevelOf("logsAnyRead");',
  "const fallback = LEVEL_1;",
  "const bytesMax = LEVEL_2_VALUE_BYTES_MAX;",
];

test.each(OLD_USES)("only the code that applies entries may contain: %s", (code) => {
  for (const name of ["core/service/admin/info.ts", "core/replication/routing/router.ts", "cli/status.ts"])
    expect(levelProblemsIn(name, `\n${code}`)).toMatchObject([{ line: 2 }]);
  expect(levelProblemsIn("core/execution/commands/families/keys/generic.ts", code)).toEqual([]);
});

test("any code may ask for a rule of the newest level, but may not compare levels", () => {
  expect(levelProblemsIn("core/node/node.ts", "if (rules.hasKeyViews) return;")).toEqual([]);
  expect(levelProblemsIn("core/node/node.ts", "if (level < LEVEL_NEWEST) return;")).toHaveLength(1);
});
