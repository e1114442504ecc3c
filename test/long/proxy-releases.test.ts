/**
 * Old and new proxies keep their promise while the nodes are upgraded from the last release, rolled back,
 * and upgraded again, each after a kill, and while the upgrade is finished (needs npm).
 *
 * Counters, ordered pipelines and searches run on three shards.
 */
import { RespConnection } from "@sherd/client";
import { type ProxyProcess, sherd } from "@sherd/testkit";
import { LEVEL_NEWEST } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { textOf } from "../harness/counters.ts";
import { startTestProxy } from "../harness/proxy.ts";
import { historyHasRelease, LAST_RELEASE, releasedSherd } from "../harness/released.ts";
import { Loops } from "../harness/reshard/loops.ts";

/** With three shards, each has one of these hash tags. */
const TAGS = ["{a}", "{b}", "{c}"];
const PAUSE_MS = 30;
/** Each client completes this many pipelines with each mixture of releases. */
const PIPELINES_PER_STAGE = 10;

/** Each pipeline increments its counters once. */
const pipelinesOf = (name: string): string[][][] => {
  const increments = (kind: string): string[][] => TAGS.map((tag) => ["INCR", `${name}:${kind}${tag}`]);
  const script = "return redis.call('INCR', KEYS[1])";
  return [
    ...increments("alone").map((command) => [command]),
    increments("ordered").flatMap((command) => [command, ["GET", command[1]!]]),
    increments("script").map(([, key]) => ["EVAL", script, "1", key!]),
    increments("transaction").flatMap((command) => [["MULTI"], command, ["EXEC"]]),
    [["MULTI"], ...increments("cross-shard"), ["EXEC"]],
  ];
};

/** Returns a function that tells the fewest pipelines that any of the proxy's clients has completed. */
function runClients(loops: Loops, name: string, { host, port }: ProxyProcess): () => number {
  const pipelines = pipelinesOf(name);
  const counts = pipelines.map(() => 0);
  for (const [at, commands] of pipelines.entries()) {
    const connection = new RespConnection({ host, port });
    onTestFinished(() => connection.destroy());
    loops.repeat(`${name} ${at}`, PAUSE_MS, async (round) => {
      const replies = await Promise.all(commands.map((command) => connection.call(command)));
      const values = replies.flat().filter((reply) => reply !== "OK" && reply !== "QUEUED");
      expect(new Set(values.map(textOf))).toEqual(new Set([`${round + 1}`]));
      counts[at] = round + 1;
    });
  }
  return () => Math.min(...counts);
}

/** Each round writes a document and finds it. A few repeat a word so often that its block is stored in pieces. */
function runSearches(loops: Loops, name: string, { host, port }: ProxyProcess): () => number {
  const connection = new RespConnection({ host, port, replyTimeoutMs: 60_000 });
  onTestFinished(() => connection.destroy());
  let count = 0;
  loops.repeat(`${name} searches`, PAUSE_MS, async (round) => {
    const text = round % 50 === 0 ? "x ".repeat(300_000) : "short";
    expect(await connection.call(["HSET", `doc:${name}:${round}`, "by", name, "text", text])).toBe(2);
    expect(await connection.call(["FT.SEARCH", "docs", `@by:{${name}}`, "LIMIT", "0", "0"])).toEqual([round + 1]);
    count = round + 1;
  });
  return () => count;
}

async function laneCommandsOf({ host, httpPort }: ProxyProcess): Promise<number> {
  const metrics = await (await fetch(`http://${host}:${httpPort}/metrics`)).text();
  return Number(/^sherd_proxy_lane_commands_total (\d+)/m.exec(metrics)?.[1]);
}

/** The test may first have to build the release. This limit is for a test that is stuck. */
const LIMIT = { timeout: 1_200_000 };

test("no error occurs, and no write is lost or doubled", LIMIT, async ({ skip }) => {
  if (!(await historyHasRelease())) skip("the git history lacks the releases");
  const old = await releasedSherd();
  const upgraded = new Set<string>();
  const cli = (name: string): string | undefined => (upgraded.has(name) ? undefined : old);
  const cluster = await TestCluster.start({ preset: "redis", shards: 3, cli });
  const awaitReady = async ({ host, respPort } = cluster.firstNode): Promise<void> =>
    expect(await sherd("wait", "--ready", "--url", `${host}:${respPort}`)).toMatchObject({ code: 0 });
  await awaitReady();
  const proxies = {
    old: await startTestProxy(cluster, { cli: old }),
    ordered: await startTestProxy(cluster, { http: true }),
    unordered: await startTestProxy(cluster, { http: true, args: ["--ordered-pipelines", "no"] }),
  };
  const loops = new Loops();
  const create = "FT.CREATE docs PREFIX 1 doc: SCHEMA by TAG text TEXT".split(" ");
  const admin = await RespConnection.open({ host: proxies.old.host, port: proxies.old.port });
  expect(await admin.call(create).finally(() => admin.close())).toBe("OK");
  const progress = Object.entries(proxies).flatMap(([name, proxy]) => [
    runClients(loops, name, proxy),
    runSearches(loops, name, proxy),
  ]);

  const awaitProgress = async (): Promise<void> => {
    const goals = progress.map((count) => count() + PIPELINES_PER_STAGE);
    const isReached = (): boolean => progress.every((count, at) => count() >= goals[at]!);
    try {
      await expect.poll(isReached).toBe(true);
    } finally {
      loops.expectNoErrors();
    }
  };
  const replaceNodes = async (change: (name: string) => void): Promise<void> => {
    for (const name of cluster.names) {
      await cluster.kill(name);
      await awaitProgress();
      change(name);
      await cluster.start(name);
      await awaitReady(cluster.node(name));
      await awaitProgress();
    }
  };
  const laneCommands = (): Promise<number[]> => Promise.all([proxies.ordered, proxies.unordered].map(laneCommandsOf));

  const listedVersions = async (): Promise<unknown> => (await cluster.status()).proxies?.versions;

  await awaitProgress();
  await replaceNodes((name) => upgraded.add(name));
  expect(await laneCommands()).not.toContain(0);
  await expect.poll(listedVersions).toEqual([
    { version: expect.any(String), proxies: 2 },
    { version: LAST_RELEASE, proxies: 1 },
  ]);
  await replaceNodes((name) => upgraded.delete(name));
  await replaceNodes((name) => upgraded.add(name));
  const finish = await sherd("cluster", "upgrade", "--finish", "--http-port", `${cluster.firstNode.httpPort}`);
  expect(finish).toMatchObject({ code: 0, output: expect.stringContaining(`level ${LEVEL_NEWEST}`) });
  await awaitProgress();
  await cluster.kill(cluster.firstNode.name);
  await awaitProgress();
  console.log(await loops.stop());
});
