import { groupId } from "sherd/core/base";
import { expect, test } from "vitest";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";
import { keyOf } from "./record.ts";

type Strike = (run: Scenario, one: SimHost, other: SimHost) => unknown;

const STRIKES: Readonly<Record<string, Strike>> = {
  "down (n1)": (_, { process }) => process?.crash("power"),
  "starting (n1)": (_, host) => [host.process?.crash("process"), host.start()],
  "paused (n1)": (_, { process }) => process?.pause(),
  "disk hung (n1)": (_, { disk }) => disk.hang(),
  "disk slow (n1)": (_, { disk }) => disk.operations.delays.set("store read", () => 50),
  "disk full (n1)": (_, { disk }) => Object.assign(disk, { capacityBytes: disk.usedBytes() + 2 ** 24 }),
  "clock wrong (n1)": (_, { clocks }) => Object.assign(clocks, { wallOffsetMs: 5_000 }),
  "link cut (n2 to n1)": (run, host) => run.isolate(host),
  "link slow (n1 to n2)": ({ cluster }, one, other) => cluster.network.slow(one.info.id, other.info.id, 20, 50),
  "link lossy (n1 to n2)": ({ cluster }, one, other) => cluster.network.losePackets(one.info.id, other.info.id, 0.2),
  "connection broken (n1 to n2)": ({ cluster }, one, other) => cluster.network.cut(one.info.id, other.info.id),
  "group's messages lost (group 1)": ({ cluster }) => cluster.network.lostInGroup.set(groupId(1), "appends"),
};

test.each(Object.entries(STRIKES))("the record finds %s by itself", (expected, strike) => {
  const run = new Scenario(1n);
  const { world, cluster, hosts } = run;
  run.runFor(100);
  const period = { fromMs: world.nowMs, untilMs: Number.POSITIVE_INFINITY };
  const found = (): string[] => cluster.evidence.during(period).map(({ kind, place }) => keyOf(kind, place));
  expect(found()).toEqual([]);
  strike(run, hosts[0] as SimHost, hosts[1] as SimHost);
  expect(found()).toContain(expected);

  run.runFor(100);
  cluster.network.heal();
  for (const host of hosts) host.heal();
  for (const host of hosts) if (!host.alive) host.start();
  run.runFor(2_000);
  expect(cluster.evidence.during({ ...period, fromMs: world.nowMs })).toEqual([]);
});
