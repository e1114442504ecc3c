/** The number of replicas rises and falls in a running cluster. */
import { spawnSync } from "node:child_process";
import { SHERD_CLI } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { run } from "../harness/external-programs.ts";
import { UniqueWrites } from "../harness/unique-writes.ts";

test("the number of replicas rises under writes, outlasts a restart, and falls while a node is down", async () => {
  const cluster = await TestCluster.start({ nodes: 3, replicas: 1, shards: 2 });
  const { httpPort, respPort } = cluster.node("node-3");
  const argsOf = (command: string) => [
    SHERD_CLI,
    ...command.split(" "),
    command === "events" ? `--port=${respPort}` : `--http-port=${httpPort}`,
  ];
  const sherd = async (command: string, code = 0): Promise<string> => {
    const result = await run(process.execPath, argsOf(command), { timeoutMs: 60_000 });
    expect(result.code, result.output).toBe(code);
    return result.output;
  };
  const writes = new UniqueWrites(cluster.connect(), 100);

  expect(await sherd("cluster replicas 5", 1)).toContain("5 replicas need 5 nodes");
  expect(await sherd("cluster replicas 3 --wait")).toContain("Replicas per shard: 3.\n");
  expect((await cluster.status()).coordinator?.replicas).toHaveLength(3);
  expect(await sherd("events")).toContain("CLUSTER SET-REPLICAS 3");

  await cluster.killAll();
  await cluster.startAll();
  const declined = spawnSync(process.execPath, argsOf("cluster replicas 1 --json"), {
    input: "no\n",
    encoding: "utf8",
  });
  expect(JSON.parse(declined.stdout)).toMatchObject({ ok: false, state: "declined" });
  expect(JSON.parse(await sherd("cluster replicas --json"))).toEqual({ ok: true, replicas: 3, pending: [] });

  await cluster.kill("node-1");
  await sherd("wait");
  expect(await sherd("cluster replicas 1 --yes --wait")).toContain("Survives the loss of a node: no");
  expect((await cluster.status()).groups.map(({ replicas }) => replicas.length)).toEqual([3, 1, 1]);
  await writes.stopAndVerify();
}, 120_000);
