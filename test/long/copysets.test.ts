/**
 * Six nodes rebalance their replicas and take the recommended number of shards, and the simulator moves replicas under
 * faults.
 */
import { fileURLToPath } from "node:url";
import { SHERD_CLI } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { run } from "../harness/external-programs.ts";

test("an operator moves replicas into copysets, and then takes the recommended number of shards", async () => {
  const cluster = await TestCluster.start({ nodes: 6, replicas: 3, shards: 8 });
  const { host, respPort: port, httpPort } = cluster.node("node-1");
  const sherd = async (command: string): Promise<string> => {
    const args = [SHERD_CLI, ...command.split(" "), "--http-port", `${httpPort}`];
    const result = await run(process.execPath, args, { timeoutMs: 120_000 });
    expect(result.code, result.output).toBe(0);
    return result.output;
  };
  const redis = new Redis({ host, port });
  onTestFinished(() => redis.disconnect());
  const keys = Array.from({ length: 200 }, (_, at) => `key${at}`);
  await Promise.all(keys.map((key) => redis.set(key, key)));

  // The replicas of a drained node scatter over the others.
  for (const order of ["DRAIN-NODE", "FILL-NODE"]) {
    await redis.call("CLUSTER", order, "node-2");
    await sherd("wait --ready");
  }
  expect(await sherd("cluster rebalance --replicas --dry-run")).toContain("will be on 2.\nNothing was changed.");
  expect(await sherd("cluster rebalance --replicas --cancel")).toContain("Cancelled.");
  expect(await sherd("cluster rebalance --replicas --wait")).toContain("will be on 2.");
  expect(await sherd("cluster rebalance --replicas")).toContain("Nothing to move. The shards are on 2 sets of nodes.");

  await expect.poll(() => sherd("status"), { timeout: 60_000 }).toMatch(/Logical size of the data: \d/);
  expect(await sherd("cluster reshard --shards recommended --wait")).toContain("The cluster has 2 shards.");
  expect(await redis.mget(keys)).toEqual(keys);
}, 300_000);

test("in the simulator, replicas move to new nodes and into copysets while machines fail", async () => {
  const simulator = fileURLToPath(new URL("../../packages/sim/dist/main.js", import.meta.url));
  const result = await run(process.execPath, [simulator, "--profile", "growth", "--seeds", "4"], {
    timeoutMs: 280_000,
  });
  expect(result).toMatchObject({ code: 0, output: expect.stringContaining("moves into copysets") });
}, 300_000);
