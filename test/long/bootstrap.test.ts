/** A new cluster bootstraps although a minority of its nodes is down. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { Load } from "../harness/load.ts";
import { waitUntilHealthy } from "../harness/members.ts";

const SHARDS = [1, 2, 3, 4, 5];

test("of five new nodes four begin without the fifth, which joins them later, but not with data of an earlier life", async () => {
  const cluster = await TestCluster.create({ nodes: 5, shards: SHARDS.length });
  const [late, ...others] = cluster.names.toReversed() as [string, ...string[]];
  const startOthers = async (): Promise<void> => {
    await Promise.all(others.map((name) => cluster.start(name)));
  };
  await startOthers();
  const first = new Load(cluster, 1, 20);
  first.start();
  await first.everyShardWrites(SHARDS);
  // HSET needs a format level above 1. The newest level is in effect even without the missing node.
  expect(await cluster.connect().call(new TextEncoder().encode("hash"), ["HSET", "hash", "field", "value"])).toBe(1);
  await cluster.start(late);
  await waitUntilHealthy(cluster);
  await first.everyShardWrites(SHARDS);
  await first.stop();
  await first.verify(cluster.connect());
  expect(first.violations).toEqual([]);

  // The operator bootstraps the cluster again, but forgets to wipe one node.
  await cluster.killAll();
  for (const name of others) rmSync(cluster.dataOf(name), { recursive: true });
  await startOthers();
  const second = new Load(cluster, 1, 20);
  second.start();
  await second.everyShardWrites(SHARDS);
  expect((await cluster.spawn(late).exited).code).toBe(3);
  expect(cluster.output(late)).toMatch(/SHERD_DATA_OUTLIVED: .*Start the node with an empty directory/);
  await second.everyShardWrites(SHARDS);
  rmSync(cluster.dataOf(late), { recursive: true });
  await cluster.start(late);
  await waitUntilHealthy(cluster);
  await second.stop();
  await second.verify(cluster.connect());
  expect(second.violations).toEqual([]);
  expect(others.filter((name) => !cluster.isRunning(name))).toEqual([]);
}, 900_000);
