import { META_GROUP } from "sherd/core/base";
import { expect, test } from "vitest";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";

function start(closeWhenCutOff: boolean) {
  const scenario = new Scenario(87n, { serverInfoOf: () => ({ reportedRole: "elected", closeWhenCutOff }) });
  const { hosts } = scenario.cluster;
  const masters = (): number[] => [0, 1, 2].filter((at) => ask(scenario, at, "role").includes("master"));
  // An idle meta group sends no heartbeats, so its leader has the least evidence of a partition.
  scenario.runFor(10_000);
  const first = hosts.findIndex(({ node }) => node!.replicaOf(META_GROUP)!.leads);
  expect(masters()).toEqual([first]);
  return { scenario, first, host: hosts[first]!, masters };
}

test.each([false, true])("a master that is cut off becomes a replica and stays one (closeWhenCutOff %s)", (closes) => {
  const { scenario, first, host, masters } = start(closes);
  scenario.isolate(host);
  scenario.runFor(5_000);
  const next = masters();
  expect(next).toHaveLength(1);
  expect(ask(scenario, first, "role")).toBe('["slave" "?" 0 "connect" -1]');
  scenario.cluster.network.heal();
  scenario.runFor(60_000);
  expect(masters()).toEqual(next);
  expect(ask(scenario, first, "role")).toContain('"connected"');
  expect(ask(scenario, first, "incr counter")).toBe("1");
});
