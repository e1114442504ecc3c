/** A node that has missed more than the WAL keeps catches up from a snapshot. */
import { expect, test } from "vitest";
import { LOG_RETAINED_BYTES_MAX } from "../../packages/server/src/core/storage/wal/limits.ts";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards, Load } from "../harness/load.ts";
import { eventually } from "../harness/wait.ts";

const MIB = 1024 * 1024;

test("a node that was down while the others truncated their logs catches up by snapshot under load", async () => {
  const cluster = await TestCluster.start({ shards: 2 });
  const connections = cluster.connect();
  await cluster.kill("node-3");

  // Write more than the other nodes retain in their logs for a node that is down. Overwriting a few keys keeps the
  // snapshot small.
  const value = new Uint8Array(4 * MIB);
  const keys = keysOfShards(cluster.file, 2);
  const rounds = Math.ceil((LOG_RETAINED_BYTES_MAX * 1.5) / value.length / keys.length);
  for (let round = 0; round < rounds; round += 1) {
    value.fill(round);
    const replies = await Promise.all(
      keys.map(({ key }) => connections.call(new TextEncoder().encode(key), ["SET", `big-{${key}}`, value])),
    );
    expect(new Set(replies)).toEqual(new Set(["OK"]));
  }

  const load = new Load(cluster);
  load.start();
  await load.acknowledge(200);
  await cluster.start("node-3");
  await eventually("node-3 to have caught up", 60_000, async () => {
    const { groups } = await cluster.status();
    const lags = groups.flatMap((group) => group.replicas.filter((replica) => replica.node === "node-3"));
    return lags.every((replica) => replica.lag !== undefined && replica.lag < 100) ? true : undefined;
  });
  expect(cluster.log("node-3")).toMatch(/snapshot/i);
  await load.acknowledge(200);
  await load.stop();

  // The installed snapshot must be complete. Stopping each other node in turn makes this node part of every quorum.
  for (const away of ["node-1", "node-2"]) {
    await cluster.kill(away);
    const through = cluster.connect();
    await load.verify(through);
    for (const { key } of keys) {
      const found = await through.call(new TextEncoder().encode(key), ["GET", `big-{${key}}`]);
      expect(found instanceof Uint8Array && found.length === value.length && found[0] === value[0]).toBe(true);
    }
    await cluster.start(away);
  }
  expect(load.violations).toEqual([]);
});
