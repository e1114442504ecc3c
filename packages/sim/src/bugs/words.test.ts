import { expect, test } from "vitest";
import { COMMANDS } from "../workload/index.ts";
import { bugs, wordsOf } from "./index.ts";

test.each(bugs)("every command in the list of $name runs on a shard", (bug) => {
  expect(COMMANDS).toEqual(expect.arrayContaining([...wordsOf(bug)]));
});
