import { expect, test } from "vitest";
import { seedsFrom } from "../../../server/src/core/base/testing/scale.ts";
import { runSeed } from "../run.ts";
import { ask } from "../testing/ask.ts";
import { Scenario } from "../testing/scenario.ts";
import { STANDBY_EXPIRY } from "./index.ts";

test.each(seedsFrom(1n, 1))("a standby hides and keeps expired keys with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: STANDBY_EXPIRY }).violation).toBeUndefined();
});

test("an idle standby hides a key without advancing its log time", () => {
  const scenario = new Scenario(1n);
  const node = scenario.leader().node!;
  const expiryMs = Math.floor(node.env.wallMs()) + 1_000;
  const start = ["sherd.expiry suspend", "sherd.standby writer", "sherd.standby begin", "sherd.standby report 1"];
  expect(ask(scenario, 0, ...start, `set token 1 pxat ${expiryMs}`)).toBe("OK");
  scenario.runFor(2_000);
  expect(["exists token", "keys *", "dbsize"].map((line) => ask(scenario, 1, line))).toEqual(["0", "[]", "1"]);
  expect(node.replicaOf(scenario.group)!.stateMachine.applied.logTimeMs).toBeLessThan(expiryMs);
});
