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
  const pages = pagesOfParts({
    plain: part({ loads: [{ section: "plain", name: "SET", isHeadline: true, rounds }] }),
    failover: part({ failovers: [{ name: "sherd", kills: [{ gapMs: 30 }, { gapMs: 10 }, { gapMs: 20 }] }] }),
  });
  expect(pages.get("README.md")).toContain("accepts writes again after 20 ms");
  expect(pages.get("docs/run/performance.md")).toContain("| SET | 2,000/s | 4,000/s | 400/s | 0.30 | 5.0 |");
  expect(pages.get("docs/run/performance.md")).toContain("| sherd | 20 ms | 10 ms | 30 ms | 3 |");
  expect([...pages].find(([path]) => path.endsWith(".svg"))?.[1]).toContain(">0.10 (400/s)<");
});

test("applications are summed up by geometric means, and a failure is shown with its reason", () => {
  const load = (name: string, sherd: number): LoadResult => ({
    section: "applications",
    name,
    isHeadline: true,
    rounds: [{ sherd: sample(sherd), oneShard: sample(500), valkey: sample(1_000) }],
    failures: { kvrocks: "ERR no\r\n" },
  });
  const pages = pagesOfParts({ applications: part({ loads: [load("one", 100), load("two", 400)] }) });
  expect(pages.get("README.md")).toContain("| | sherd, one shard | sherd, five shards | Valkey | Kvrocks |");
  expect(pages.get("docs/run/performance.md")).toContain("| one | 500/s | 100/s | 1,000/s | fails | 0.50 |");
  expect(pages.get("README.md")).toContain("| one | 500/s | 100/s | 1,000/s | fails |");
  expect(pages.get("README.md")).toContain(
    "0.50 of Valkey's rate with one shard, and 0.20 with five.\nOne shard is 2.5 times",
  );
  expect(pages.get("docs/run/performance.md")).toContain('- "two" fails on Kvrocks: `ERR no`');
});

test("the page shows the curve, and says which rates never were level", () => {
  const rates = [100, 400, 600, ...Array.from({ length: 15 }, () => 1_000)];
  const pageOf = (measurements: Measurements) =>
    pagesOfParts({ curve: part(measurements) }).get("docs/run/performance.md");
  expect(pageOf({ curve: { rates, isLevel: true } })).toContain("half of that in second 3, and 90 % in second 4");
  expect(pageOf({ curve: { rates, isLevel: false } })).toContain("still rising after 18 s");
  const load = { name: "SET", isHeadline: false, rounds: [{ sherd: sample(1) }] };
  expect(pageOf({ loads: [{ ...load, section: "plain", stillRising: ["sherd"] }] })).toContain(
    '"SET" was still rising',
  );
});

test("large commands show their time and the waits of other clients", () => {
  const rounds = [
    { sherd: { tookMs: 912, waitMs: 800, otherShardWaitMs: 61.4 }, valkey: { tookMs: 300, waitMs: 200 } },
  ];
  const page = pagesOfParts({ commands: part({ commands: [{ name: "SADD", rounds }] }) }).get(
    "docs/run/performance.md",
  );
  expect(page).toContain("| SADD | 910 / 800 ms | 300 / 200 ms | 61 ms | 1.0 |");
  expect(page).toContain("take 3.0 times as long on sherd as on Valkey, and other clients wait 4.0 times as long");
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
    expect(pages.get("docs/run/performance.md"), name).toContain("a run of `run it` with sherd 9, on a host");
  }
  expect(pagesOf({}).get("docs/run/performance.md")).not.toMatch(/\| \d/);
});

test("another build takes Valkey's place in the ratio", () => {
  const rounds = [{ sherd: sample(300), other: sample(200) }];
  const report = reportOf({ loads: [{ section: "plain", name: "SET", isHeadline: false, rounds }] });
  expect(report).toContain("| sherd / other build |");
  expect(report).toContain("| 300/s | 200/s | 1.5 |");
});

test("a published command has no path of the host", () => {
  expect(commandOf("published", ["--beside", "/a b", "--out=/c", "--loads", "web request"])).toBe(
    'npm run bench -- published --beside OTHER_BUILD --out PATH --loads "web request"',
  );
});
