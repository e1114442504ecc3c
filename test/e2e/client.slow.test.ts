/** Tests the behaviour of @sherd/client's `connect` that depends on real nodes. */

import { bytesCodec, type Client, connect, RespConnection } from "@sherd/client";
import { Cluster } from "ioredis";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

let cluster: TestCluster;
let client: Client;
beforeAll(async () => {
  cluster = await TestCluster.shared({ fixedLeaders: true });
  client = await connect({ addresses: cluster.file.nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`) });
  return async () => {
    await client.close();
    await cluster.dispose();
  };
});

const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);

test("strings, numbers and TTLs", async () => {
  await client.put("text", "schön");
  expect(await client.get("text")).toBe("schön");
  expect(await client.as(bytesCodec).get("text")).toEqual(new TextEncoder().encode("schön"));
  expect(await client.increment("count", 2 ** 40)).toBe(2 ** 40);
  expect(await client.increment("count", 2n ** 62n)).toBe(2n ** 62n + 2n ** 40n);
  expect([await client.putIfAbsent("text", "other"), await client.putIfAbsent("new", "v")]).toEqual([false, true]);
  await client.put("short", "v", { ttlMs: 60_000 });
  expect(await client.timeToLive("short")).toBeGreaterThan(1_000);
  expect(await client.expire("short", Number.POSITIVE_INFINITY)).toBe(true);
  expect([await client.timeToLive("short"), await client.timeToLive("none")]).toEqual([Number.POSITIVE_INFINITY, null]);
  await expect(client.put("k".repeat(20_000), "v")).rejects.toMatchObject({ name: "TooLarge", mayHaveHappened: false });
  await expect(client.increment("text")).rejects.toMatchObject({ name: "Refused" });
});

test("compareAndSet, by many at once: each step is taken once", async () => {
  const steps = numbered("", 50).map(async () => {
    for (;;) {
      const now = await client.get("step");
      if (await client.compareAndSet("step", now, String(Number(now) + 1))) return;
    }
  });
  await Promise.all(steps);
  expect(await client.get("step")).toBe("50");
});

test("a scan returns each key once, and can resume from another scan's cursor", async () => {
  const keys = numbered("scan*[x]:", 3_000);
  await client.putMany(keys.map((key) => [key, "v"]));
  await client.put("scanned", "not with this prefix");
  const options = { prefix: "scan*[x]:", pageKeys: 100 };
  const found: string[] = [];
  const scan = client.scan(options);
  for await (const key of scan) if (found.push(key) === 1_234) break;
  const { cursor } = scan;
  for await (const key of client.scan({ ...options, cursor })) found.push(key);
  expect(found.sort()).toEqual(keys.sort());
  expect(await client.deleteMany(keys)).toBe(3_000);
});

test("any command goes to its key's shard, or concerns the whole cluster", async () => {
  await client.putMany(numbered("any", 20).map((key) => [key, "abc"]));
  expect(await client.command(["APPEND", "any1", "def"])).toBe(6);
  expect(await client.command(["GETRANGE", "any1", "1", "4"])).toBe("bcde");
  expect(await client.command(["OBJECT", "ENCODING", "any1"])).toBe("embstr");
  expect(await client.command(["DBSIZE"])).toBeGreaterThanOrEqual(20);
  await expect(client.command(["MULTI"])).rejects.toThrow(/transaction\(\)/);
});

test("a command that waits for others lets no other call wait", async () => {
  const popped = client.command(["BLPOP", "queue", "0"]);
  expect(await client.command(["BLPOP", "nothing", "0.01"])).toBeNull();
  await client.command(["RPUSH", "queue", "first"]);
  expect(await popped).toEqual(["queue", "first"]);
  const waiting = client.command(["BLPOP", "queue", "0"], { timeoutMs: 1_000 });
  await expect(waiting).rejects.toMatchObject({ name: "Timeout", mayHaveHappened: false });
});

const WAITS: readonly (readonly [wait: string, write: string, reply: unknown])[] = [
  ["BLPOP a b c 0", "RPUSH c x", ["c", "x"]],
  ["BRPOP {a}1 {a}2 0", "RPUSH {a}2 x", ["{a}2", "x"]],
  ["BLMOVE a {c}to LEFT LEFT 0", "RPUSH a x", "x"],
  ["BRPOPLPUSH a {a}to 0", "RPUSH a x", "x"],
  ["BLMPOP 0 2 a b LEFT COUNT 2", "RPUSH b x y", ["b", ["x", "y"]]],
  ["BZPOPMIN a b 0", "ZADD b 1 x", ["b", "x", "1"]],
  ["BZPOPMAX a 0", "ZADD a 1 x", ["a", "x", "1"]],
  ["BZMPOP 0 2 a b MIN", "ZADD b 1 x", ["b", [["x", "1"]]]],
  ["XREAD BLOCK 0 STREAMS {a}s {b}s $ $", "XADD {b}s * f v", [["{b}s", [[expect.any(String), ["f", "v"]]]]]],
  ["XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s * f v", [["s", [[expect.any(String), ["f", "v"]]]]]],
];

async function blockedClients(): Promise<number> {
  const counts = cluster.file.nodes.map(async ({ host, respPort: port }) => {
    await using connection = await RespConnection.open({ host, port });
    const info = Buffer.from((await connection.call(["INFO", "clients"])) as Uint8Array).toString();
    return Number(/blocked_clients:(\d+)/.exec(info)?.[1]);
  });
  return (await Promise.all(counts)).reduce((sum, count) => sum + count);
}

test.each(["respPort", "clusterPort"] as const)("every blocking command waits, through the %s", async (port) => {
  await using own = await connect({ addresses: cluster.file.nodes.map((node) => `${node.host}:${node[port]}`) });
  const ask = (line: string) => own.command(line.split(" "));
  await ask("DEL s");
  await ask("XGROUP CREATE s g $ MKSTREAM");
  for (const [wait, write, reply] of WAITS) {
    expect(await ask(wait.replace(/BLOCK 0/, "BLOCK 10").replace(/ 0( |$)/, " 0.01$1")), wait).toBeNull();
    const waiting = ask(wait);
    // XREAD also counts as blocked while its `$` is resolved, so its write is repeated.
    await expect.poll(blockedClients).toBe(1);
    await ask(write);
    const repeating = setInterval(() => void (wait.includes("$") && ask(write)), 1_000);
    expect(await waiting.finally(() => clearInterval(repeating)), wait).toEqual(reply);
  }
  expect(await ask("XREADGROUP GROUP g c STREAMS s >")).toBeNull();
  await expect(ask("XREAD BLOCK 0 STREAMS s {s}2 $ bad")).rejects.toThrow(/Invalid stream ID/);
  await expect(ask("BLPOP s 0")).rejects.toThrow(/WRONGTYPE/);
});

test("blocking commands are served in the order in which they began to wait", async () => {
  const waiting: Promise<unknown>[] = [];
  const elements = numbered("", 4);
  for (const _ of elements) {
    waiting.push(client.command(["BLMOVE", "turns", "done", "LEFT", "RIGHT", "0"]));
    await expect.poll(blockedClients).toBe(waiting.length);
    // The first look at the keys is a read, which ends before this write.
    await client.put("{turns}", "");
  }
  await client.command(["RPUSH", "turns", ...elements]);
  expect(await Promise.all(waiting)).toEqual(elements);
});

test("messages reach a subscription wherever they are published", async () => {
  await using subscription = await client.subscribe(["news", "weather"]);
  // A subscription at one node is known to the others a moment later.
  const sent = setInterval(() => void client.publish("weather", "rain"), 20);
  const { value } = await subscription.next();
  clearInterval(sent);
  expect(value).toEqual({ channel: "weather", message: "rain" });
});

test("a stale read is never older than it reports", async () => {
  const acknowledged: { readonly atMs: number; readonly count: number }[] = [];
  let stopped = false;
  const writing = (async () => {
    while (!stopped) {
      const count = await client.increment("aging");
      acknowledged.push({ atMs: performance.now(), count });
    }
  })();
  const nodes = cluster.file.nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`);
  for (let known = 0; known < 200; ) {
    const askedAtMs = performance.now();
    const { value, ageMs, node } = await client.getStale("aging");
    expect(nodes).toContain(node);
    if (ageMs === undefined) continue;
    known += 1;
    const least = acknowledged.findLast(({ atMs }) => atMs <= askedAtMs - ageMs)?.count ?? 0;
    expect(Number(value)).toBeGreaterThanOrEqual(least);
  }
  stopped = true;
  await writing;
  const newest = await client.getStale("aging", { ageMsMax: 0 });
  expect(newest).toMatchObject({ value: String(acknowledged.at(-1)?.count), ageMs: 0 });
});

test("a program that only knows forwarding ports works as well", async () => {
  await using other = await connect(
    `sherd://${cluster.file.nodes.map((node) => `${node.host}:${node.respPort}`).join()}`,
  );
  await other.put("through", "v");
  expect(await client.get("through")).toBe("v");
});

test("ioredis: scaleReads finds its way, also where every node leads something", async () => {
  const seeds = cluster.file.nodes.map(({ host, clusterPort }) => ({ host, port: clusterPort }));
  const ioredis = new Cluster(seeds, { scaleReads: "slave" });
  onTestFinished(() => ioredis.disconnect());
  await ioredis.set("replicated", "yes");
  // A follower may lag briefly.
  await expect.poll(() => ioredis.get("replicated")).toBe("yes");
});
