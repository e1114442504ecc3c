import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { pagesOf } from "../pages/render.ts";
import { Counters } from "./loads.ts";
import type { Cell } from "./results.ts";
import { chooseRows } from "./rows.ts";
import { steadyRate, underLoad } from "./sampling.ts";

const cell = (row: string, nodes: number, perSecond: number, more: Partial<Cell> = {}): [string, Cell] => [
  `${row} ${nodes}`,
  {
    row,
    nodes,
    perSecond,
    nodesBusy: [0.5, 1],
    hostBusy: 0.5,
    clientBusy: 0.1,
    coordinatorShare: 0,
    isLevel: true,
    share: 0.12,
    seconds: 8,
    version: "1",
    machine: { processors: 2, model: "a model", node: "26", stolenPercent: 0 },
    ...more,
  },
];

test("the table and the chart show the rates by size, and mark those that the nodes have not limited", () => {
  const pages = pagesOf({
    scale: Object.fromEntries([
      cell("sessions-cluster", 12, 4_000, { hostBusy: 0.95 }),
      cell("sessions-cluster", 3, 1_000, { isLevel: false }),
      cell("limiter-cluster", 3, 9_000, { nodesBusy: [0.5], isLevel: false }),
    ]),
  });
  const [page, chart = ""] = [pages.get("docs/run/performance.md"), pages.get("docs/run/scale.svg")];
  expect(page).toContain("| sessions | cluster client | 1,000/s § | 4,000/s † | 4.0 |");
  expect(page).toContain("| rate limiter | cluster client | 9,000/s ‡ § | | |");
  expect(page).toContain("† The host");
  expect(chart.match(/(?<="bar".*height=")\d+/g)).toEqual(["31", "124"]);
  expect(chart).toContain(">4,000†<");
  expect(chart).toMatch(/§ The rate was still rising.*>1,000§</s);
});

test("concurrent increments may return in any order, but none may be lost or doubled", () => {
  const counters = new Counters("row");
  const [first, second] = [counters.begin("key"), counters.begin("key")];
  first(2);
  second(1);
  const third = counters.begin("key");
  for (const reply of [2, 4, null]) expect(() => third(reply)).toThrow("instead of 3 to 3");
});

test.each([
  ["during an interval", true],
  ["after the last interval", false],
])("an operation that fails %s fails its row", async (_, waits) => {
  const operate = (): Promise<void> => nextTurn().then(() => Promise.reject(new Error("TRYAGAIN")));
  const workload = { callers: 2, operate, close: vi.fn<() => void>() };
  const { signal } = new AbortController();
  const measuring = underLoad(workload, signal, (rateOver) => (waits ? rateOver(1) : Promise.resolve(0)));
  await expect(measuring).rejects.toThrow("TRYAGAIN");
  expect(workload.close).toHaveBeenCalledOnce();
});

test.each([
  [100, [6], 100],
  [50, [6, 4], 66],
  [0, [6, 12], 60],
])("a row that begins at %i/s is measured for %j seconds", async (first, intervals, rate) => {
  const taken: number[] = [];
  expect(await steadyRate((seconds) => Promise.resolve(taken.push(seconds) === 1 ? first : 90), 6, 100)).toBe(rate);
  expect(taken).toEqual(intervals);
});

test("rows are chosen by name, load or route", () => {
  const names = chooseRows("bullmq,pool,bullmq-proxy").map(({ name }) => name);
  expect(names).toEqual(["sessions-pool", "bullmq-cluster", "bullmq-proxy"]);
  expect(() => chooseRows("session")).toThrow("--rows takes");
});
