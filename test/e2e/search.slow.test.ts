import { Cluster, Redis } from "ioredis";
import { createClient, createCluster } from "redis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { startTestProxy } from "../harness/proxy.ts";

const HOST = "127.0.0.1";
const COUNT = 30;
const QUERY = "@state:{open} @total:[10 (20]";
const PAGE = { SORTBY: { BY: "total", DIRECTION: "DESC" }, LIMIT: { from: 1, size: 2 } } as const;
const RAW_PAGE = ["orders", QUERY, "SORTBY", "total", "DESC", "LIMIT", "1", "2", "NOCONTENT"];
const CREATE = "orders ON JSON PREFIX 1 order: SCHEMA $.state AS state TAG $.total AS total NUMERIC".split(" ");

const orderOf = (total: number) => ({ state: total % 2 === 0 ? "open" : "paid", total });
const FOUND = { total: 5, documents: [16, 14].map((total) => ({ id: `order:${total}`, value: orderOf(total) })) };
const RAW_FOUND = [5, "order:16", "order:14"];

function ioredis(port: number, login: { username?: string; password?: string } = {}): Redis {
  const redis = new Redis({ host: HOST, port, protocol: 2, retryStrategy: () => null, ...login });
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function expectNodeRedisFinds(port: number, RESP: 2 | 3): Promise<void> {
  const client = await createClient({ url: `redis://${HOST}:${port}`, RESP }).connect();
  try {
    expect(await client.ft.search("orders", QUERY, PAGE)).toMatchObject(FOUND);
    expect(await client.ft.info("orders")).toMatchObject({ index_name: "orders", num_docs: COUNT, percent_indexed: 1 });
  } finally {
    client.destroy();
  }
}

async function expectClusterClientsFind(port: number): Promise<void> {
  const client = await createCluster({ rootNodes: [{ url: `redis://${HOST}:${port}` }] }).connect();
  const other = new Cluster([{ host: HOST, port }], { redisOptions: { protocol: 2 } });
  try {
    expect(await client.ft.search("orders", QUERY, PAGE)).toMatchObject(FOUND);
    expect(await other.call("FT.SEARCH", ...RAW_PAGE)).toEqual(RAW_FOUND);
  } finally {
    client.destroy();
    other.disconnect();
  }
}

test("node-redis and ioredis search on both ports and through the proxy, also after kill -9", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, preset: "redis" });
  const { name, respPort, clusterPort } = cluster.firstNode;
  const proxy = await startTestProxy(cluster);
  const redis = ioredis(proxy.port);
  const write = (from: number, count: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length: count }, (_, at) =>
        redis.call("JSON.SET", `order:${from + at}`, "$", JSON.stringify(orderOf(from + at))),
      ),
    );
  await write(0, COUNT / 2);
  expect(await redis.call("FT.CREATE", ...CREATE)).toBe("OK");
  await write(COUNT / 2, COUNT / 2);
  for (const port of [respPort, proxy.port]) for (const resp of [2, 3] as const) await expectNodeRedisFinds(port, resp);
  await expectClusterClientsFind(clusterPort);

  await redis.call("FT.CREATE", "secrets", "PREFIX", "1", "secret:", "SCHEMA", "owner", "TAG");
  await redis.call("ACL", "SETUSER", "reader", "on", ">pw", "~order:*", "+@read", "+@connection", "+info");
  const reader = ioredis(proxy.port, { username: "reader", password: "pw" });
  expect(await reader.call("FT.SEARCH", ...RAW_PAGE)).toEqual(RAW_FOUND);
  await expect(reader.call("FT.SEARCH", "secrets", "*")).rejects.toThrow("NOPERM");
  await expect(reader.call("FT.DROPINDEX", "orders")).rejects.toThrow("NOPERM");

  await redis.del("order:16");
  await cluster.kill(name);
  const waiting = redis.call("FT.SEARCH", ...RAW_PAGE);
  await cluster.start(name);
  expect(await waiting).toEqual([4, "order:14", "order:12"]);

  await redis.hset("secret:1", "owner", "ann");
  expect(await redis.call("FT.DROPINDEX", "orders", "DD")).toBe("OK");
  expect([await redis.keys("*"), await redis.call("FT._LIST")]).toEqual([["secret:1"], ["secrets"]]);
  await redis.flushall();
  await expect(redis.call("FT.SEARCH", "secrets", "*")).rejects.toThrow("secrets: no such index");
});

test("words, places and vectors are found together on several shards", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, preset: "redis" });
  const redis = ioredis(cluster.firstNode.respPort);
  const fields = "$.text AS text TEXT $.at AS at GEO $.v AS v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";
  await redis.call("FT.CREATE", `notes ON JSON LANGUAGE_FIELD $.language SCHEMA ${fields}`.split(" "));
  const notes = {
    a: { text: "Running to the “Café” 🎉", at: "13.36,38.11", v: [1, 0] },
    b: { text: "She runs a café", at: "15.08,37.5", v: [3, 0] },
    c: { text: "我在北京跑步", language: "chinese", at: "116.4,39.9", v: [2, 0] },
  };
  for (const [key, note] of Object.entries(notes)) await redis.call("JSON.SET", key, "$", JSON.stringify(note));
  const search = (query: string, options: string) =>
    redis.call("FT.SEARCH", "notes", query, ...`DIALECT 2 PARAMS 2 v \0\0 ${options}`.split(" "));
  expect(await search("run CAFÉ", "NOCONTENT SORTBY text")).toEqual([2, "a", "b"]);
  expect(await search('"running café" 🎉 %runing%', "NOCONTENT")).toEqual([1, "a"]);
  expect(await search("北京 | 跑北", "NOCONTENT")).toEqual([1, "c"]);
  expect(await search("@at:[15 37 100 km]", "NOCONTENT")).toEqual([1, "b"]);
  expect(await search("(caf*)=>[KNN 2 @v $v AS d]", "RETURN 1 d")).toEqual([2, "a", ["d", "1"], "b", ["d", "9"]]);
  const inRange = await search("@v:[VECTOR_RANGE 4 $v]=>{$YIELD_DISTANCE_AS: d}", "RETURN 1 d SORTBY d DESC");
  expect(inRange).toEqual([2, "c", ["d", "4"], "a", ["d", "1"]]);
});
