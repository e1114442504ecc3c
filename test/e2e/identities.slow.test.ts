/** A command that is given a tunnel acts on the server behind it, whatever listens at the addresses that it announces. */
import { once } from "node:events";
import { type AddressInfo, connect as connectTcp, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { connect, RespConnection } from "@sherd/client";
import { freePorts, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import type { RespAddress } from "../../packages/server/src/remote/address.ts";
import { copy } from "../../packages/server/src/transfer/jobs/copy.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { REDIS_PROGRAMS, startRedis } from "../harness/redis.ts";

const [HERE, THERE, ELSEWHERE] = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const PATIENT = { timeout: 60_000 };
const hasRedis = REDIS_PROGRAMS.includes("redis-server") || process.env["SHERD_REQUIRE_REDIS"] === "1";
const local = (port: number): RespAddress => ({ host: HERE, port });

async function tunnel(to: RespAddress, port = 0, host = HERE): Promise<RespAddress> {
  const server = createServer((socket) => pipeline(socket, connectTcp(to.port, to.host), socket, () => {}));
  await once(server.listen(port, host), "listening");
  onTestFinished(() => void server.close());
  return { host, port: (server.address() as AddressInfo).port };
}

async function askAt({ host, port }: RespAddress, command: string): Promise<unknown> {
  const connection = await RespConnection.open({ host, port });
  return ask(connection, command).finally(() => connection.destroy());
}

const copying = (from: RespAddress, to: RespAddress) =>
  copy({
    from,
    to,
    retry: { timeoutMs: 60_000, notify() {} },
    existing: "replace",
    snapshot: "from-sherd",
    monitor: { notify() {}, warn() {}, startProgress: () => ({ update() {}, stop() {} }) },
  });

/** The node announces this host's address, and listens at another one. */
async function remoteCluster(...args: string[]): Promise<TestCluster> {
  const cluster = await TestCluster.create({ nodes: 1, shards: 1, args: () => ["--listen", THERE, ...args] });
  await cluster.start("node-1");
  await askAt({ host: THERE, port: cluster.firstNode.respPort }, "SET k named");
  return cluster;
}

test.for(["cluster", "single"])("another cluster at the announced addresses is left alone (mode %s)", async (mode) => {
  const [cluster, { firstNode: bystander }] = await Promise.all([
    remoteCluster("--resp-port-mode", mode),
    TestCluster.start({ nodes: 1, shards: 1 }),
  ]);
  const node = cluster.firstNode;
  await tunnel(local(bystander.respPort), node.respPort);
  await tunnel(local(bystander.clusterPort), node.clusterPort);
  await tunnel(local(bystander.grpcPort), node.grpcPort, ELSEWHERE);
  await askAt(local(bystander.respPort), "SET k bystander");
  const named = await tunnel({ host: THERE, port: node.respPort });
  const [url, file] = [`redis://${HERE}:${named.port}`, join(cluster.directory, "keys.jsonl")];

  expect(await sherd("export", file, "--url", url)).toMatchObject({ code: 0 });
  const client = await connect(url);
  onTestFinished(() => client.destroy());
  await client.put("k", "changed");
  expect(await askAt(named, "GET k")).toBe("changed");
  expect(await sherd("import", file, "--replace", "--url", url)).toMatchObject({ code: 0 });
  expect(await askAt(named, "GET k")).toBe("named");

  const refused = { code: 2, output: expect.stringMatching(/announces this address, but another \w+ replies/) };
  const http = await tunnel({ host: THERE, port: node.httpPort });
  expect(await sherd("cluster", "heal", "--replace-after", "1h", "--url", `http://${HERE}:${http.port}`)).toEqual(
    refused,
  );
  await tunnel(local(bystander.httpPort), node.httpPort);
  expect(await sherd("export", "--url", `http://${HERE}:${http.port}`)).toEqual({
    code: 2,
    output: expect.stringContaining("another cluster replies there. Name the RESP port"),
  });
  const second = await tunnel(named, node.respPort, ELSEWHERE);
  expect(await sherd("put", "k", "v", "--protocol", "grpc", "--url", `${ELSEWHERE}:${second.port}`)).toEqual(refused);
  await expect(copying(named, second)).rejects.toThrow("the same cluster");
  expect(await askAt(local(bystander.respPort), "GET k")).toBe("bystander");

  await copying(named, local(bystander.respPort));
  expect(await askAt(local(bystander.respPort), "GET k")).toBe("named");
});

test("two clusters from one cluster file have the same node ids, but one can be copied to the other", async () => {
  const { clusterFile, directory, firstNode } = await remoteCluster();
  const own = ["--data", join(directory, "twin"), "--listen", ELSEWHERE, "--supervised"];
  const twin = new SherdProcess(["node", "--cluster", clusterFile, "--name", "node-1", ...own]);
  onTestFinished(async () => void (await twin.signal("SIGKILL")));
  await twin.ready;
  const to = { host: ELSEWHERE, port: firstNode.respPort };
  await copying({ ...to, host: THERE }, to);
  expect(await askAt(to, "GET k")).toBe("named");
});

test.runIf(hasRedis)(
  "a Redis is not copied onto itself or onto its master, but to another database or server",
  async () => {
    const [master, other] = [await startRedis("redis-server", ["--repl-diskless-sync-delay", "0"]), await startRedis()];
    await ask(master.connection, "SET k v");
    await ask(master.connection, "ACL SETUSER writer on >pw ~* +@all");
    const from = local(master.port);
    const to = { ...(await tunnel(from)), credentials: { username: "writer", password: "pw" } };
    await expect(copying(from, to)).rejects.toThrow("the same server");
    await copying(from, local(other.port));
    await copying({ ...from, database: 0 }, { ...to, database: 1 });
    await ask(other.connection, `REPLICAOF ${HERE} ${master.port}`);
    await expect.poll(() => ask(other.connection, "INFO replication"), PATIENT).toMatch("master_link_status:up");
    await expect(copying(local(other.port), to)).rejects.toThrow("the same data");
  },
);

test.runIf(hasRedis)("each master of a Redis Cluster must be the announced one", async () => {
  const buses = await freePorts(2);
  const startMaster = (at: number) =>
    startRedis("redis-server", ["--cluster-enabled", "yes", "--cluster-port", `${buses[at]}`]);
  const [one, two, single] = [await startMaster(0), await startMaster(1), await startRedis()];
  await ask(one.connection, "CLUSTER ADDSLOTSRANGE 0 99");
  await ask(two.connection, "CLUSTER ADDSLOTSRANGE 100 16383");
  await ask(one.connection, `CLUSTER MEET ${HERE} ${two.port} ${buses[1]}`);
  for (const { connection } of [one, two])
    await expect.poll(() => ask(connection, "CLUSTER INFO"), PATIENT).toMatch("state:ok");
  await ask(two.connection, "SET k v");
  await copying(local(one.port), local(single.port));
  expect(await ask(single.connection, "GET k")).toBe("v");
  await expect(copying(local(one.port), local(two.port))).rejects.toThrow("the same cluster");
  for (const [{ port }, problem] of [
    [single, "another server replies"],
    [await tunnel(local(one.port)), "another of its nodes replies"],
  ] as const) {
    await ask(two.connection, `CONFIG SET cluster-announce-port ${port}`);
    await expect.poll(() => ask(one.connection, "CLUSTER NODES"), PATIENT).toMatch(`:${port}@`);
    await expect(copying(local(one.port), local(single.port))).rejects.toThrow(problem);
  }
});
