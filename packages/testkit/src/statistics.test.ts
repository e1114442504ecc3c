import { expect, test } from "vitest";
import { summarizeLatencies } from "./statistics.ts";

test("a latency summary has rounded percentiles, or zeros without samples", () => {
  const latenciesMs = Array.from({ length: 200 }, (_, at) => 199.26 - at);
  expect(summarizeLatencies(latenciesMs, 1)).toEqual({ count: 200, p50Ms: 100.3, p99Ms: 198.3, maxMs: 199.3 });
  expect(summarizeLatencies([])).toEqual({ count: 0, p50Ms: 0, p99Ms: 0, maxMs: 0 });
});
