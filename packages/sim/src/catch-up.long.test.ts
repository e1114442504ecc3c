import type { Node } from "sherd/core/node";
import { expect, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const isReady = ({ node }: SimHost): boolean => node?.status().ready === true;
const problems = ({ node }: SimHost): string[] => node?.status().problems.map(({ kind }) => kind) ?? [];

/** Sends writes one at a time until `enough` returns true. Returns their number. */
function write(scenario: Scenario, to: SimHost, enough: () => boolean): number {
  let written = 0;
  while (!enough()) {
    written += 1;
    const operation = scenario.send(to, "set", `k${written % 50}`, false, 2_000);
    scenario.waitUntil("a write is answered", () => operation.outcome !== "open");
  }
  return written;
}

test("a restarted node is ready only when it has what the others had at its return", () => {
  const scenario = new Scenario(41n);
  expect(scenario.cluster.hosts.map(isReady)).toEqual([true, true, true]);
  const leader = scenario.leader();
  const late = scenario.others(leader)[0] as SimHost;
  late.process?.crash("power");
  let left = 150;
  write(scenario, leader, () => left-- === 0);
  const had = leader.node?.replicaOf(scenario.group)?.applied as number;
  scenario.waitUntil("the others say so", () => problems(leader).join() === "node-unreachable");

  late.start();
  let sawCatchingUp = false;
  // Under load, a follower always lags its leader a little.
  write(scenario, leader, () => {
    const applied = late.node?.replicaOf(scenario.group)?.applied ?? 0;
    sawCatchingUp ||= problems(late).includes("catching-up");
    if (isReady(late)) expect(applied).toBeGreaterThanOrEqual(had);
    return isReady(late);
  });
  expect(sawCatchingUp).toBe(true);
  left = 30;
  write(scenario, leader, () => {
    expect(isReady(late)).toBe(true);
    expect(problems(late)).not.toContain("behind");
    return left-- === 0;
  });
});

test("a partitioned node is ready when it has caught up, not as soon as it is reconnected", () => {
  const scenario = new Scenario(42n);
  const leader = scenario.leader();
  const cutOff = scenario.others(leader)[0] as SimHost;
  scenario.isolate(cutOff);
  scenario.waitUntil("it notices", () => !isReady(cutOff));
  scenario.waitUntil("it says why", () => problems(cutOff).join() === "no-leader,node-unreachable");
  // A connection that survived the partition would first deliver the messages from before it.
  const { nodes } = (cutOff.node as Node).map;
  scenario.waitUntil(
    "no connection is left",
    () => [...nodes.keys()].filter((id) => cutOff.node?.isUp(id)).length === 1,
  );
  let left = 150;
  write(scenario, leader, () => left-- === 0);
  const had = leader.node?.replicaOf(scenario.group)?.applied as number;
  scenario.cluster.network.heal();
  scenario.waitUntil("it is ready", () => isReady(cutOff));
  expect(cutOff.node?.replicaOf(scenario.group)?.applied).toBeGreaterThanOrEqual(had);
});

test("a node that is asked to stop is not ready from that moment on", () => {
  const scenario = new Scenario(43n);
  const leader = scenario.leader();
  expect(isReady(leader)).toBe(true);
  leader.process?.run(() => leader.node?.beginShutdown());
  expect([isReady(leader), problems(leader)]).toEqual([false, ["stopping"]]);
});
