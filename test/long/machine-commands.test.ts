/** A command on a machine changes all of its nodes or none. */
import { expect, test } from "vitest";
import { register } from "../../packages/server/src/cli/cluster.ts";
import { runCli } from "../../packages/server/src/cli/testing/run-cli.ts";
import { TestCluster } from "../harness/cluster.ts";

test("a command on a machine lists its nodes, and changes all of them or none", async () => {
  const cluster = await TestCluster.start({ shards: 1, replicas: 2, hosts: ["127.0.0.1", "127.0.0.2", "127.0.0.2"] });
  await cluster.awaitPropagation();
  const command = (...args: string[]) =>
    runCli(register, ["cluster", ...args, "--yes", "--http-port", `${cluster.node("node-1").httpPort}`]);
  const leaving = async () => (await cluster.status()).nodes.filter((node) => node.leaving).map(({ name }) => name);

  expect(await command("drain", "--machine", "other")).toMatchObject({
    code: 2,
    err: expect.stringContaining("127.0.0.1, 127.0.0.2"),
  });
  expect(await command("drain", "node-1", "--machine", "127.0.0.2")).toMatchObject({ code: 2 });
  // The cluster could do without one of the two nodes.
  expect(await command("remove", "--machine", "127.0.0.2")).toMatchObject({
    code: 1,
    out: expect.stringMatching(/has the nodes node-2 \(.*\), node-3 \(/),
    err: expect.stringContaining("Nothing was changed: without node-3"),
  });
  expect(await leaving()).toEqual([]);

  await Promise.all([cluster.kill("node-2"), cluster.kill("node-3")]);
  expect(await command("recover", "--lost", "127.0.0.2")).toMatchObject({
    code: 0,
    out: expect.stringContaining("node-2 (unreachable), node-3 (unreachable)"),
  });
  expect(await command("replace", "--machine", "127.0.0.2")).toMatchObject({ code: 0 });
  await expect.poll(leaving).toEqual(["node-2", "node-3"]);
});
