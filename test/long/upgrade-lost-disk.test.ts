/** A cluster of the last release that has lost a disk is upgraded and then repaired (needs npm). */
import { rmSync } from "node:fs";
import { LEVEL_NEWEST } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { Load } from "../harness/load.ts";
import { runClusterCommand, waitUntilHealthy } from "../harness/members.ts";
import { historyHasRelease, releasedSherd } from "../harness/released.ts";
import { expectEqualReplicas } from "../harness/verify.ts";

const SHARDS = [1, 2, 3];

test("a cluster of the last release that has lost a disk is upgraded, and then gets its third replicas back", async ({
  skip,
}) => {
  if (!(await historyHasRelease())) skip("not run: this clone has no history");
  const released = await releasedSherd();
  const old = new Set(["node-1", "node-2", "node-3"]);
  const cluster = await TestCluster.start({
    shards: SHARDS.length,
    cli: (name) => (old.has(name) ? released : undefined),
  });
  const load = new Load(cluster);
  load.start();
  onTestFinished(() => load.abandon());
  await load.acknowledge(300);
  await cluster.kill("node-2");
  rmSync(cluster.dataOf("node-2"), { recursive: true });
  old.delete("node-2");
  await load.everyShardWrites(SHARDS);

  for (const name of ["node-1", "node-3"]) {
    await cluster.terminate(name);
    old.delete(name);
    await cluster.start(name);
    await load.everyShardWrites(SHARDS);
  }
  await runClusterCommand(cluster, "upgrade", "--finish", "--without", "node-2");
  await runClusterCommand(cluster, "replace", "node-2");
  const told = new Map(load.errors);
  await cluster.start("node-2");
  await waitUntilHealthy(cluster);
  await load.everyShardWrites(SHARDS);
  expect(new Map(load.errors)).toEqual(told);

  // With node-1 down, the new node is part of every quorum.
  await cluster.kill("node-1");
  await load.everyShardWrites(SHARDS);
  await cluster.start("node-1");
  await waitUntilHealthy(cluster);
  expect(await runClusterCommand(cluster, "upgrade")).toMatch(`Format level ${LEVEL_NEWEST} is enabled`);
  await expectEqualReplicas(cluster);
  await load.stop();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
}, 900_000);
