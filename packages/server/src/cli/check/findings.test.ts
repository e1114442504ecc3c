import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../core/base/index.ts";
import type { StoredDatabase } from "../../core/storage/store/index.ts";
import { Findings } from "./findings.ts";
import type { ValueProblem } from "./stored-values.ts";

function report(...problems: readonly (readonly [key: string | undefined, severity?: "at risk" | "note"])[]) {
  const lines: string[] = [];
  const findings = new Findings((line) => lines.push(line));
  for (const [key, severity] of problems) {
    const storedDb = { group: 1, database: 0 } as StoredDatabase;
    const problem: ValueProblem = {
      storedDb,
      slot: slot(5),
      key: key === undefined ? key : latin1Bytes(key),
      what: "x",
    };
    findings.add(severity === undefined ? problem : { ...problem, severity });
  }
  const labels = lines.map((line) => line.slice(0, line.indexOf(":")));
  return { labels, isOk: findings.isOk, summary: findings.summary({ keys: 9, values: 4, pages: 12 }) };
}

test("notes do not make the check fail", () => {
  expect(report([undefined, "note"])).toEqual({
    labels: ["note"],
    isOk: true,
    summary: expect.stringMatching(/^ok: /),
  });
});

test("the summary counts each corrupt key once, and apart from the keys at risk", () => {
  expect(report(["a"], ["a"], [undefined], ["a", "at risk"], ["b", "at risk"], ["c", "at risk"])).toEqual({
    labels: ["corrupt", "corrupt", "corrupt", "at risk", "at risk"],
    isOk: false,
    summary:
      "1 corrupt key, 2 intact keys at risk until the upgrade, 1 other problem; checked 9 keys, 4 of them with 12 pages\n",
  });
});

test("the JSON report has exact keys, and counts the findings that it does not list", () => {
  const findings = new Findings(() => undefined);
  const storedDb = { group: 1, database: 0 } as StoredDatabase;
  for (const key of ["\xff", ...Array.from({ length: 100 }, (_, n) => `k${n}`)])
    findings.add({ storedDb, slot: slot(5), key: latin1Bytes(key), what: "x" });
  findings.addLogProblem("y");
  const json = findings.report({ keys: 200, values: 101, pages: 300 });
  expect(json).toMatchObject({ ok: false, corruptKeys: 101, logProblems: ["y"] });
  expect(json.findings).toHaveLength(100);
  const common = { severity: "corrupt", shard: 1, database: 0, slot: 5, message: "x" };
  expect(json.findings.slice(0, 2)).toEqual([
    { ...common, keyBase64: "/w==" },
    { ...common, key: "k0" },
  ]);
});
