import { expect, test } from "vitest";
import type { Sabotage } from "../node/index.ts";
import { runSeed } from "../run.ts";
import { Scenario } from "../testing/scenario.ts";
import { FAILED_COMMANDS } from "./index.ts";

test.each([
  ["a replica that has applied a skipped command is fenced and rebuilt", 2n],
  ["a command that a committed transaction follows is not skipped", 3n],
  ["stopped replicas are rebuilt one at a time", 5n],
  ["a step of two-phase commit is not skipped", 7n],
])("%s", (_name, seed) => {
  const options = { seed, steps: 0, nodes: 3, shards: 3, engine: "memory", profile: FAILED_COMMANDS } as const;
  expect(runSeed(options).violation).toBeUndefined();
});

test("an exception that was not planted fails the simulation", () => {
  const run = (): never => {
    throw new TypeError("a real bug");
  };
  const sabotage: Sabotage = {
    commands: (commandOf) => (opcode) => {
      const spec = commandOf(opcode);
      return spec?.name === "set" ? { ...spec, run } : spec;
    },
  };
  const scenario = new Scenario(1n, { sabotage });
  scenario.send(scenario.leader(), "set", "key");
  expect(() => scenario.runFor(1_000)).toThrow(/a node does not throw.*a real bug/);
});
