/** A real node whose disk hangs or is slow stops leading. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FaultyBuild, sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const [FAULTY, HEALTHY] = ["node-1", "node-2"];
const WAIT_MS = 120_000;
const KEYS = Array.from({ length: 24 }, (_, at) => `key:${at}`);
const VALUE = "v".repeat(1_000);

/** Starts a cluster in which the store of one node hangs, or its WAL writes take 300 ms, while a file exists. */
async function startCluster() {
  const cluster = await TestCluster.create({ shards: 3, cli: (name) => (name === FAULTY ? build.cli : undefined) });
  const [hang, slow] = [join(cluster.directory, "hang"), join(cluster.directory, "slow")];
  const [read, write] = [
    "(0, node_fs.readSync)(file, to, at, bytes, offset)",
    "(0, node_fs.writev)(this.#descriptor, parts,",
  ];
  const exists = (path: string): string => `node_fs.statSync(${JSON.stringify(path)}, { throwIfNoEntry: false })`;
  const sleep = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)";
  const build: FaultyBuild = new FaultyBuild(
    { find: read, replace: `{ while (${exists(hang)}) ${sleep}; return ${read}; }` },
    { find: write, replace: `setTimeout(node_fs.writev, ${exists(slow)} ? 300 : 0, this.#descriptor, parts,` },
  );
  onTestFinished(() => build.dispose());
  await cluster.startAll();
  const connect = (name: string): Redis => {
    const redis = new Redis(cluster.node(name).respPort, cluster.node(name).host);
    onTestFinished(() => redis.disconnect());
    return redis;
  };
  const get = async (name: string, path: string): Promise<string> =>
    (await fetch(`http://${cluster.node(name).host}:${cluster.node(name).httpPort}${path}`)).text();
  const shows = (name: string, path: string, pattern: RegExp) =>
    eventually(`${pattern} in ${path}`, WAIT_MS, async () => pattern.test(await get(name, path)) || undefined);
  const leadsNothing = async () =>
    (await cluster.status()).nodes.find(({ name }) => name === FAULTY)?.leads === 0 || undefined;
  const awaitLeading = () =>
    eventually("the node to lead", WAIT_MS, async () =>
      [...(await cluster.leaders()).values()].find((name) => name === FAULTY),
    );
  const redis = connect(HEALTHY);
  await redis.config("SET", "leaders-follow-traffic", "no");
  return { cluster, hang, slow, redis, connect, shows, leadsNothing, awaitLeading };
}

test("a node whose store hangs stops leading, passes its reads on, and is not ready until the disk is back", async () => {
  const { cluster, hang, redis, connect, shows, leadsNothing, awaitLeading } = await startCluster();
  await Promise.all(KEYS.map((key) => redis.set(key, VALUE)));
  // A restart empties the node's caches.
  await cluster.terminate(FAULTY);
  await cluster.start(FAULTY);
  await awaitLeading();
  writeFileSync(hang, "");
  const values = await Promise.all([redis, connect(FAULTY)].flatMap((client) => KEYS.map((key) => client.get(key))));
  expect(new Set(values)).toEqual(new Set([VALUE]));
  await shows(FAULTY, "/readyz", /not ready: .*disk-stuck/);
  await shows(FAULTY, "/metrics", /^sherd_disk_stuck 1$/m);
  await shows(HEALTHY, "/status", /the disk of node-1 is stuck/);
  await eventually("the transfers", WAIT_MS, leadsNothing);
  await Promise.all(KEYS.map((key) => redis.append(key, "x")));
  const events = () => sherd("events", "--port", `${cluster.node(HEALTHY).respPort}`);
  await expect.poll(async () => (await events()).output).toContain("the disk is stuck: a store read has not completed");
  rmSync(hang);
  await shows(FAULTY, "/readyz", /^ready/);
});

test("a node whose WAL writes take 300 ms stops leading, and stays ready", async () => {
  const { slow, redis, shows, leadsNothing, awaitLeading } = await startCluster();
  await awaitLeading();
  writeFileSync(slow, "");
  await eventually("the transfers", WAIT_MS, async () => {
    await redis.mset(KEYS.flatMap((key) => [key, "v"]));
    return leadsNothing();
  });
  const load = setInterval(() => void redis.incr("counter"), 100);
  // Without writes, a slow moment of the host would stay in the other nodes' latencies for a minute.
  try {
    await shows(FAULTY, "/status", /the disk is slow: WAL writes take \d+ ms/);
    await shows(HEALTHY, "/status", /the disk of node-1 is slow/);
    await shows(FAULTY, "/metrics", /^sherd_disk_slow 1$/m);
    await shows(FAULTY, "/readyz", /^ready/);
  } finally {
    clearInterval(load);
    await redis.ping();
  }
});
