/** Clients aggregate and read cursors on both ports and through the proxy. */
import { Cluster } from "ioredis";
import { createClient } from "redis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { startTestProxy } from "../harness/proxy.ts";

const COUNT = 30;
const CREATE = `FT.CREATE notes PREFIX 1 note: SCHEMA topic TAG owner TAG SORTABLE body TEXT size NUMERIC place GEO
  v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`.split(/\s+/);
const LONG_BODY = "word ".repeat(8_000);

const vector = (value: number): Buffer => Buffer.from(Float32Array.of(value).buffer);

async function connect(port: number, RESP: 2 | 3) {
  const client = await createClient({ url: `redis://127.0.0.1:${port}`, RESP }).connect();
  onTestFinished(() => client.destroy());
  return client;
}
type Client = Awaited<ReturnType<typeof connect>>;

async function expectGroupsAndCursor(client: Client): Promise<void> {
  const { total, results } = await client.ft.aggregate("notes", "*", {
    STEPS: [
      { type: "GROUPBY", properties: "@topic", REDUCE: { type: "SUM", property: "@size", AS: "sum" } },
      { type: "SORTBY", BY: "@sum" },
    ],
  });
  expect(total).toBe(2);
  expect(results).toMatchObject([
    { topic: "Even", sum: "210" },
    { topic: "Odd", sum: "225" },
  ]);
  let page = await client.ft.aggregateWithCursor("notes", "*", { LOAD: "@__key", COUNT: 7 });
  const rows = [...page.results];
  while (page.cursor !== 0) {
    page = await client.ft.cursorRead("notes", page.cursor);
    rows.push(...page.results);
  }
  expect(rows).toHaveLength(COUNT);
  expect(new Set(rows.map((row) => JSON.stringify(row))).size).toBe(COUNT);
}

test("node-redis aggregates and reads cursors on both ports and through the proxy", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, preset: "redis" });
  const { respPort, clusterPort } = cluster.firstNode;
  const proxy = await startTestProxy(cluster);
  const client = await connect(proxy.port, 2);
  await client.sendCommand(CREATE);
  await Promise.all(
    Array.from({ length: COUNT }, (_, size) => {
      const [topic, body] = size % 2 === 0 ? ["Even", "running dogs"] : ["Odd", size === 1 ? LONG_BODY : "cats"];
      return client.hSet(`note:${size}`, { topic, owner: "Ann", body, size, place: "2,0", v: vector(size) });
    }),
  );
  for (const port of [respPort, clusterPort, proxy.port])
    for (const resp of [2, 3] as const) await expectGroupsAndCursor(await connect(port, resp));

  const rowsOf = async (query: string, steps: string): Promise<string[]> => {
    const params = ["PARAMS", "2", "v", vector(10), "DIALECT", "2"];
    const reply = await client.sendCommand<string[][]>([
      "FT.AGGREGATE",
      "notes",
      query,
      ...steps.split(" "),
      ...params,
    ]);
    return reply.slice(1).map((row) => row.join(" "));
  };
  expect(await rowsOf("@size:[1 1]", "LOAD 1 body")).toEqual([`body ${LONG_BODY}`]);
  expect(await rowsOf("*", "GROUPBY 1 @owner")).toEqual(["owner ann"]);
  expect(await rowsOf("*", "LOAD 1 owner GROUPBY 1 @owner")).toEqual(["owner Ann"]);
  expect(await rowsOf("*", "APPLY floor(geodistance(@place,1,0)/1000) AS km GROUPBY 1 @km")).toEqual(["km 111"]);
  const inRange = "@v:[VECTOR_RANGE 4 $v]=>{$YIELD_DISTANCE_AS: d}";
  expect(await rowsOf(inRange, "GROUPBY 1 @topic REDUCE SUM 1 d AS d SORTBY 1 @d")).toEqual([
    "topic Odd d 2",
    "topic Even d 8",
  ]);
  const hybrid = "(~@body:(dog))=>[KNN 3 @v $v AS d]";
  expect(await rowsOf(hybrid, "ADDSCORES APPLY @__score>0 AS __score SORTBY 3 @__score DESC @size")).toEqual([
    "d 0 __score 1 size 10",
    "d 1 __score 0 size 9",
    "d 1 __score 0 size 11",
  ]);
});

test("a cursor is read on any node, also by the cluster client of ioredis", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 3, preset: "redis" });
  const redis = new Cluster([{ host: "127.0.0.1", port: cluster.firstNode.clusterPort }], {
    redisOptions: { protocol: 2 },
  });
  onTestFinished(() => redis.disconnect());
  await redis.call("FT.CREATE", ...CREATE.slice(1));
  for (let size = 0; size < COUNT; size += 1) await redis.hset(`note:${size}`, { size });
  type Page = [rows: unknown[], id: number];
  let page = (await redis.call("FT.AGGREGATE", "notes", "*", "LOAD", 1, "size", "WITHCURSOR", "COUNT", 1)) as Page;
  const rows = page[0].slice(1);
  while (page[1] !== 0) {
    page = (await redis.call("FT.CURSOR", "READ", "notes", page[1])) as Page;
    rows.push(...page[0].slice(1));
  }
  expect(rows.map(String).sort()).toEqual(Array.from({ length: COUNT }, (_, size) => `size,${size}`).sort());

  const clients = await Promise.all(cluster.names.map((name) => connect(cluster.node(name).respPort, 3)));
  const { cursor } = await clients[0]!.ft.aggregateWithCursor("notes", "*", { LOAD: "@size", COUNT: 2 });
  for (const client of clients) expect((await client.ft.cursorRead("notes", cursor)).results).toHaveLength(2);
});
