import { RespConnection } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { failOver } from "../harness/failover.ts";
import { keysOfShards, Load } from "../harness/load.ts";

test("kill -9 of a node under load: its shards take writes again in time, nothing is lost or stale", () => failOver(2));

test("SIGTERM transfers leadership first, so no client sees an error", async () => {
  const cluster = await TestCluster.start();
  const load = new Load(cluster);
  load.start();
  await load.acknowledge(500);
  const leaders = await cluster.allLeaders();
  const leaving = leaders.get(1) as string;
  const shards = [...leaders].filter(([, leader]) => leader === leaving).map(([shard]) => shard);
  const ended = await cluster.terminate(leaving);
  expect(ended).toEqual({ code: 0, signal: null });
  await load.everyShardWrites(shards);
  const after = await cluster.leaders();
  for (const shard of shards) expect(after.get(shard)).not.toBe(leaving);
  await load.stop();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
  expect(Object.fromEntries(load.errors)).toEqual({});
});

test("a leader paused by SIGSTOP is replaced, and serves no stale read when it resumes", async () => {
  const cluster = await TestCluster.start();
  const paused = await cluster.leaderOf(1);
  const other = cluster.names.find((name) => name !== paused) as string;
  const { key } = keysOfShards(cluster.file, 1).find(({ shard }) => shard === 1) as { key: string };
  const at = (name: string): RespConnection => {
    const { host, respPort } = cluster.node(name);
    const connection = new RespConnection({ host, port: respPort });
    onTestFinished(() => connection.destroy());
    return connection;
  };
  const toPaused = at(paused);
  expect(await toPaused.call(["SET", key, "old"])).toBe("OK");

  process.kill(cluster.process(paused).pid, "SIGSTOP");
  // The forwarding node holds the write until a leader replies.
  const wroteAt = performance.now();
  expect(await at(other).call(["SET", key, "new"])).toBe("OK");
  console.log(
    `a write through another node after SIGSTOP of the leader: ${Math.round(performance.now() - wroteAt)} ms`,
  );
  // This read waits in the stopped leader's socket. When that node resumes, it still believes that it is the leader.
  const read = toPaused.call(["GET", key]);
  process.kill(cluster.process(paused).pid, "SIGCONT");
  expect(await read).toEqual(new TextEncoder().encode("new"));
});
