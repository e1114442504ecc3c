/** The client and the tools work through the RESP port. */
import { join } from "node:path";
import { connect, RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { REDIS_PROGRAMS, startRedis } from "../harness/redis.ts";

const withRedis = test.skipIf(!REDIS_PROGRAMS.includes("redis-server"));

let cluster: TestCluster;
let url = "";

beforeAll(async () => {
  cluster = await TestCluster.shared({ args: () => ["--resp-port-mode", "single"] });
  await cluster.awaitPropagation();
  url = `127.0.0.1:${cluster.firstNode.respPort}`;
});
afterAll(() => cluster.dispose());

async function open(port: number): Promise<RespConnection> {
  const connection = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => connection.destroy());
  return connection;
}

const orError = (server: RespConnection, line: string) => ask(server, line).catch(String);

async function succeed(...args: string[]): Promise<string> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
  return output;
}

withRedis("every way of detecting a cluster gets the reply of a single Redis", async () => {
  const [redis, node] = [(await startRedis()).connection, await open(cluster.firstNode.respPort)];
  const subcommands = ["INFO", "SLOTS", "SHARDS", "NODES", "MYID", "LINKS", "HELP", "KEYSLOT k", "KEYSLOT"];
  const lines = [
    ...[...subcommands, "REPLICAS x"].map((rest) => `CLUSTER ${rest}`),
    "READONLY",
    "READWRITE",
    "ASKING",
    "INFO cluster",
    "CONFIG GET cluster-enabled",
    "SELECT 1",
    "MGET a b c",
    "EVAL return(1) 2 a b",
    "MULTI",
    "CLUSTER INFO",
    "EXEC",
  ];
  for (const line of lines) expect(await orError(node, line), line).toEqual(await orError(redis, line));
  const fields = async (server: RespConnection) =>
    ((await ask(server, "INFO")) as string).match(/^(redis_mode|role|cluster_\w+):.*/gm);
  expect(await fields(node)).toEqual(await fields(redis));
  expect(await ask(node, "HELLO")).toContain("standalone");
  const refusal = await orError(redis, "CLUSTER INFO");
  expect(await orError(node, "CLUSTERSCAN 0")).toEqual(refusal);

  await ask(node, "HELLO 2 WITHPORTS");
  expect(await ask(node, "CLUSTER INFO")).toContain("cluster_state");
  await ask(node, "RESET");
  expect(await orError(node, "CLUSTER INFO")).toEqual(refusal);
  expect(await ask(await open(cluster.firstNode.clusterPort), "CLUSTER INFO")).toContain("cluster_state");
});

test("the client and the tools work through the RESP port", async () => {
  const client = await connect({ addresses: [url] });
  onTestFinished(() => client.close());
  await client.put("greeting", "hello");
  const file = join(cluster.directory, "keys.jsonl");
  await succeed("export", file, "--require-snapshot", "--url", url);
  await succeed("backup", join(cluster.directory, "backups"), "--url", url);
  await client.put("greeting", "changed");
  await succeed("import", file, "--replace", "--url", url);
  expect(await succeed("get", "greeting", "--url", url)).toBe("hello");
  await succeed("cluster", "reshard", "--shards", "7", "--dry-run", "--url", url);
});

test("a client sees the subscribers and connections of all nodes", async () => {
  for (const { respPort } of cluster.file.nodes) {
    const subscriber = new Redis({ host: "127.0.0.1", port: respPort, connectionName: "worker" });
    onTestFinished(() => subscriber.disconnect());
    await subscriber.subscribe("news");
  }
  const node = await open(cluster.firstNode.respPort);
  expect(await ask(node, "PUBSUB NUMSUB news")).toEqual(["news", 3]);
  expect(await ask(node, "PUBLISH news hello")).toBe(3);
  expect(((await ask(node, "CLIENT LIST")) as string).match(/name=worker/g)).toHaveLength(3);
});

withRedis("a migration warns if only one side looks like a cluster", async () => {
  const redis = await startRedis();
  await ask(redis.connection, "SET setting 1");
  await ask(redis.connection, "SAVE");
  const { firstNode } = await TestCluster.start({
    nodes: 1,
    shards: 1,
    args: () => ["--resp-port-mode", "standalone"],
  });
  const other = `127.0.0.1:${firstNode.respPort}`;
  const copy = ["copy", "--from", `127.0.0.1:${redis.port}`];
  const load = ["import", join(redis.directory, "dump.rdb"), "--replace", "--url"];
  for (const command of [[...copy, "--to"], load]) {
    expect(await succeed(...command, other)).toContain("respPortMode: single");
    expect(await succeed(...command, url)).not.toContain("warning");
  }
  expect(await succeed(...copy, "--verify", "--to", other)).toContain("respPortMode: single");
  expect(await succeed("copy", "--replace", "--from", other, "--to", url)).toContain("respPortMode: cluster");
});
