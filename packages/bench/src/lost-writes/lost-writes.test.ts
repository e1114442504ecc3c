import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { FAULTS, type FaultName } from "./faults.ts";
import { compare, type Outcome } from "./load.ts";
import { SYSTEMS, type SystemName } from "./systems.ts";
import { fullTable, headlineOf, type Results, summaryOf } from "./tables.ts";
import { SENTINEL, SERVER } from "./valkey.ts";

test("only an acknowledged job can be lost, and a job that is stored three times is one doubled job", () => {
  expect(compare([0, 1, 2, 3], [3, 1, 1, 9, 1])).toEqual({ acknowledged: 4, lost: 2, doubled: 1 });
});

const runsOf = (system: SystemName, fault: FaultName): Outcome[] =>
  [500, 9_000, 1_240].map((pauseMs, at) => ({
    acknowledged: 1_000,
    lost: system === "valkey" && fault === "cut" ? 600 * at : 0,
    doubled: system === "wait" ? at : 0,
    errors: 2,
    pauseMs,
  }));

function resultsOf(systems: readonly SystemName[], faults: readonly FaultName[]): Results {
  const summariesOf = (system: SystemName): object =>
    Object.fromEntries(faults.map((fault) => [fault, summaryOf(runsOf(system, fault))]));
  const conditions = { command: "", versions: [], machine: "" };
  return Object.fromEntries(systems.map((system) => [system, { ...conditions, faults: summariesOf(system) }]));
}

test("the manual's table shows each run's loss and pause", () => {
  expect(
    fullTable(resultsOf(["valkey"], ["cut"]))
      .split("\n")
      .slice(2),
  ).toEqual(["| is cut off for 10 s | Valkey | 3,000 | 0 / 600 / 1,200 | 0 | 6 | 0.5 / 9 / 1.2 s |"]);
});

test("the README's table has totals and median pauses, also for the faults that lose nothing", () => {
  const [systems, faults] = [Object.keys(SYSTEMS) as SystemName[], Object.keys(FAULTS) as FaultName[]];
  const text = headlineOf(resultsOf(systems, faults));
  expect(text).toContain("| is killed | 0 lost, 1.2 s | 0 lost, 3 doubled, 1.2 s | 0 lost, 1.2 s |");
  expect(text).toContain("| is cut off for 10 s | **1,800 lost**, 1.2 s | 0 lost, 3 doubled, 1.2 s | 0 lost, 1.2 s |");
});

test("the manual names the settings that Valkey has", () => {
  const page = readFileSync(new URL("../../../../docs/run/performance.md", import.meta.url), "utf8");
  const row = page.split("\n").find((line) => line.startsWith("| Valkey | The servers have")) ?? "";
  const named = Array.from(row.matchAll(/`(.+?)`/g), ([, setting]) => setting);
  const settings = Object.entries({ ...SERVER, ...SENTINEL }).map((entry) => entry.join(" "));
  expect(named).toHaveLength(5);
  expect(settings).toEqual(expect.arrayContaining(named));
});
