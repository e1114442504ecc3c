import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { pagesOf, RESULTS_FILE, ROOT } from "./pages.ts";
import type { Results, Sample } from "./results.ts";

const sample = (perSecond: number): Sample => ({ perSecond, p99Ms: 2, cpuMicros: 30 });

test("the pages show medians, and the median of the rounds' ratios", () => {
  const rounds = [
    { sherd: sample(1_000), valkey: sample(4_000), etcd: sample(400) },
    { sherd: sample(2_000), valkey: sample(2_000), etcd: sample(200) },
    { sherd: sample(3_000), valkey: sample(10_000), etcd: sample(1_000) },
  ];
  const pages = pagesOf({
    versions: { sherd: "1", valkey: "2", etcd: "3" },
    machine: { processors: 2, model: "a model", node: "20", stolenPercent: 0 },
    loadAverage: 0,
    seconds: 1,
    loads: [{ section: "plain", name: "SET", isHeadline: true, rounds }],
    gatheringSeconds: 4,
    failovers: [{ name: "sherd", kills: [{ gapMs: 30 }, { gapMs: 10 }, { gapMs: 20 }] }],
  });
  expect(pages.get("README.md")).toContain("| plain client: SET | 2,000/s | 4,000/s | 400/s |");
  expect(pages.get("docs/run/performance.md")).toContain("| SET | 2,000/s | 4,000/s | 400/s | 0.30 |");
  expect(pages.get("docs/run/performance.md")).toContain("| sherd | 20 ms | 10 ms | 30 ms | 3 |");
  expect([...pages].find(([path]) => path.endsWith(".svg"))?.[1]).toContain(">0.10 (400/s)<");
});

test.runIf(existsSync(ROOT + RESULTS_FILE))(
  "the pages show the stored results (npm run bench -- published --render)",
  () => {
    const results = JSON.parse(readFileSync(ROOT + RESULTS_FILE, "utf8")) as Results;
    for (const [path, content] of pagesOf(results)) expect(readFileSync(ROOT + path, "utf8"), path).toBe(content);
  },
);
