import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { LoadResult, Measurements, Part, Results, Sample } from "../published/results.ts";
import { reportOf } from "../published/tables.ts";
import { ROOT, storedIn } from "./files.ts";
import { commandOf } from "./output.ts";
import { pagesOf } from "./render.ts";

const pagesOfParts = (published: Results) => pagesOf({ published });
const sample = (perSecond: number): Sample => ({ perSecond, p99Ms: 2, cpuMicros: 30 });
const part = (measurements: Measurements): Part => ({
  versions: { sherd: "1" },
  machine: { processors: 2, model: "a model", node: "20", stolenPercent: 0 },
  loadAverage: 0,
  seconds: 1,
  ...measurements,
});

test("the pages show rounded medians, the median of the rounds' ratios, and their spread", () => {
  const rounds = [
    { sherd: sample(1_000), valkey: sample(4_049), etcd: sample(400) },
    { sherd: sample(2_049), valkey: sample(2_000), etcd: sample(200) },
    { sherd: sample(3_000), valkey: sample(10_000), etcd: sample(1_000) },
  ];
  const plain = part({ loads: [{ section: "plain", name: "SET", rounds }] });
  const pages = pagesOfParts({
    plain,
    failover: part({ failovers: [{ name: "sherd", kills: [{ gapMs: 30 }, { gapMs: 10 }, { gapMs: 20 }] }] }),
  });
  expect(pages.get("docs/run/performance.md")).toContain("| plain client: SET | 2,000/s | 4,000/s | 400/s | 2 ms |");
  expect(pages.get("docs/run/performance.md")).toContain("and of 5.0 at most");
  expect(reportOf(plain)).toContain("| 400/s | 0.30 | 5.0 |");
  expect(pages.get("docs/run/performance.md")).toContain("| sherd | 20 ms | 10 ms | 30 ms | 3 |");
});

test("applications are summed up by geometric means, and only the printed report has the reason of a failure", () => {
  const load = (name: string, sherd: number): LoadResult => ({
    section: "applications",
    name,
    rounds: [{ sherd: sample(sherd), oneShard: sample(500), valkey: sample(1_000) }],
    failures: { kvrocks: "ERR no\r\n" },
  });
  const pages = pagesOfParts({ applications: part({ loads: [load("one", 100), load("two", 400)] }) });
  expect(pages.get("docs/run/performance.md")).toContain(
    "| | sherd, one shard | sherd, five shards | Valkey | Kvrocks |",
  );
  expect(pages.get("docs/run/performance.md")).toContain("| one | 500/s | 100/s | 1,000/s | fails | 2 ms |");
  expect(reportOf({ loads: [load("one", 100), load("two", 400)] })).toContain(
    "0.50 of Valkey's rate with one shard, and 0.20 with five.\nOne shard is 2.5 times",
  );
  expect(pages.get("docs/run/performance.md")).not.toContain("ERR no");
  expect(reportOf({ loads: [load("two", 400)] })).toContain('- "two" fails on Kvrocks: `ERR no`');
});

test("a table names the release of each of its parts, and the rates that never were level", () => {
  const load = { name: "SET", rounds: [{ sherd: sample(1) }] };
  const page = pagesOfParts({
    cluster: { ...part({ loads: [{ ...load, section: "cluster" }] }), versions: { sherd: "2" } },
    plain: part({ loads: [{ ...load, section: "plain", stillRising: ["sherd"] }] }),
  }).get("docs/run/performance.md");
  expect(page).toContain("with sherd 2, sherd 1, Node 20, on 2 cores (a model)");
  expect(page).toContain('"plain client: SET" was still rising');
});

test("the pages show the stored results (npm run bench -- published --render)", () => {
  const results = storedIn(ROOT);
  for (const [path, content] of pagesOf(results)) expect(readFileSync(ROOT + path, "utf8"), path).toBe(content);
});

test("the page shows the conditions of every stored report, and has no table of figures outside its blocks", () => {
  for (const [name, report] of Object.entries(storedIn(ROOT).reports)) {
    const pages = pagesOf({
      reports: { [name]: { ...report, command: "run it", versions: ["sherd 9"], machine: "a host" } },
    });
    expect(pages.get("docs/run/performance.md"), name).toContain("`npm run bench -- run it` with sherd 9, on a host");
  }
  expect(pagesOf({}).get("docs/run/performance.md")).not.toMatch(/\| \d/);
});

test("the README shows the headlines of the reports", () => {
  const report = { command: "", versions: [], machine: "", lines: [] };
  const reports = { proxy: { ...report, headline: ["a", "b"] } };
  expect(pagesOf({ reports }).get("README.md")).toMatch(/-->\n\na\nb\n\n<!--/);
});

test("another build takes Valkey's place in the ratio", () => {
  const rounds = [{ sherd: sample(300), other: sample(200) }];
  const report = reportOf({ loads: [{ section: "plain", name: "SET", rounds }] });
  expect(report).toContain("| sherd / other build |");
  expect(report).toContain("| 300/s | 200/s | 1.5 |");
});

test("a published command has no path of the host", () => {
  expect(commandOf("published", ["--beside", "/a b", "--out=/c", "--publish", "it", "--loads", "web request"])).toBe(
    'published --beside OTHER_BUILD --out PATH --loads "web request"',
  );
});

test("the pauses show both totals, and the five longest under a quorum", () => {
  const kept = [3, 10, 1, 5, 2, 4].map((seconds) => `fault ${seconds}  kept  ${seconds}.0 s`);
  const rows = ["fault  quorum  longest", "all  kept  10.0 s", ...kept, "all  lost  20.0 s", "cut  lost  20.0 s"];
  const page = `${pagesOf({ pauses: `${rows.join("\n")}\n\nMeasured.` }).get("docs/run/performance.md")}`;
  const shown = [...page.matchAll(/^\| ([\w ]+) \| (?:kept|lost) \|/gm)].map(([, fault]) => fault);
  expect(shown).toEqual(["all", "all", "fault 10", "fault 5", "fault 4", "fault 3", "fault 2"]);
});
