/**
 * Libraries for locks, rate limits, caches, queues and search, and the JSON and Bloom APIs of four clients, work
 * unchanged with the preset (needs npm, PyPI, Go, Maven, and Debian's `ruby-sidekiq`, `php-redis` and
 * `php-laravel-framework`).
 * `SHERD_TEST_ORDERED_PIPELINES=slot` runs them in that mode.
 *
 * Each runs its main documented use in three setups: on the RESP port with one shard, on the RESP port with five
 * shards, and on the cluster port if it accepts a cluster client.
 */
import { join } from "node:path";
import { env, execPath } from "node:process";
import { RespConnection } from "@sherd/client";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { coordinated } from "../harness/coordinated.ts";
import { run } from "../harness/external-programs.ts";
import { buildGo, expectAllOk, libraryPath, needLaravel, needSidekiq } from "../harness/libraries.ts";
import { classPathOf } from "../harness/maven.ts";
import { installedCopyOf } from "../harness/npm.ts";
import { pythonWith } from "../harness/pip.ts";

const TIMEOUT = { timeout: 480_000 };

interface Place {
  readonly host: string;
  readonly port: string;
  readonly url: string;
  /** The port for cluster clients. */
  readonly clusterPort: string;
  readonly clusterUrl: string;
  readonly coordinatedRequests: () => Promise<number>;
}

async function place(shards: number, nodes = 3): Promise<Place> {
  const cluster = await TestCluster.start({ shards, nodes, preset: "redis" });
  const [node] = cluster.file.nodes;
  if (node === undefined) throw new Error("the cluster has no node");
  const order = env["SHERD_TEST_ORDERED_PIPELINES"];
  if (order !== undefined) {
    const connection = await RespConnection.open({ host: node.host, port: node.respPort });
    expect(await connection.call(["CONFIG", "SET", "ordered-pipelines", order])).toBe("OK");
    connection.destroy();
  }
  return {
    host: node.host,
    port: `${node.respPort}`,
    url: `redis://${node.host}:${node.respPort}`,
    clusterPort: `${node.clusterPort}`,
    clusterUrl: `redis://${node.host}:${node.clusterPort}`,
    coordinatedRequests: () => coordinated(cluster),
  };
}

/** Deletes the keys of earlier runs, whose rate limits are exhausted and whose locks may still be held. */
async function empty({ host, port }: Place): Promise<void> {
  const connection = await RespConnection.open({ host, port: Number(port) });
  expect(await connection.call(["FLUSHALL"])).toBe("OK");
  connection.destroy();
}

const SHARDS = 5;

test("Node: locks, rate limits, caches, sessions, messages and queues", TIMEOUT, async ({ skip }) => {
  const cwd = await installedCopyOf(libraryPath(""), skip);
  const { url } = await place(1);
  expectAllOk(await run(execPath, ["libraries.mjs", url], { cwd }), 23);
  const several = await place(SHARDS);
  expectAllOk(await run(execPath, ["libraries.mjs", several.url], { cwd }), 23);
  await empty(several);
  expectAllOk(await run(execPath, ["cluster.mjs", several.host, several.clusterPort], { cwd }), 15);
});

test("valkey-glide: the standalone and the cluster client", TIMEOUT, async ({ skip }) => {
  const program = join(await installedCopyOf(libraryPath("glide"), skip), "client.mjs");
  const several = await place(SHARDS);
  for (const [mode, port] of Object.entries({ standalone: several.port, cluster: several.clusterPort })) {
    for (const protocol of ["2", "3"]) {
      expectAllOk(await run(execPath, [program, mode, several.host, port, protocol]), 7);
      await empty(several);
    }
  }
});

test("aedes-persistence-redis loses no large message", TIMEOUT, async ({ skip }) => {
  const program = join(await installedCopyOf(libraryPath("aedes"), skip), "queue.mjs");
  const { file, firstNode } = await TestCluster.start({ shards: SHARDS, preset: "redis" });
  expectAllOk(await run(execPath, [program, firstNode.host, ...file.nodes.map(({ respPort }) => `${respPort}`)]), 1);
});

interface Program {
  readonly name: string;
  readonly jobs: number;
}

/** `clusterJobs` refers to the jobs of cluster.py, which runs with the same packages. */
async function runPython(
  requirements: string,
  { name, jobs }: Program,
  clusterJobs: number,
  skip: (why: string) => void,
): Promise<void> {
  const python = await pythonWith(libraryPath(requirements), skip);
  const { url } = await place(1);
  expectAllOk(await run(python, [libraryPath(name), url]), jobs);
  const several = await place(SHARDS);
  expectAllOk(await run(python, [libraryPath(name), several.url]), jobs);
  if (clusterJobs === 0) return;
  await empty(several);
  expectAllOk(await run(python, [libraryPath("cluster.py"), several.host, several.clusterPort]), clusterJobs);
}

test("Python: locks, rate limits, caches and sessions; with clients for Redis Cluster", TIMEOUT, ({ skip }) =>
  runPython("requirements.txt", { name: "libraries.py", jobs: 9 }, 6, skip),
);

test("Python: queues of work", TIMEOUT, ({ skip }) => runPython("queues.txt", { name: "queues.py", jobs: 6 }, 0, skip));

test("Python: arq, channels_redis and redis-om", TIMEOUT, ({ skip }) =>
  runPython("more.txt", { name: "more.py", jobs: 4 }, 0, skip),
);

test("Go: redsync, redis_rate, asynq and rueidis", TIMEOUT, async ({ skip }) => {
  const program = await buildGo(".", skip);
  const { url } = await place(1);
  expectAllOk(await run(program, [url]), 4);
  const several = await place(SHARDS);
  expectAllOk(await run(program, [several.url]), 4);
  await empty(several);
  expectAllOk(await run(program, [several.clusterUrl, "cluster"]), 4);
});

/** Runs a program, whose last argument is the URL of the RESP port, with one shard and with several. */
async function expectOkOnBoth(program: string, args: readonly string[], jobs: number): Promise<void> {
  for (const shards of [1, SHARDS]) {
    const { url } = await place(shards);
    expectAllOk(await run(program, [...args, url]), jobs);
  }
}

test("Ruby: Sidekiq", TIMEOUT, async ({ skip }) => {
  await needSidekiq(skip);
  await expectOkOnBoth("ruby", [libraryPath("jobs.rb")], 1);
});

test("PHP: Laravel's queue, cache and limiter", TIMEOUT, async ({ skip }) => {
  await needLaravel(skip);
  await expectOkOnBoth("php", [libraryPath("laravel.php")], 3);
});

test("Java: Jedis, Lettuce and Spring Session", TIMEOUT, async ({ skip }) => {
  const classPath = await classPathOf(libraryPath("java/pom.xml"), skip);
  await expectOkOnBoth("java", ["-cp", classPath, libraryPath("java/Libraries.java")], 2);
  await expectOkOnBoth("java", ["-cp", classPath, libraryPath("java/Notifications.java")], 2);
});

test("Java: Redisson", TIMEOUT, async ({ skip }) => {
  const args = ["-cp", await classPathOf(libraryPath("redisson/pom.xml"), skip), libraryPath("redisson/Uses.java")];
  const single = await place(1);
  const { url, coordinatedRequests } = single;
  // The scripts of locks publish, but ignore the result, so they must stay on their shard.
  expectAllOk(await run("java", [...args, "locks", url]), 2);
  expect(await coordinatedRequests()).toBe(0);
  await empty(single);
  expectAllOk(await run("java", [...args, url]), 13);
  expect(await coordinatedRequests()).toBeGreaterThan(0);
  const several = await place(SHARDS);
  expectAllOk(await run("java", [...args, several.url]), 13);
  await empty(several);
  expectAllOk(await run("java", [...args, "cluster", several.clusterUrl]), 13);
});

/** Runs a program, whose last arguments are the host, the RESP port and the protocol version, in RESP2 and RESP3. */
async function expectOkInBothProtocols(program: string, args: readonly string[], jobs: number): Promise<void> {
  const several = await place(SHARDS, 1);
  for (const protocol of ["2", "3"]) {
    expectAllOk(await run(program, [...args, several.host, several.port, protocol]), jobs);
    await empty(several);
  }
}

test("JSON and Bloom filters: redis-py", TIMEOUT, async ({ skip }) => {
  const python = await pythonWith(libraryPath("json-and-bloom/requirements.txt"), skip);
  await expectOkInBothProtocols(python, [libraryPath("json-and-bloom/client.py")], 3);
});

test("JSON and Bloom filters: node-redis", TIMEOUT, () =>
  expectOkInBothProtocols(execPath, [libraryPath("json-and-bloom/client.mjs")], 3),
);

test("JSON and Bloom filters: go-redis", TIMEOUT, async ({ skip }) => {
  await expectOkInBothProtocols(await buildGo("./json-and-bloom", skip), [], 2);
});

test("JSON and Bloom filters: Jedis", TIMEOUT, async ({ skip }) => {
  const classPath = await classPathOf(libraryPath("java/pom.xml"), skip);
  await expectOkInBothProtocols("java", ["-cp", classPath, libraryPath("json-and-bloom/WithJedis.java")], 3);
});

test("Node: LangGraph's savers and redis-om's queries", TIMEOUT, async ({ skip }) => {
  const program = join(await installedCopyOf(libraryPath("search"), skip), "main.mjs");
  for (const shards of [1, SHARDS]) {
    const { host, port } = await place(shards, 1);
    expectAllOk(await run(execPath, [program, `redis://${host}:${port}`, "app", "once"]), 5);
  }
});

test("Python: LangGraph's savers and redis-om's queries", TIMEOUT, async ({ skip }) => {
  const python = await pythonWith(libraryPath("search/requirements.txt"), skip);
  const [one, several] = [await place(1, 1), await place(SHARDS, 1)];
  const urls = [one, several].map(({ host, port }) => `redis://${host}:${port}`);
  // By default redis-om uses RESP3, and the savers RESP2. They cannot read what redis-py returns with `protocol=3`.
  for (const [at, url] of [...urls, `${urls[1]}?protocol=2`].entries())
    expectAllOk(await run(python, [libraryPath("search/main.py"), url, `app${at}`, "once"]), 7);
});
