import { RespError } from "@sherd/client";
import { expect, test } from "vitest";
import { JSON_BYTES_MAX } from "../../core/json/index.ts";
import { editCostsOf } from "./edit-costs.ts";

test("a document whose size the target does not tell counts as the largest possible", async () => {
  const edits = ["known", "missing", "refused"].map((key) => ({ database: 0, command: ["JSON.DEL", key, "$.a"] }));
  expect(await editCostsOf(edits, async () => [70, null, new RespError("NOPERM")])).toEqual([70, 0, JSON_BYTES_MAX]);
});
