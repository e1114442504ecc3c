import { expect, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { runSeed } from "./run.ts";
import { Scenario } from "./testing/scenario.ts";
import { WRONG_CLOCKS } from "./wrong-clocks/index.ts";

const DAY_MS = 86_400_000;

const problemsOf = ({ node }: SimHost): string[] => node?.inspect().problems.map(({ kind }) => kind) ?? [];

test.each([1n, 3n, 4n])("keys expire at their time and stay expired, although clocks are wrong (seed %s)", (seed) => {
  const options = { seed, steps: 0, nodes: 3, shards: 2, engine: "memory", profile: WRONG_CLOCKS } as const;
  expect(runSeed(options).violation).toBeUndefined();
});

test("a node that cannot learn the time says so, and leaves the leadership to one that knows it", () => {
  const scenario = new Scenario(22n);
  const right = scenario.leader();
  const [wrong, absent] = scenario.others(right) as [SimHost, SimHost];
  for (const host of [wrong, absent]) host.process?.crash("power");
  wrong.clocks.wallOffsetMs += DAY_MS;
  wrong.start();
  scenario.waitUntil("it reports the clocks", () => problemsOf(wrong).includes("time-unknown"));
  scenario.runFor(3_000);
  scenario.transferLeader(wrong);
  scenario.waitUntil("it gives the leadership back", () => scenario.leaders()[0] === right, 1_000);
  absent.start();
  scenario.waitUntil("it knows that its own clock is wrong", () => problemsOf(wrong).join() === "clock-off");
});
