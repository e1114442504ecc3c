import { expect, test } from "vitest";
import { array, bulkText } from "../../execution/commands/index.ts";
import { mergeScriptLists } from "./scripts.ts";

const list = (names: string) => array(Array.from(names).flatMap((name) => [bulkText(name), bulkText(`text ${name}`)]));

test("SHERD.SCRIPTS has the scripts of all shards, and does not pass the end of an incomplete list", () => {
  expect(mergeScriptLists(["acf", "", "abd"].map(list))).toEqual(list("abcd"));
  expect(mergeScriptLists(["f", ""].map(list))).toEqual(list("f"));
  expect(mergeScriptLists(["", ""].map(list))).toEqual(list(""));
});
