import { expect, test } from "vitest";
import { INDEX_STATES } from "../../execution/state-machine/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import type { TransferJob } from "./chunk-copier.ts";
import { IndexPacer } from "./index-pacer.ts";

const JOB = { from: 1, to: 2, range: { from: 0, to: 99 } } as TransferJob;

/** Returns a function that hands over one range, whose destination then builds for `buildMs`, and returns the next limit. */
function handovers() {
  let nowMs = 0;
  let builtAtMs = 0;
  const pacer = new IndexPacer({
    deps: { env: { monotonicMs: () => nowMs }, hints: { hasIndexes: () => true } },
    shards: {
      *sendOutsideBatch() {
        yield () => true;
        return [nowMs < builtAtMs ? INDEX_STATES.indexOf("building") : -1];
      },
    },
  } as unknown as BatchLoopServices);
  return (buildMs: number, isFull = true) => {
    builtAtMs = nowMs + buildMs;
    for (const isReady of pacer.awaitBuild(JOB, pacer.keysMaxOf(JOB) as number, isFull)) while (!isReady()) nowMs += 10;
    return pacer.keysMaxOf(JOB);
  };
}

test("a range grows after a quick build and shrinks after a slow one", () => {
  const handOver = handovers();
  expect([100, 100, 1_000, 2_000].map((buildMs) => handOver(buildMs))).toEqual([256, 512, 512, 256]);
});

test("a range with fewer keys than its limit does not raise the limit", () => {
  expect(handovers()(100, false)).toBe(128);
});

test("a build that outlasts many ranges halves them only once", () => {
  const handOver = handovers();
  const buildsMs = [45_000, 35_000, 25_000, 15_000, 5_000, 100];
  expect(buildsMs.map((buildMs) => handOver(buildMs))).toEqual([64, 64, 64, 64, 64, 128]);
});

test("a range that has shrunk returns to its first size in a few quick builds", () => {
  const handOver = handovers();
  const buildsMs = [2_000, 2_000, 2_000, 2_000, 2_000, 2_000, 50, 50, 50];
  expect(buildsMs.map((buildMs) => handOver(buildMs))).toEqual([64, 32, 16, 8, 4, 2, 16, 128, 256]);
});
