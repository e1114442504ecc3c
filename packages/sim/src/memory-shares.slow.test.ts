/** Nodes with different memory budgets agree on whether a write needs too much memory. */
import { KIB } from "sherd/core/base";
import { COMMAND_LIMITS } from "sherd/core/execution/state-machine";
import { expect, onTestFinished, test } from "vitest";
import { CommandRunner } from "../../server/src/core/execution/state-machine/running/command-runner.ts";
import { patched } from "./bugs/cross-shard-bugs.ts";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";

const REFUSED = /SHERD_VALUES_TOO_LARGE.* 16384 bytes.*memoryMib/;

/** The first node leads and allows 16 KiB, and the others allow 1 MiB. The list `{a}jobs` has 40 KiB. */
function start(): Scenario {
  const sizes = { command: { ...COMMAND_LIMITS, valuesBytesMax: 1_024 * KIB }, memoryShares: [1] };
  const scenario = new Scenario(1n, { sizes });
  lead(scenario, 0);
  for (let at = 0; at < 40; at += 1) ask(scenario, 1, ["rpush", "{a}jobs", "j".repeat(KIB)]);
  return scenario;
}

function lead(scenario: Scenario, node: number): void {
  const host = scenario.cluster.hosts[node]!;
  if (scenario.leader() !== host) scenario.transferLeader(host);
}

test("the leader's budget decides about a write, also when it is applied again after a crash", () => {
  const scenario = start();
  expect(ask(scenario, 1, "lpop {a}jobs 30")).toMatch(REFUSED);
  expect(ask(scenario, 1, ["eval", "return redis.call('lpop', KEYS[1], 30)", "1", "{a}jobs"])).toMatch(REFUSED);
  expect(ask(scenario, 1, "lrange {a}jobs 0 -1")).toMatch(REFUSED);
  expect(ask(scenario, 1, "lpop {a}jobs 2", "llen {a}jobs")).toBe("38");
  lead(scenario, 1);
  expect(ask(scenario, 1, "lpop {a}jobs 30", "llen {a}jobs")).toBe("8");
  for (const host of scenario.cluster.hosts) host.process?.crash("process");
  scenario.cluster.start();
  scenario.runFor(10_000);
  lead(scenario, 0);
  expect(ask(scenario, 0, "llen {a}jobs")).toBe("8");
});

test("the simulator notices replicas that follow their own budgets", () => {
  const runners: CommandRunner[] = [];
  const bug = patched(CommandRunner, ({ run }) => ({
    run(spec, command, ...rest) {
      if (!runners.includes(this)) runners.push(this);
      return run.call(this, spec, { ...command, memoryShare: this === runners[0] ? 1 : 0 }, ...rest);
    },
  }));
  const scenario = start();
  onTestFinished(bug.patch!());
  expect(() => {
    ask(scenario, 1, "lpop {a}jobs 30");
    scenario.runFor(2_000);
  }).toThrow(/replicas apply entries identically/);
});
