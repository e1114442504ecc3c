import { expect, test } from "vitest";
import { Scenario } from "../testing/scenario.ts";

test.each([400, 500, 1_800])("a shard elects and keeps a leader although all syncs take %i ms", (syncMs) => {
  const scenario = new Scenario(2_000n);
  const { hosts, elections } = scenario.cluster;
  const writeFor = (seconds: number): void => {
    for (let left = seconds; left > 0; left -= 1) {
      for (const host of hosts) scenario.send(host, "set", "key");
      scenario.runFor(1_000);
    }
  };
  for (const { disk } of hosts) disk.operations.delays.set("WAL write", () => syncMs);
  writeFor(45);
  const before = elections.length;
  writeFor(20);
  expect(elections.length).toBe(before);
  scenario.leader().process!.crash("process");
  scenario.waitUntil("another leader", () => scenario.leaders().length === 1, { msMax: 45_000 });
});
