/** Scripts count the subscribers of all nodes, as they do on Valkey. */
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startTestProxy } from "../harness/proxy.ts";
import { startRedis } from "../harness/redis.ts";

const LIBRARY = `#!lua name=counts
redis.register_function('notify', function(_, args) return redis.call('publish', args[1], 'm') end)
redis.register_function{function_name = 'listeners', flags = {'no-writes'},
  callback = function(_, args) return redis.call('pubsub', 'numsub', args[1]) end}`;
const CALL = "return redis.call(unpack(ARGV))";
/** Like Redisson's task for expired entries, it stops announcing when nobody listens. */
const ANNOUNCE = "for at = 1, 50 do if redis.call('publish', ARGV[1], at) == 0 then return at - 1 end end return 50";

function connect(port: number): Redis {
  const client = new Redis({ host: "127.0.0.1", port });
  onTestFinished(() => client.disconnect());
  return client;
}

/** Two clients subscribe to `news`, one to a pattern that matches it, and one to the shard channel. */
async function subscribe(ports: readonly number[]): Promise<void> {
  for (const [at, line] of ["subscribe news", "subscribe news", "psubscribe n*", "ssubscribe news"].entries()) {
    const [command, name] = line.split(" ") as ["subscribe", string];
    await connect(ports[at % ports.length]!)[command](name);
  }
}

async function expectCounts(port: number): Promise<void> {
  const client = connect(port);
  await client.function("LOAD", "REPLACE", LIBRARY);
  // The calls share a pipeline, whose order must survive the escalations.
  const replies = await Promise.all([
    client.set("k", 1),
    client.eval(CALL, 1, "k", "publish", "news", "m"),
    client.eval("return redis.call('incrby', KEYS[1], redis.call('publish', 'news', 'm'))", 1, "k"),
    client.incr("k"),
    client.eval(CALL, 1, "k", "publish", "other", "m"),
    client.eval(CALL, 1, "k", "spublish", "news", "m"),
    client.eval(CALL, 1, "k", "pubsub", "numsub", "news", "none"),
    client.eval_ro(CALL, 1, "k", "pubsub", "shardnumsub", "news"),
    client.eval(ANNOUNCE, 1, "k", "news"),
    client.eval(ANNOUNCE, 1, "k", "other"),
    client.fcall("notify", 1, "k", "news"),
    client.fcall_ro("listeners", 1, "k", "news"),
  ]);
  expect(replies).toEqual(["OK", 3, 4, 5, 0, 1, ["news", 2, "none", 0], ["news", 1], 50, 0, 3, ["news", 2]]);
  expect(await client.multi().incr("k").eval(CALL, 1, "k", "publish", "news", "m").exec()).toEqual([
    [null, 6],
    [null, 3],
  ]);
}

test.skipIf(valkeyVersion() === undefined)("Valkey's scripts get the expected counts", async () => {
  const { port } = await startRedis("valkey-server");
  await subscribe([port]);
  await expectCounts(port);
});

test("scripts count subscribers on a single node, on both ports and through a proxy", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, preset: "redis" });
  const { respPort, clusterPort } = cluster.firstNode;
  const proxy = await startTestProxy(cluster);
  await subscribe([respPort, clusterPort, proxy.port]);
  for (const port of [respPort, clusterPort, proxy.port]) await expectCounts(port);
});

test("scripts count the subscribers of all nodes, also without the preset", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 3 });
  const ports = cluster.file.nodes.map(({ respPort }) => respPort);
  await subscribe(ports);
  for (const port of ports) await expectCounts(port);
});
