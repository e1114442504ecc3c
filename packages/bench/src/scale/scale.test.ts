import { expect, test } from "vitest";
import { pagesOf } from "../pages/render.ts";
import type { LoadResult, Sample, ShapeResult } from "./results.ts";
import { warmUp } from "./sampling.ts";
import { parseShape } from "./shapes.ts";

const sample = (busiestMs: number, mainMs = 900): Sample => ({
  operations: 1_000,
  seconds: 2,
  p99Ms: 7,
  busiestMs,
  mainMs,
  allMs: 1_000,
});

const shape = (name: string, busiestMs: number, more: Partial<LoadResult> = {}): [string, ShapeResult] => [
  name,
  {
    ...parseShape(name),
    version: "sherd 1",
    machine: { processors: 2, model: "a model", node: "26", stolenPercent: 0 },
    loads: { cluster: { samples: [sample(busiestMs - 1), sample(busiestMs + 1)], errors: {}, ...more } },
  },
];

test("the pages show the estimates by cluster size, the errors and the check", () => {
  const pages = pagesOf({
    scale: Object.fromEntries([
      shape("12x4", 40, { errors: { TRYAGAIN: 3 } }),
      shape("3x1", 100),
      shape("check-1", 100, { confined: [sample(1_000)] }),
    ]),
  });
  const page = pages.get("docs/run/performance.md");
  expect(page).toContain("| sessions, cluster client | 10,000/s | 25,000/s |");
  expect(pages.get("docs/inside/benchmarks.md")).toContain("| sessions, cluster client | 1 | 1,000/s | 500/s | 0.50 |");
  expect(page).toContain("3 operations failed with `TRYAGAIN`");
});

test("a warm-up outlasts a level estimate while V8 compiles, but not its limit", async () => {
  const samples = [sample(100), sample(100, 500), sample(50), sample(50), sample(50)];
  const takenWith = async (samplesMax: number): Promise<number> => {
    let taken = 0;
    await warmUp(() => Promise.resolve(samples[taken++] as Sample), samplesMax);
    return taken;
  };
  expect([await takenWith(5), await takenWith(2)]).toEqual([4, 2]);
});

test.each(["", "12", "0x1", "3x0", "check-0"])("the shape %j is refused", (name) => {
  expect(() => parseShape(name)).toThrow("--only takes");
});
