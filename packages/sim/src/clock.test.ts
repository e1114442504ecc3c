import { expect, test } from "vitest";
import { CLOCK_OFFSET_MS_MAX } from "../../server/src/core/replication/leadership/clock-skew.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const FAR_MS = CLOCK_OFFSET_MS_MAX * 4;

const offsetOf = (host: SimHost): number => Math.abs(host.node?.inspect().clock.offsetMs ?? 0);

test("a leader with a skewed clock transfers its leadership, and leads again when the clock is corrected", () => {
  const scenario = new Scenario(21n);
  const wrong = scenario.leader();
  wrong.clocks.wallOffsetMs += FAR_MS;
  scenario.waitUntil("another leads", () => scenario.leaders().length === 1 && scenario.leader() !== wrong);
  expect(offsetOf(wrong)).toBeGreaterThan(CLOCK_OFFSET_MS_MAX);
  const write = scenario.send(wrong, "set", "k");
  scenario.waitUntil("a write is answered", () => write.outcome !== "open");
  expect(write.outcome).toBe("done");
  scenario.transferLeader(wrong);
  scenario.waitUntil(
    "it does not keep what it is given",
    () => scenario.leaders().length === 1 && scenario.leader() !== wrong,
  );
  wrong.clocks.wallOffsetMs -= FAR_MS;
  scenario.waitUntil("its clock agrees", () => offsetOf(wrong) < CLOCK_OFFSET_MS_MAX);
  scenario.transferLeader(wrong);
  scenario.runFor(5_000);
  expect(scenario.leader()).toBe(wrong);
});

test("a node that wakes up with a wrong clock among two that are right stays a follower", () => {
  const scenario = new Scenario(22n);
  const wrong = scenario.cluster.hosts.find((host) => host !== scenario.leader())!;
  wrong.clocks.wallOffsetMs -= FAR_MS;
  scenario.waitUntil("it knows", () => offsetOf(wrong) > CLOCK_OFFSET_MS_MAX);
  const before = scenario.leader();
  before.process?.crash("power");
  scenario.waitUntil("another leads", () => scenario.leaders().length === 1 && scenario.leader() !== before);
  before.start();
  // Two nodes cannot tell whose clock is wrong, so the node may lead until the third is back.
  scenario.waitUntil("a right one leads", () => scenario.leaders().length === 1 && scenario.leader() !== wrong);
  scenario.runFor(5_000);
  expect(scenario.leader()).not.toBe(wrong);
});
