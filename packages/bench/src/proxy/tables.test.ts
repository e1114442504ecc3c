import { expect, test } from "vitest";
import { headlineOf, type Result, type Round, reportOf, type Sample } from "./tables.ts";

const sample = (perSecond: number): Sample => ({ perSecond, p99Ms: 4, nodesUs: 10, proxyUs: 100, commands: 2 });
const roundOf = (proxy: number, wait: number): Round => ({
  direct: sample(2 * proxy),
  proxy: sample(proxy),
  wait: sample(wait),
  single: sample(3 * wait),
});
const RESULTS: Result[] = [
  {
    name: "one",
    rounds: { local: [roundOf(100, 1_000), roundOf(300, 2_000), roundOf(200, 4_000)], slow: [roundOf(90, 100)] },
  },
  { name: "two", rounds: { local: [roundOf(400, 1_000)], slow: [roundOf(250, 100)] } },
];

test("a relative rate is the geometric mean of each load's median ratio to Valkey with WAIT", () => {
  const report = reportOf(RESULTS, 1);
  expect(report).toContain("| one | 200/s (0.10) | 400/s (0.20) | 2,000/s | 6,000/s | 4 ms |");
  expect(report).toContain("| proxy's CPU time per command | 50 µs (50 to 50) |");
  for (const text of [report, headlineOf(RESULTS)]) {
    expect(text).toContain("| sherd through the proxy | 0.20 | 1.5 |");
    expect(text).toContain("| Valkey without a replica | 3.0 | 3.0 |");
  }
});

test("the texts say where Valkey wins", () => {
  const wins = reportOf(RESULTS, 1).matchAll(/is faster than (.+)\./g);
  expect(Array.from(wins, ([, where]) => where)).toEqual([
    "sherd through the proxy on all loads",
    "sherd directly on all loads",
    'sherd through the proxy on "one"',
    "sherd directly on no load",
  ]);
  expect(headlineOf(RESULTS)).toContain('on 2 locally, and on 1 with slower syncs, above all on "one".');
});
