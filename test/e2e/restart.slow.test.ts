import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { Load } from "../harness/load.ts";
import { eventually } from "../harness/wait.ts";

/** Kills all nodes at once while they are under load. No acknowledged write may be lost. */
async function killAllUnderLoad(cluster: TestCluster): Promise<Load> {
  // Values from an earlier load would confuse the checks of this one.
  expect(await cluster.forwarders().call(["FLUSHALL"])).toBe("OK");
  const load = new Load(cluster);
  load.start();
  await load.acknowledge(1_000);
  await cluster.killAll();
  await load.abandon();
  return load;
}

test("nothing is lost when all nodes are killed under load, or stopped, and start again, also at other addresses", async () => {
  const cluster = await TestCluster.start({ hosts: ["127.0.0.1", "127.0.0.2", "127.0.0.3"] });
  const killed = await killAllUnderLoad(cluster);
  await cluster.startAll();
  await killed.verify(cluster.connect());
  expect(killed.violations).toEqual([]);

  const ends = await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
  expect(ends).toEqual(cluster.names.map(() => ({ code: 0, signal: null })));
  await cluster.startAll();
  await killed.verify(cluster.connect());
  expect(killed.violations).toEqual([]);

  const moved = await killAllUnderLoad(cluster);
  await cluster.moveAll(["127.0.0.4", "127.0.0.5", "127.0.0.6"]);
  await cluster.startAll();
  await moved.verify(cluster.connect());
  expect(moved.violations).toEqual([]);
  // Each node announces itself through the log; the last announcement may be a moment behind the first read.
  await eventually("the map to have every new address", 60_000, async () => {
    const { nodes } = await cluster.status();
    expect(nodes.map((node) => ({ name: node.name, ...node.addresses }))).toEqual(
      cluster.file.nodes.map((node) => expect.objectContaining(node)),
    );
    return true;
  });
});

test("a single node keeps what it acknowledged", async () => {
  const cluster = await TestCluster.start({ nodes: 1 });
  const load = await killAllUnderLoad(cluster);
  await cluster.startAll();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);

  // No other node could take over, so the node does not wait for a leadership transfer.
  expect(await cluster.terminate("node-1")).toEqual({ code: 0, signal: null });
  expect(cluster.log("node-1")).toContain("node-1 has stopped");
  expect(cluster.log("node-1")).not.toContain("leadership transfer did not finish");
});
