import { expect, test } from "vitest";
import { Backlog } from "./backlog.ts";
import { busyDayBlockOf, type Result } from "./results.ts";

function checkAfter(ids: readonly number[], stored = 2_000): void {
  const backlog = new Backlog(0.001);
  for (const id of ids) backlog.attempt(id, 0);
  backlog.check(stored);
}

test("a backlog notices a job that is doubled, skipped or missing", () => {
  expect(() => checkAfter([2, 1, 3])).not.toThrow();
  expect(() => checkAfter([1, 2, 2])).toThrow("attempt 1 of job 2 has run twice");
  expect(() => checkAfter([1, 3])).toThrow("skipped jobs is 1");
  expect(() => checkAfter([1, 2], 1_999)).toThrow("stored jobs is 1999");
});

test("separate runs share a table, but results at different scales do not share a row", () => {
  const figures = { perSecond: 1_234, cpuMicros: 1, p99Ms: 2, maxMs: 30 };
  const base = { load: "hash", title: "large", unit: "commands", conditions: "c", phases: { "": figures } } as const;
  const results: Result[] = [
    { ...base, system: "Valkey", title: "small" },
    { ...base, system: "Kvrocks", phases: {}, failure: "ERR no" },
    { ...base, system: "sherd", phases: { "": figures, "after a restart": figures } },
  ];
  expect(busyDayBlockOf(Object.fromEntries(results.entries())).split("\n")).toEqual([
    "| load | rate of | sherd | Kvrocks | Valkey |",
    "|---|---|---|---|---|",
    "| small | commands | | | 1,200/s, 2 / 30 ms |",
    "| large | commands | 1,200/s, 2 / 30 ms | fails | |",
    "| large, after a restart | commands | 1,200/s, 2 / 30 ms | fails | |",
    "",
    "- c",
  ]);
});
