/** Leaders leave nodes whose disks are stuck or slow. */
import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { ask } from "../testing/ask.ts";
import { Scenario } from "../testing/scenario.ts";
import { FAULTY_DISKS, SITUATIONS } from "./index.ts";

const SEED = 2_000n;
const forever = (): number => Number.POSITIVE_INFINITY;

// The first four situations are the control runs of the deliberate bugs.
test.each(SITUATIONS.slice(4))("%s", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 2, profile: FAULTY_DISKS }).violation).toBeUndefined();
});

test("a stuck node that alone has the last write passes it on, and then steps down", () => {
  const scenario = new Scenario(SEED);
  const { hosts } = scenario.cluster;
  const leader = scenario.leader();
  const [stuck, behind] = scenario.others(leader);
  stuck!.disk.operations.delays.set("file system call", forever);
  behind!.process!.crash("process");
  scenario.runFor(8_000);
  expect(ask(scenario, hosts.indexOf(leader), "set key last")).toContain("OK");
  leader.process!.crash("power");
  behind!.start();
  scenario.waitUntil("the healthy node leads", () => scenario.leaders().includes(behind!));
  expect(ask(scenario, hosts.indexOf(behind!), "get key")).toContain("last");
});

test("an idle leader with a stuck disk gives way even to nodes with full disks", () => {
  const scenario = new Scenario(SEED);
  const leader = scenario.leader();
  for (const { disk } of scenario.others(leader)) disk.capacityBytes = 64 * 1024 * 1024;
  scenario.runFor(10_000);
  leader.disk.operations.delays.set("file system call", forever);
  scenario.waitUntil("another leader", () => scenario.leaders().some((host) => host !== leader));
  scenario.runFor(10_000);
  expect(scenario.leader().name).not.toBe(leader.name);
});

test("if all disks are stuck, the leaders stay", () => {
  const scenario = new Scenario(SEED);
  const { hosts, elections } = scenario.cluster;
  for (const { disk } of hosts) disk.operations.delays.set("file system call", forever);
  scenario.runFor(8_000);
  const before = elections.length;
  scenario.runFor(20_000);
  expect([elections.length, scenario.leaders().length]).toEqual([before, 1]);
});
