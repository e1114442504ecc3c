/**
 * Nodes that are started by hand from the output of `sherd plan` form a cluster, and reject a node with another file.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { printedPlan, sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { parseClusterFile } from "../../packages/server/src/planning/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

test("three machines started by hand, each with its own copy of a file that `sherd plan` printed", async () => {
  const hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
  const planned = await printedPlan(
    "--shards",
    "5",
    "--nodes",
    hosts.map((host, at) => `node-${at + 1}=${host}`).join(","),
  );
  const file = parseClusterFile(planned, "sherd plan");
  expect(file).toMatchObject({ shards: 5, replicas: 3 });

  const cluster = await TestCluster.create({ hosts });
  // Use this test's ports instead of the defaults, and list the nodes in a different order on each machine.
  cluster.writeFile({ ...file, nodes: file.nodes.map((node) => ({ ...node, ...cluster.node(node.name) })) });
  for (const [at, name] of cluster.names.entries()) {
    const nodes = [...cluster.file.nodes.slice(at), ...cluster.file.nodes.slice(0, at)];
    writeFileSync(join(cluster.directory, `${name}.json`), JSON.stringify({ ...cluster.file, nodes }));
  }
  await cluster.permit();
  const begun = cluster.names.map((name) => cluster.spawn(name, "--cluster", join(cluster.directory, `${name}.json`)));
  await Promise.all(begun.map((process) => process.ready));

  // Leaders move just after the start, and a node is not ready during its election.
  const status = await eventually("all nodes to be ready", 60_000, async () => {
    const current = await cluster.status();
    return current.nodes.every((node) => node.state === "ready") ? current : undefined;
  });
  expect(status.ok).toBe(true);
  expect(status.nodes.map((node) => [node.name, node.addresses.host])).toEqual(
    hosts.map((host, at) => [`node-${at + 1}`, host]),
  );
  const first = cluster.node("node-1");
  const last = cluster.node("node-3");
  const put = await sherd("put", "greeting", "hello", "--host", first.host, "--port", `${first.respPort}`);
  expect(put.code).toBe(0);
  const got = await sherd("get", "greeting", "--host", last.host, "--port", `${last.respPort}`);
  expect(got).toEqual({ code: 0, output: "hello" });
});

test("a node whose cluster file gives a different placement is rejected; bootstrapped shards continue without it", async () => {
  const cluster = await TestCluster.create();
  const other = join(cluster.directory, "other.json");
  writeFileSync(other, JSON.stringify({ ...cluster.file, shards: cluster.file.shards + 1 }));
  const startWithWrongFile = async (): Promise<void> => {
    cluster.spawn("node-3", "--cluster", other);
    const heard = (): true | undefined =>
      cluster.log("node-3").includes("SHERD_PEER_OTHER_CLUSTER") ? true : undefined;
    await eventually("the node with the wrong cluster file to log why it is refused", 60_000, heard);
    await cluster.kill("node-3");
    rmSync(cluster.dataOf("node-3"), { recursive: true });
  };
  const begun = ["node-1", "node-2"].map((name) => cluster.spawn(name));
  await startWithWrongFile();
  for (const name of ["node-1", "node-2"]) {
    await eventually(`${name} to listen`, 60_000, () => cluster.log(name).includes(`${name} listens`) || undefined);
  }
  // The cluster does not form until all three nodes have connected.
  expect((await cluster.status()).ok).toBe(false);
  await cluster.start("node-3");
  await Promise.all(begun.map((process) => process.ready));

  await cluster.kill("node-3");
  rmSync(cluster.dataOf("node-3"), { recursive: true });
  await startWithWrongFile();
  const { host, respPort } = cluster.node("node-2");
  expect(await sherd("put", "a", "1", "--host", host, "--port", `${respPort}`)).toMatchObject({ code: 0 });
});
