import { expect, test } from "vitest";
import { COMMANDS, OWN_CLIENTS } from "../workload/index.ts";
import { bugs, settingOf } from "./index.ts";

test.each(bugs)("every command in the list of $name runs on a shard or has a dedicated client", (bug) => {
  expect([...COMMANDS, ...OWN_CLIENTS]).toEqual(expect.arrayContaining([...settingOf(bug).commandNames]));
});
