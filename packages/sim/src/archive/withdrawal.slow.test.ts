import { TIME_WITHDRAWN } from "sherd/core/archive";
import { META_GROUP } from "sherd/core/base";
import { expect, test } from "vitest";
import { ask } from "../testing/ask.ts";
import { Scenario } from "../testing/scenario.ts";

test("a withdrawn time stays withdrawn through a change of the meta leader and restarts", () => {
  const scenario = new Scenario(65n);
  const { hosts } = scenario.cluster;
  const times = () => hosts.flatMap(({ node }) => node?.archive.leases.restorableTimesMs ?? []);
  const renew = (at: number, timeMs: number): void => {
    expect(ask(scenario, at, `sherd.archive lease one ${timeMs}`)).toBe("OK");
    scenario.runFor(500);
  };
  const metaLeader = (): number => hosts.findIndex(({ node }) => node?.replicaOf(META_GROUP)?.leads === true);
  const timeMs = Math.floor(hosts[0]!.node!.env.wallMs());
  for (const at of hosts.keys()) renew(at, timeMs);
  expect(times()).toEqual([timeMs, timeMs, timeMs]);

  // The old leader misses the withdrawal, and the archiver reaches only one of the others.
  const old = hosts[metaLeader()]!;
  old.process?.crash("power");
  scenario.waitUntil("a new meta leader", () => metaLeader() >= 0);
  renew(metaLeader(), TIME_WITHDRAWN);
  expect(times()).toEqual([0, 0]);
  old.start();
  scenario.runFor(3_000);
  // A renewal without a time must not bring the old one back.
  for (const at of hosts.keys()) renew(at, 0);
  expect(times()).toEqual([0, 0, 0]);

  for (const host of hosts) host.process?.crash("power");
  for (const host of hosts) host.start();
  scenario.runFor(5_000);
  expect(times()).toEqual([0, 0, 0]);
  for (const at of hosts.keys()) renew(at, timeMs + 1);
  expect(times()).toEqual([timeMs + 1, timeMs + 1, timeMs + 1]);
});
