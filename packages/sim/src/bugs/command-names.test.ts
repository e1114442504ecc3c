import { expect, test } from "vitest";
import { regressions } from "../regressions/runs.ts";
import { COMMANDS } from "../workload/index.ts";
import { bugs, settingOf } from "./index.ts";

test("bugs and regression runs list only commands that run on a shard", () => {
  const runs = [...bugs.map(settingOf), ...regressions.map(({ run }) => run)];
  const listed = runs.flatMap(({ commandNames = [] }) => commandNames);
  expect(listed.filter((name) => !COMMANDS.includes(name))).toEqual([]);
});
