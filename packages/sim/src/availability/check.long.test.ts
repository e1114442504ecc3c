import { expect, test } from "vitest";
import { bugByName, findBug } from "../bugs/index.ts";
import type { SimHost } from "../node/index.ts";
import { SlowApplying } from "../node/slow-applying.ts";
import { Scenario } from "../testing/scenario.ts";
import { AvailabilityCheck, SERVES } from "./index.ts";

function probed(): [Scenario, AvailabilityCheck] {
  const run = new Scenario(1n);
  const check = new AvailabilityCheck(run.cluster, () => run.hosts);
  check.start();
  run.runFor(6_000);
  return [run, check];
}

test.each([
  { isolated: 1, hadQuorum: true, msMin: 500, msMax: 1_500 },
  { isolated: 2, hadQuorum: false, msMin: 8_000, msMax: 10_500 },
])("isolating the leader and $isolated of three nodes in all is measured, and no violation", (expected) => {
  const [run, check] = probed();
  const atMs = run.world.nowMs;
  for (const host of [run.leader(), ...run.others(run.leader())].slice(0, expected.isolated)) run.isolate(host);
  run.runFor(8_000);
  run.cluster.network.heal();
  run.runFor(6_000);
  check.stop();
  const [pause] = check.pausesOf([{ ordinal: 0, atMs, kind: "isolate", parameters: {} }], run.world.nowMs);
  expect(pause?.hadQuorum).toBe(expected.hadQuorum);
  expect(pause?.ms).toBeGreaterThan(expected.msMin);
  expect(pause?.ms).toBeLessThan(expected.msMax);
  expect(run.leader().node?.replicaOf(run.group)?.keys).toBe(0);
});

test("one node that swallows its clients' writes is suspect after 2 s, and a violation after 5 s", () => {
  const [run, check] = probed();
  const { node } = run.others(run.leader())[0] as SimHost;
  Object.assign(node?.components.routing ?? {}, { route: () => {} });
  run.runFor(1_900);
  expect(check.isSuspect).toBe(false);
  run.runFor(3_000);
  expect(check.isSuspect).toBe(true);
  expect(() => check.awaitVerdict()).toThrow(SERVES);
});

test.each([1_500, 1_900])(
  "replicas that take %i ms per entry are excused only if a fault has slowed them",
  (entryMs) => {
    const writeSlowly = (isInjected: boolean) => (): void => {
      const [run] = probed();
      // The record does not know this one, and so takes the delay for the server's own behavior.
      const own = new SlowApplying(run.world);
      for (const { node, process, slowApplying } of run.hosts) {
        if (!isInjected) own.attach(node!, process!);
        (isInjected ? slowApplying : own).entryMs = entryMs;
      }
      for (let at = 0; at < 200; at += 1) {
        run.send(run.leader(), "set", `k${at}`);
        run.runFor(100);
      }
    };
    expect(writeSlowly(false)).toThrow(SERVES);
    expect(writeSlowly(true)).not.toThrow();
  },
);

test.each(["late-failover", "late-redial"])("the check finds the bug %s", { timeout: 240_000 }, (name) => {
  expect(findBug(bugByName(name)!).failure).toBeUndefined();
});
