/** The command line reshards, rebalances and moves slots. */
import { SHERD_CLI } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { run } from "../harness/external-programs.ts";

/** The slots of the hash tags `{b}` and `{f}` are 3300 and 3168. */
const TAGS = ["b", "f"];

test("the command line reshards, rebalances and moves slots, and the cluster restarts from its first file", async () => {
  const cluster = await TestCluster.start({ nodes: 1, replicas: 1, shards: 1 });
  const { host, respPort: port, httpPort } = cluster.node("node-1");
  const sherd = async (command: string, code = 0): Promise<string> => {
    const args = [SHERD_CLI, ...command.split(" "), "--http-port", `${httpPort}`];
    const result = await run(process.execPath, args, { timeoutMs: 60_000 });
    expect(result.code, result.output).toBe(code);
    return result.output;
  };
  const redis = new Redis({ host, port });
  // The restart closes the connection.
  redis.on("error", () => {});
  onTestFinished(() => redis.disconnect());
  const value = "x".repeat(5_000);
  const keys = TAGS.flatMap((tag) => Array.from({ length: 180 }, (_, at) => `{${tag}}${at}`));
  await Promise.all(keys.map((key) => redis.set(key, value)));

  expect(await sherd("cluster move-slots 3300 --to 99", 1)).toContain("Nothing was changed");
  expect(await redis.info("commandstats"), "an invalid order measures no slots").not.toContain("slot-stats");
  expect(await sherd("cluster reshard --shards 2 --dry-run")).toMatch(
    /8192-16383 +1 +3 \(new\)[^]*Nothing was changed/,
  );
  expect(await sherd("cluster reshard --shards 2 --wait")).toContain("The move is complete. The cluster has 2 shards.");
  expect(await sherd("status")).toMatch(/\n1 +0-8191 +1\.[78] MiB /);
  expect(await sherd("cluster move-slots 3300 --to 3 --dry-run")).toMatch(
    /1 slot to move, about (8[5-9]|9[0-4])\d KiB/,
  );
  const [[slot, stats]] = (await redis.call("CLUSTER", "SLOT-STATS", "ORDERBY", "disk-bytes", "LIMIT", 1)) as [
    [number, unknown[]],
  ];
  expect([slot, ...stats.slice(0, 3)]).toEqual([expect.toBeOneOf([3168, 3300]), "key-count", 180, "network-bytes-in"]);
  expect(stats[3]).toBeGreaterThan(180 * value.length);

  await sherd("cluster rebalance --by bytes --wait");
  expect((await sherd("status")).match(/ (8[5-9]|9[0-4])\d KiB /g)).toHaveLength(2);

  // With these values the next move takes most of a minute, so it cannot end before it is cancelled.
  await Promise.all(TAGS.map((tag) => redis.rpush(`{${tag}}list`, ...Array.from({ length: 800 }, () => value))));
  await sherd("cluster move-slots 0-16383 --to 1 --rate 0.1");
  expect(await sherd("cluster reshard --shards 3", 1)).toContain("slots are still being moved");
  expect(await sherd("cluster reshard --cancel")).toContain("Cancelled.");

  await cluster.terminate("node-1");
  await cluster.start("node-1");
  expect((await cluster.leaders()).size).toBe(2);
  expect(await redis.exists(...keys)).toBe(keys.length);
});
