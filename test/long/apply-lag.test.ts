/** A node whose replica lags in applying says so, and is not ready. */
import { RespConnection } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import type { NodeStatus } from "../../packages/server/src/core/node/index.ts";
import { TestCluster } from "../harness/cluster.ts";

const WAIT = { timeout: 60_000, interval: 50 };
/**
 * The follower misses this much of the leader's CPU time, and then needs about as long to apply it. On a busy host, the
 * same wall time would leave too short a backlog.
 */
const MISSED_CPU_MS = 8_000;
/** The missed log is larger than what a follower keeps in memory. */
const FILLER = "x".repeat(1024 * 1024);
const FILLERS = 24;

/** Returns three nodes with one shard. The follower `laggard` has stored its log, and is applying it. */
async function withLaggard() {
  const cluster = await TestCluster.start({ shards: 1, fixedLeaders: true });
  const leader = await cluster.leaderOf(1);
  const [laggard, current] = cluster.names.filter((name) => name !== leader) as [string, string];
  const connect = (name: string): RespConnection => {
    const { host, respPort } = cluster.node(name);
    const connection = new RespConnection({ host, port: respPort });
    onTestFinished(() => connection.destroy());
    return connection;
  };
  const get = (name: string, route: string) =>
    fetch(`http://${cluster.node(name).host}:${cluster.node(name).httpPort}/${route}`);
  const shardOn = async (name: string) =>
    ((await (await get(name, "status")).json()) as NodeStatus).groups.find(({ group }) => group === 1)!;

  await cluster.kill(laggard);
  const client = connect(leader);
  for (const key of ["a", "b"])
    await client.call(["ZADD", key, ...Array.from({ length: 3_000 }, (_, at) => [`${at}`, `${key}${at}`]).flat()]);
  const cpuMs = async (): Promise<number> => {
    const info = new TextDecoder().decode((await client.call(["INFO", "cpu"])) as Uint8Array);
    return 1_000 * Number(/used_cpu_user:([\d.]+)/.exec(info)![1]);
  };
  let unions = 0;
  for (let fillers = 0, startMs = await cpuMs(); fillers < FILLERS; unions += 1) {
    await Promise.all([client.call(["ZUNIONSTORE", "union", "2", "a", "b"]), client.call(["INCR", "unions"])]);
    if ((await cpuMs()) - startMs < (fillers * MISSED_CPU_MS) / FILLERS) continue;
    await client.call(["SET", "filler", FILLER]);
    fillers += 1;
  }
  const { lastIndex } = await shardOn(leader);
  cluster.spawn(laggard);
  await expect
    .poll(() => shardOn(laggard), WAIT)
    .toSatisfy((shard) => shard.lastIndex >= lastIndex && shard.applyLagMs > 0);
  const isLagging = async (): Promise<boolean> => (await shardOn(laggard)).applied < lastIndex;
  return { cluster, leader, laggard, current, unions, connect, get, isLagging };
}

test.each(["current", "leader"] as const)(
  "writes go on while a follower lags in applying and the node %s is killed",
  async (victim) => {
    const { cluster, laggard, unions, connect, get, isLagging, ...names } = await withLaggard();
    const readiness = await get(laggard, "readyz");
    expect([readiness.status, await readiness.text()]).toEqual([503, expect.stringContaining("apply-lag")]);

    await cluster.kill(names[victim]);
    const client = connect(laggard);
    await expect.poll(() => client.call(["SET", "probe", "1"]), WAIT).toBe("OK");
    expect(await isLagging()).toBe(true);

    await expect.poll(async () => (await get(laggard, "readyz")).status, WAIT).toBe(200);
    const { host, clusterPort } = cluster.node(laggard);
    const local = new RespConnection({ host, port: clusterPort });
    onTestFinished(() => local.destroy());
    await local.call(["READONLY"]);
    expect(await local.call(["GET", "unions"])).toEqual(new TextEncoder().encode(`${unions}`));
  },
  180_000,
);
