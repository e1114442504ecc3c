import { expect, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { runSeed } from "./run.ts";
import { Scenario } from "./testing/scenario.ts";
import { awaitRunners, ProgramRunner } from "./workload/program-runner.ts";
import { WRONG_CLOCKS } from "./wrong-clocks/index.ts";

const DAY_MS = 86_400_000;

const problemsOf = ({ node }: SimHost): string[] => node?.inspect().problems.map(({ kind }) => kind) ?? [];

const errorOf = ({ node }: SimHost): number => Math.abs(node!.timeMs! - node!.env.wallMs());

/** Connects to the host. The returned function sends a command, and waits for its reply. */
function connect({ world }: Scenario, host: SimHost): (line: string) => unknown {
  let [command, reply]: [string[], unknown] = [[], undefined];
  const runner = new ProgramRunner(
    world,
    {
      name: host.name,
      setup: [["select", "0"]],
      *next() {
        reply = (yield { commands: [command] })?.[0]?.reply;
      },
    },
    () => [host],
  );
  return (line) => {
    command = line.split(" ");
    runner.run(() => {});
    awaitRunners(world, [runner]);
    return reply;
  };
}

function moveClocks(hosts: readonly SimHost[], byMs: number): void {
  for (const { clocks } of hosts) clocks.wallOffsetMs += byMs;
}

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
  scenario.waitUntil("it gives the leadership back", () => scenario.leaders()[0] === right, { msMax: 1_000 });
  absent.start();
  scenario.waitUntil("it knows that its own clock is wrong", () => problemsOf(wrong).join() === "clock-off");
});

test("a backlog on the links to a node does not set its time back", () => {
  const scenario = new Scenario(22n);
  const slow = scenario.others(scenario.leader())[0]!;
  for (const { info } of scenario.others(slow))
    scenario.cluster.network.slow(info.id, slow.info.id, 1_200, Number.POSITIVE_INFINITY);
  scenario.runFor(5_000);
  expect(errorOf(slow)).toBeLessThan(2);
});

test("a TTL that is set just after the hosts have resumed counts from the new time", () => {
  const scenario = new Scenario(22n);
  const call = connect(scenario, scenario.leader());
  moveClocks(scenario.cluster.hosts, DAY_MS);
  expect(call("set lock v ex 60")).toBe("OK");
  scenario.runFor(2_000);
  expect(call("get lock")).toBe("v");
});

test("a node that was cut off while the clocks were corrected does not raise log time again", () => {
  const scenario = new Scenario(22n);
  const leader = scenario.leader();
  const [wrong, third] = scenario.others(leader) as [SimHost, SimHost];
  const call = connect(scenario, leader);
  moveClocks(scenario.cluster.hosts, DAY_MS);
  scenario.runFor(2_000);
  expect(call("set a 1")).toBe("OK");
  scenario.isolate(wrong);
  moveClocks([leader, third], -DAY_MS);
  scenario.runFor(6_000);
  expect(call("set lock v ex 3600")).toBe("OK");
  third.process?.crash("power");
  scenario.cluster.network.heal();
  while (call("set a 2") !== "OK");
  scenario.transferLeader(wrong);
  expect([call("set a 3"), call("get lock")]).toEqual(["OK", "v"]);
});
