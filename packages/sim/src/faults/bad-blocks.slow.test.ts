import { expect, test } from "vitest";
import { BAD_CONTENTS } from "../disk/index.ts";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";

function perform(scenario: Scenario, at: SimHost, kind: "set" | "get", key: string): unknown {
  const operation = scenario.send(at, kind, key);
  scenario.waitUntil(`${kind} ${key}`, () => operation.outcome !== "open");
  expect(operation.outcome).toBe("done");
  return Reflect.get(operation, kind === "set" ? "value" : "result");
}

test.each(BAD_CONTENTS)("a node with %s in its WAL's last block forms no quorum with one that lags", (contents) => {
  const scenario = new Scenario(1n);
  const leader = scenario.leader();
  const [damaged, absent] = scenario.others(leader) as [SimHost, SimHost];
  absent.process?.crash("process");
  const written = perform(scenario, leader, "set", "key");
  scenario.runFor(201);
  for (const { process } of [leader, damaged]) process?.crash("process");
  damaged.mayHaveLostData = true;
  // The number 0 selects the block's oldest contents.
  expect(damaged.disk.corruption.spoilLastBlock(contents, () => (contents === "garbage" ? 0xa5 : 0))).toBe(true);

  for (const host of [damaged, absent]) host.start();
  scenario.runFor(5_000);
  expect(damaged.refusal?.message).toMatch(/^SHERD_LOG_DAMAGED: .* but log\/position says/);
  expect(scenario.leaders()).toEqual([]);

  leader.start();
  scenario.waitUntil("a leader", () => scenario.leaders().length === 1);
  expect(perform(scenario, absent, "get", "key")).toBe(written);
});

test("a node whose identity reads as that of its previous start does not use its request ids again", () => {
  const scenario = new Scenario(2n);
  const [host] = scenario.others(scenario.leader()) as [SimHost];
  const restart = (): void => {
    host.process?.crash("process");
    host.start();
    scenario.runFor(2_000);
  };
  const old = host.disk.bytes("identity").slice();
  restart();
  perform(scenario, host, "set", "key");
  host.mayHaveLostData = true;
  host.disk.put("identity", old);
  restart();
  expect(host.refusal?.code).toBe("SHERD_DATA_OLDER_COPY");
  restart();
  const written = perform(scenario, host, "set", "key");
  expect(perform(scenario, scenario.leader(), "get", "key")).toBe(written);
});
