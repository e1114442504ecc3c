import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectClient } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { Redis, type SentinelAddress } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { CHECKPOINT, expectEnd, followedCluster, PATIENT } from "../harness/followed.ts";
import { askAt, caughtUp, outputOf, urlAt } from "../harness/standby.ts";

async function open(options: { port: number } | { name: string; sentinels: SentinelAddress[] }): Promise<Redis> {
  const redis = new Redis({ host: "127.0.0.1", ...options });
  onTestFinished(() => redis.disconnect());
  // The client reports each sentinel that names no master as an error, and then asks the next one.
  await new Promise((resolve) => redis.on("error", () => {}).once("ready", resolve));
  return redis;
}

test("clients move from a demoted cluster to its standby, which CONFIG SET opens completely", async () => {
  const source = await followedCluster(1, "SET site a");
  const standby = await TestCluster.start({ nodes: 1, shards: 2 });
  const [a, b] = [source.port, standby.firstNode.respPort];
  const follower = source.follow(b);
  await caughtUp(follower, a, b);
  const sentinel = { name: "mymaster", sentinels: [a, b].map((port) => ({ host: "127.0.0.1", port })) };
  const [reader, subscriber, watcher] = [await open(sentinel), await open(sentinel), await open({ port: b })];
  await Promise.all([subscriber.subscribe("news"), watcher.subscribe("+switch-master")]);
  await expect(askAt(a, "SHERD.STANDBY DEMOTE")).rejects.toThrow("only a read-only cluster");

  await askAt(a, "CONFIG SET read-only yes");
  await askAt(a, "SHERD.STANDBY DEMOTE");
  await expect.poll(() => askAt(b, "PUBLISH news 1"), PATIENT).toBe(1);
  const writer = await open({ port: a });
  await writer.call("SHERD.STANDBY", "WRITER");
  await writer.set("archived", "after the demotion");
  await expect.poll(() => askAt(b, "GET archived"), PATIENT).toBe("after the demotion");

  const announced = once(watcher, "message");
  await askAt(b, "CONFIG SET read-only no");
  expect((await announced)[1]).toMatch(new RegExp(`^mymaster .* ${b}$`));
  expect([await askAt(b, "SHERD.EXPIRY STATUS"), await askAt(b, `EXISTS ${CHECKPOINT}`)]).toEqual([[], 0]);
  await reader.set("site", "b");
  await writer.set("site", "overwritten");
  await expectEnd(follower, 0, "promoted");
  expect(await askAt(b, "GET site")).toBe("b");
});

test("a demotion ends gRPC connections, shows on both ports, and leaves the tools working", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: () => ["--reported-role", "elected"] });
  const { respPort, clusterPort, grpcPort } = cluster.firstNode;
  const client = await connectClient({ addresses: [urlAt(respPort)] });
  onTestFinished(() => client.destroy());
  await client.put("key", "value");
  const status = async (): Promise<string> => (await sherd("status", "--url", urlAt(respPort))).output;
  await askAt(respPort, "SHERD.STANDBY FENCE");
  expect(await askAt(respPort, "SHERD.STANDBY DEMOTE DRYRUN")).toBe("OK");
  await expect(askAt(respPort, "SHERD.STANDBY DEMOTE DRY")).rejects.toThrow("syntax");
  for (const nodes of ["", " host", " host 0", " host 65536", " host port", " h\u00f6st 1", " host 1".repeat(17)])
    await expect(askAt(respPort, `SHERD.STANDBY DEMOTE NODES${nodes}`)).rejects.toThrow("NODES takes 1 to 16");
  expect(await askAt(respPort, "SHERD.STANDBY DEMOTE DRYRUN NODES host 1")).toBe("OK");
  expect(await askAt(respPort, "HELLO 2")).toContain("master");
  for (let demotions = 0; demotions < 2; demotions += 1) {
    const session = connectHttp2(`http://${urlAt(grpcPort)}`);
    onTestFinished(() => session.destroy());
    await once(session, "remoteSettings");
    await Promise.all([once(session, "goaway"), askAt(respPort, "SHERD.STANDBY DEMOTE")]);
  }

  for (const port of [respPort, clusterPort]) {
    expect(await askAt(port, "INFO replication")).toMatch(/role:slave[^]*master_link_status:down/);
    expect(await askAt(port, "HELLO 2")).toContain("replica");
  }
  expect(await askAt(respPort, "SENTINEL MASTERS")).toEqual([]);
  expect(await askAt(respPort, "SENTINEL REPLICAS mymaster")).toEqual([]);
  await expect(askAt(respPort, "SENTINEL MASTER mymaster")).rejects.toThrow("demoted");
  expect(await client.get("key")).toBe("value");
  expect(await status()).toMatch(/It is demoted[^]*two sites would then accept writes/);
  await expect.poll(async () => String(await askAt(respPort, "SHERD.EVENTS")), PATIENT).toContain("STANDBY DEMOTE");
  await askAt(respPort, "CONFIG SET read-only no");
  expect(await askAt(respPort, "HELLO 2")).toContain("master");
});

test("a follower that sees only the first step of an opening does not report another follower", async () => {
  const source = await followedCluster(1);
  const port = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode.respPort;
  const follower = source.follow(port);
  await caughtUp(follower, source.port, port);
  const writer = await open({ port });
  await writer.call("SHERD.STANDBY", "WRITER");
  await writer.del(CHECKPOINT);
  expect(await outputOf(follower)).toContain("promoted or its checkpoint was deleted");
});
