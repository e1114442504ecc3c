import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

const COUNT = 300;
const CREATE = "FT.CREATE points SCHEMA rank NUMERIC odd TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";

const blobOf = (x: number): Buffer => Buffer.from(Float32Array.of(x, 0).buffer);
const rankOf = (x: number): number => (x * 7) % COUNT;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, x) => x);
const byRank = (xs: number[]): number[] => xs.toSorted((one, other) => rankOf(one) - rankOf(other));

/** Each case has a query for the points near -1, its options, the total, and the points of the page. */
const CASES: readonly (readonly [string, string, number, number[]])[] = [
  ["*=>[KNN 5 @v $q AS d]", "", 5, upTo(5)],
  ["*=>[KNN 0 @v $q AS d]", "", 0, []],
  ["*=>[KNN 50 @v $q AS d]", "LIMIT 0 0", 50, []],
  ["*=>[KNN 50 @v $q AS d]", "LIMIT 45 10", 50, upTo(50).slice(45)],
  ["*=>[KNN 50 @v $q AS d]", "LIMIT 60 10", 50, []],
  ["*=>[KNN 50 @v $q AS d]", "SORTBY d LIMIT 2 2", 50, [2, 3]],
  ["*=>[KNN 50 @v $q AS d]", "SORTBY d DESC LIMIT 0 3", 50, [49, 48, 47]],
  ["*=>[KNN 100 @v $q AS d]", "SORTBY rank LIMIT 40 5", 100, byRank(upTo(100)).slice(40, 45)],
  ["*=>[KNN 4294967296 @v $q AS d]", "LIMIT 0 3", COUNT, upTo(3)],
  ["@odd:{1}=>[KNN 3 @v $q AS d]", "", 3, [1, 3, 5]],
  ["@v:[VECTOR_RANGE 100 $q]=>{$yield_distance_as: d}", "SORTBY d LIMIT 8 5", 10, [8, 9]],
  ["@odd:{0} @v:[VECTOR_RANGE 100 $q]=>{$yield_distance_as: d}", "SORTBY d DESC LIMIT 0 2", 5, [8, 6]],
];

test("the nearest vectors of three shards are merged before SORTBY and LIMIT apply", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, preset: "redis" });
  const redis = new Redis({ host: "127.0.0.1", port: cluster.firstNode.respPort, protocol: 2 });
  onTestFinished(() => redis.disconnect());
  await redis.call(...(CREATE.split(" ") as [string]));
  await redis.hset("no vector", "rank", 0, "odd", 1);
  await Promise.all(upTo(COUNT).map((x) => redis.hset(`p${x}`, "rank", rankOf(x), "odd", x % 2, "v", blobOf(x))));
  for (const [query, options, total, points] of CASES) {
    const args = [...`${options} RETURN 1 d DIALECT 2 PARAMS 2 q`.trim().split(" "), blobOf(-1)];
    expect(await redis.call("FT.SEARCH", "points", query, ...args), `${query} ${options}`).toEqual([
      total,
      ...points.flatMap((x) => [`p${x}`, ["d", `${(x + 1) ** 2}`]]),
    ]);
  }
});
