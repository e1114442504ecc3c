import { RespError } from "@sherd/client";
import { expect, test } from "vitest";
import { JSON_BYTES_MAX } from "../../core/json/index.ts";
import { editCostsOf } from "./edit-costs.ts";
import { fromJsonDialect } from "./json-dialect.ts";

test("a document whose size the target does not tell counts as the largest possible", async () => {
  const edits = ["known", "missing", "refused"].map((key) => ({ database: 0, command: ["JSON.DEL", key, "$.a"] }));
  expect(await editCostsOf(edits, async () => [70, null, new RespError("NOPERM")])).toEqual([70, 0, JSON_BYTES_MAX]);
});

test("a script that stands for a JSON command counts as an edit", async () => {
  const command = fromJsonDialect(
    "valkey-json",
    "json.del",
    ["JSON.DEL", "k", "$.a"].map((word) => Buffer.from(word)),
  );
  expect(await editCostsOf([{ database: 0, command }], async () => [70])).toEqual([70]);
});
