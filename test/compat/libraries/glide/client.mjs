// client.mjs standalone|cluster HOST PORT PROTOCOL uses the main APIs of valkey-glide.
import { deepEqual } from "node:assert/strict";
import glide from "@valkey/valkey-glide";

const [mode, host, port, protocol] = process.argv.slice(2);
const isCluster = mode === "cluster";
const Client = isCluster ? glide.GlideClusterClient : glide.GlideClient;
const Batch = isCluster ? glide.ClusterBatch : glide.Batch;
const opened = [];

async function connect(more = {}) {
  const made = await Client.createClient({
    addresses: [{ host, port: Number(port) }],
    protocol: glide.ProtocolVersion[`RESP${protocol}`],
    // The defaults are too short for a busy test host.
    requestTimeout: 20_000,
    advancedConfiguration: { connectionTimeout: 20_000 },
    ...more,
  });
  opened.push(made);
  return made;
}

const client = await connect({ clientName: "glide" });
const KEYS = Array.from({ length: 50 }, (_, at) => `key:${at}`);

async function keysOfAllShards() {
  deepEqual(await client.mset(Object.fromEntries(KEYS.map((key) => [key, key]))), "OK");
  deepEqual(await client.mget(KEYS), KEYS);
  deepEqual(await client.dbsize(), KEYS.length);
  const found = new Set();
  let cursor = isCluster ? new glide.ClusterScanCursor() : "0";
  do {
    const [next, keys] = await client.scan(cursor, { match: "key:*" });
    for (const key of keys) found.add(key);
    cursor = next;
  } while (isCluster ? !cursor.isFinished() : cursor !== "0");
  deepEqual(found, new Set(KEYS));
}

async function collections() {
  await client.hset("hash", { name: "tea" });
  deepEqual(await client.hgetall("hash"), [{ field: "name", value: "tea" }]);
  await client.zadd("ranks", { tea: 1.5 });
  deepEqual(await client.zrangeWithScores("ranks", { start: 0, end: -1 }), [{ element: "tea", score: 1.5 }]);
  const id = await client.xadd("stream", [["name", "tea"]]);
  await client.xgroupCreate("stream", "group", "0");
  const read = await client.xreadgroup("group", "one", { stream: ">" });
  deepEqual(read, [{ key: "stream", value: { [id]: [["name", "tea"]] } }]);
  const popped = (await connect()).blpop(["list"], 20);
  await client.rpush("list", ["job"]);
  deepEqual(await popped, ["list", "job"]);
}

async function batches() {
  deepEqual(await client.exec(new Batch(false).incr("a").incr("b").get("a"), true), [1, 1, "1"]);
  deepEqual(await client.exec(new Batch(true).incr("a").incr("{a}b"), true), [2, 1]);
  await client.watch(["a"]);
  await (await connect()).incr("a");
  deepEqual(await client.exec(new Batch(true).incr("a"), true), null);
}

async function scripts() {
  const script = new glide.Script("return redis.call('INCRBY', KEYS[1], ARGV[1])");
  deepEqual(await client.invokeScript(script, { keys: ["counted"], args: ["3"] }), 3);
  const library =
    "#!lua name=glide\nredis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)";
  deepEqual(await client.functionLoad(library, { replace: true }), "glide");
  deepEqual(await client.fcall("read", ["counted"], []), "3");
}

async function documents() {
  deepEqual(await glide.GlideJson.set(client, "order", "$", '{"sizes":[1]}'), "OK");
  deepEqual(await glide.GlideJson.arrappend(client, "order", "$.sizes", ["2"]), [2]);
  deepEqual(await glide.GlideJson.get(client, "order", { path: "$.sizes" }), "[[1,2]]");
}

async function connectionOptions() {
  deepEqual(await (await connect({ readFrom: "preferReplica" })).mget(KEYS), KEYS);
  deepEqual(await (await connect({ databaseId: 3 })).exists(KEYS), 0);
}

async function messages() {
  // The client subscribes only in RESP3.
  const subscriber = await connect({ protocol: glide.ProtocolVersion.RESP3 });
  await subscriber.subscribe(new Set(["news"]), 20_000);
  await client.publish("hello", "news");
  const { channel, message } = await subscriber.getPubSubMessage();
  deepEqual([channel, message], ["news", "hello"]);
}

for (const job of [keysOfAllShards, collections, batches, scripts, documents, connectionOptions, messages]) {
  await job();
  console.log(`ok: ${job.name}`);
}
for (const one of opened) one.close();
