import { expect, test } from "vitest";
import { describeScripts } from "./report.ts";

test("a report says when a target cannot keep all scripts", () => {
  const mebibytes = (count: number) => ({ texts: new Array(count).fill(new Uint8Array(2 ** 20)) });
  expect(describeScripts(mebibytes(32))).toBe("with 32 scripts\n");
  expect(describeScripts(mebibytes(33))).toContain("with 33 scripts, more than a shard keeps.");
});
