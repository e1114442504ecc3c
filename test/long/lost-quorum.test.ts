/**
 * A cluster that has lost two of three or three of five nodes is exported from its directories, and recovered in place.
 */
import { createHash, randomBytes } from "node:crypto";
import { cpSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SherdProcess, sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { isInRange } from "../../packages/server/src/core/base/index.ts";
import { slotOfKey } from "../../packages/server/src/core/execution/commands/index.ts";
import { allGroupsOf } from "../../packages/server/src/status/status-summary.ts";
import { TestCluster } from "../harness/cluster.ts";
import { waitUntilHealthy } from "../harness/members.ts";
import { eventually } from "../harness/wait.ts";

const KEYS = Array.from({ length: 300 }, (_, at) => `key:${at}`);
const WAIT_MS = 60_000;

function connect(cluster: TestCluster, name: string, password?: string): Redis {
  const { host, respPort: port } = cluster.node(name);
  const redis = new Redis({ host, port, protocol: 2, enableReadyCheck: false, retryStrategy: () => null, password });
  onTestFinished(() => redis.disconnect());
  return redis;
}

const httpOf = (cluster: TestCluster, name: string): string[] => ["--http-port", `${cluster.node(name).httpPort}`];

async function awaitListening(cluster: TestCluster, name: string): Promise<void> {
  await eventually(`${name} to listen`, WAIT_MS, () => fetch(`http://127.0.0.1:${cluster.node(name).httpPort}/status`));
}

async function awaitCaughtUp(cluster: TestCluster): Promise<void> {
  await eventually("all replicas to catch up", WAIT_MS, async () => {
    const groups = allGroupsOf(await cluster.status());
    return groups.every(({ replicas }) => replicas.every(({ lag }) => lag === 0)) || undefined;
  });
}

/** The name, time and content of everything in the directory. */
function fingerprintOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .sort()
    .map((name) => {
      const found = statSync(join(directory, name));
      const content = found.isFile() ? readFileSync(join(directory, name)) : "";
      return `${name} ${found.mtimeMs} ${createHash("sha1").update(content).digest("hex")}`;
    });
}

const keyLinesOf = (file: string): string[] =>
  readFileSync(file, "utf8")
    .split("\n")
    .filter((line) => line.startsWith('{"key"'))
    .sort();

async function writeAllTypes(redis: Redis): Promise<void> {
  const members = Array.from({ length: 2_000 }, (_, at) => `member:${at}`);
  await Promise.all([
    ...KEYS.map((key) => redis.set(key, `value of ${key}`)),
    redis.set("expiring", "soon", "EX", 3_600),
    redis.hset("hash", ...members.flatMap((member) => [member, member])),
    redis.rpush("list", ...members),
    redis.xadd("stream", "1-1", "field", "value"),
    redis.setrange("long", 200_000, "end"),
    redis.eval("redis.call('set', KEYS[1], redis.call('hlen', 'hash'))", 1, "scripted"),
    redis.script("LOAD", "return 42"),
  ]);
  await redis.multi().select(3).set("elsewhere", "3").select(0).exec();
}

/** Increments two keys of different shards in transactions until one fails. */
async function countUntilFailure(redis: Redis, onCount: (count: number) => void): Promise<Error> {
  for (;;) {
    try {
      const replies = await redis.multi().incr("{a}count").incr("{b}count").exec();
      onCount(replies?.[0]?.[1] as number);
    } catch (error) {
      return error as Error;
    }
  }
}

test("two of three nodes are lost under load: the third is exported and recovered, and the cluster grows back", async () => {
  const cluster = await TestCluster.start({ shards: 3 });
  const recover = (...args: string[]) => sherd("cluster", "recover", ...httpOf(cluster, "node-1"), ...args);
  const redis = connect(cluster, "node-1");
  await writeAllTypes(redis);
  await awaitCaughtUp(cluster);
  let counted = 0;
  const counting = countUntilFailure(connect(cluster, "node-1"), (count) => (counted = count));
  await expect.poll(() => counted, { timeout: WAIT_MS }).toBeGreaterThan(20);
  expect(await recover("--lost", "node-2")).toEqual({ code: 1, output: expect.stringContaining("node-2 is running") });
  const halt = (lost: readonly string[]) =>
    redis.call("CLUSTER", "RECOVER", "HALT", JSON.stringify({ number: 1, lost }));
  const others = (await cluster.status()).nodes.filter(({ name }) => name !== "node-1").map(({ id }) => id);
  await expect(halt([])).rejects.toThrow(/no node is named as lost/);
  await expect(halt(others)).rejects.toThrow(/is connected to node-/);
  await expect(halt(["f".repeat(40)])).rejects.toThrow(/no quorum is lost/);
  await Promise.all([cluster.kill("node-2"), cluster.kill("node-3")]);

  await expect(redis.get("key:1")).rejects.toThrow(/^CLUSTERDOWN .*sherd cluster recover/);
  expect((await sherd("status", ...httpOf(cluster, "node-1"))).output).toContain("sherd cluster recover --lost");
  const [directory, stopped] = [cluster.dataOf("node-1"), join(cluster.directory, "stopped.jsonl")];
  expect(await sherd("export", "--data", directory, stopped)).toMatchObject({
    code: 2,
    output: expect.stringMatching(/SHERD_DATA_IN_USE/),
  });
  await cluster.kill("node-1");
  await counting;
  const before = fingerprintOf(directory);
  const exported = await sherd("export", "--data", directory, stopped);
  expect(exported).toEqual({
    code: 0,
    output: expect.stringMatching(/exported 309 keys.*not a snapshot.*with 1 script/s),
  });
  expect(fingerprintOf(directory)).toEqual(before);

  // A node that starts without a quorum admits no client, except for the recovery.
  cluster.spawn("node-1");
  await awaitListening(cluster, "node-1");
  expect(await recover("--lost", "node-2")).toEqual({
    code: 1,
    output: expect.stringContaining("node-3 cannot be reached"),
  });
  const declined = await recover("--lost", "node-2,node-3");
  expect(declined).toEqual({
    code: 1,
    output: expect.stringMatching(/^1 +5461 +LOST +node-1 .*Nothing was changed/ms),
  });
  const recovered = await recover("--lost", "node-2,node-3", "--yes");
  expect(recovered).toEqual({ code: 0, output: expect.stringContaining("The cluster is recovered") });
  expect(recovered.output).not.toContain("are empty");
  expect(await recover("--lost", "node-2,node-3")).toEqual({
    code: 0,
    output: expect.stringContaining("nothing to recover"),
  });

  const running = join(cluster.directory, "running.jsonl");
  expect(await sherd("export", "--port", `${cluster.node("node-1").respPort}`, running)).toMatchObject({ code: 0 });
  expect(keyLinesOf(running)).toHaveLength(309);
  expect(keyLinesOf(stopped)).toEqual(keyLinesOf(running));
  const after = connect(cluster, "node-1");
  expect(await after.mget("key:7", "scripted")).toEqual(["value of key:7", "2000"]);
  expect(Number(await after.get("{a}count"))).toBeGreaterThan(0);
  await after.mset("{a}new", "1", "{b}new", "2");

  // Together, the two old directories have a quorum of the old cluster.
  const returned = ["node-2", "node-3"].map((name) => cluster.spawn(name));
  for (const { exited } of returned) expect(await exited).toMatchObject({ code: 3 });
  for (const name of ["node-2", "node-3"]) {
    expect(cluster.log(name)).toContain("SHERD_NODE_REMOVED");
    renameSync(cluster.dataOf(name), join(cluster.directory, `old-${name}`));
    cluster.spawn(name);
  }
  await waitUntilHealthy(cluster);
  await cluster.kill("node-1");
  const grown = connect(cluster, "node-2");
  const read = () => grown.mget("key:7", "{a}new", "{b}new").catch(String);
  await expect.poll(read, { timeout: WAIT_MS }).toEqual(["value of key:7", "1", "2"]);
});

test("three of five are lost: shards keep their quorum, lose it or vanish, and an interrupted command is repeated", async () => {
  const cluster = await TestCluster.start({ nodes: 5, shards: 5 });
  const redis = connect(cluster, "node-1");
  await Promise.all(KEYS.map((key) => redis.set(key, key)));
  await redis.function("LOAD", "#!lua name=lib\nredis.register_function('echo', function(keys) return keys[1] end)");
  await awaitCaughtUp(cluster);
  const { groups, nodes } = await cluster.status();
  // The replicas of one shard are lost together, so that this shard has no survivor.
  const lost = (groups[1]?.replicas ?? []).map(({ node }) => node);
  const [first, second] = cluster.names.filter((name) => !lost.includes(name)) as [string, string];
  const shards = groups.slice(1).map(({ group, slots, replicas }) => {
    const keys = KEYS.filter((key) => slots.some((range) => isInRange(range, slotOfKey(Buffer.from(key)))));
    return { group, keys, survivors: replicas.filter(({ node }) => !lost.includes(node)).length };
  });
  expect(new Set(shards.map(({ survivors }) => survivors))).toEqual(new Set([0, 1, 2]));
  await connect(cluster, first).acl("SETUSER", "default", "resetpass", ">secret");
  await expect.poll(() => connect(cluster, second).ping().catch(String)).toMatch(/NOAUTH/);
  await Promise.all(lost.map((name) => cluster.kill(name)));

  const intactKey = shards.find(({ survivors }) => survivors === 2)?.keys[0] as string;
  const write = () => connect(cluster, first, "secret").set(intactKey, intactKey).catch(String);
  await expect.poll(write, { timeout: WAIT_MS }).toBe("OK");
  const args = ["cluster", "recover", ...httpOf(cluster, first), "--password", "secret"];
  expect(await sherd(...args.slice(0, -2), "--lost", lost.join(), "--yes")).toMatchObject({
    code: 2,
    output: expect.stringMatching(/ADMITTED/),
  });

  // Recreates the state left by a recovery command that was killed after it had halted one node.
  const halt = JSON.stringify({
    number: 1,
    lost: nodes.filter(({ name }) => lost.includes(name)).map(({ id }) => id),
  });
  await connect(cluster, first, "secret").call("CLUSTER", "RECOVER", "HALT", halt);
  await cluster.restart(first);
  await awaitListening(cluster, first);
  expect(await write()).toMatch(/CLUSTERDOWN the node is halted/);
  expect(await sherd(...args, "--cancel")).toMatchObject({
    code: 0,
    output: expect.stringMatching(/No node is halted/),
  });
  await expect.poll(write, { timeout: WAIT_MS }).toBe("OK");

  const killed = new SherdProcess([...args, "--lost", lost.join(), "--yes"]);
  const isHalted = () => cluster.log(second).includes("halted for the recovery") || undefined;
  await eventually("the command to halt the nodes", WAIT_MS, isHalted);
  await killed.signal("SIGKILL");
  for (const { group, survivors } of shards) {
    const fate = ["LOST +NONE +0 +ALL KEYS", "LOST +node-\\d +\\d+ +writes after", "kept .* nothing"][survivors];
    expect(killed.output).toMatch(new RegExp(`^${group} +\\d+ +${fate}`, "m"));
  }
  await eventually("the repeated command to succeed", WAIT_MS, async () => {
    const { code, output } = await sherd(...args, "--lost", lost.join(), "--yes");
    if (code !== 0) throw new Error(output);
    return true;
  });

  const after = connect(cluster, second, "secret");
  for (const { keys, survivors } of shards)
    expect(await after.mget(keys)).toEqual(keys.map((key) => (survivors > 0 ? key : null)));
  for (const { keys } of shards) expect(await after.fcall("echo", 1, keys[0] as string)).toBe(keys[0]);
  await after.mset(KEYS.flatMap((key) => [key, "again"]));
  expect(await after.dbsize()).toBe(KEYS.length);

  // Each of the two directories alone may lack a shard, because the replicas are still being copied.
  await Promise.all([first, second].map((name) => cluster.kill(name)));
  const file = join(cluster.directory, "both.jsonl");
  const both = [first, second].flatMap((name) => ["--data", cluster.dataOf(name)]);
  expect(await sherd("export", ...both, "--users", file)).toMatchObject({
    code: 0,
    output: expect.stringMatching(/300 keys.*with 1 user/s),
  });
  expect(keyLinesOf(file).filter((line) => line.includes('"again"'))).toHaveLength(KEYS.length);
  expect(readFileSync(file, "utf8")).toContain("name=lib");
  const partial = await sherd("export", "--data", cluster.dataOf(lost[0] as string), file);
  expect(partial).toEqual({ code: 1, output: expect.stringMatching(/all keys of the slots \d+-.*is unchanged/s) });
});

/** Flips a bit of these bytes wherever a file of the directory has them. */
function corrupt(directory: string, value: Buffer): void {
  // Compression keeps random bytes as they are, but those at the ends may be part of a match.
  const bytes = value.subarray(8, -8);
  const changed = readdirSync(directory).filter((name) => {
    if (!statSync(join(directory, name)).isFile()) return false;
    const content = readFileSync(join(directory, name));
    const first = content.indexOf(bytes);
    for (let at = first; at >= 0; at = content.indexOf(bytes, at)) content[at] = (content[at] as number) ^ 1;
    if (first >= 0) writeFileSync(join(directory, name), content);
    return first >= 0;
  });
  expect(changed).not.toEqual([]);
}

test("a directory with a corrupt log, row or page is exported without those parts, which are named", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const [row, page, logged] = [randomBytes(200), randomBytes(200), randomBytes(200)];
  const redis = connect(cluster, "node-1");
  await Promise.all(KEYS.map((key) => redis.set(key, key.padEnd(200, key))));
  await redis.set("{a}row", row);
  await redis.rpush("list", ...KEYS, page, ...KEYS, ...KEYS);
  // The first stop flushes the rows, and the start after it moves them to an SSTable.
  await cluster.terminate("node-1");
  await cluster.startAll();
  const again = connect(cluster, "node-1");
  await again.set("logged", logged);
  await again.set("last", "write");
  await cluster.kill("node-1");

  let copies = 0;
  const exportWith = async (spoil: (directory: string) => void) => {
    const directory = join(cluster.directory, `copy-${(copies += 1)}`);
    cpSync(cluster.dataOf("node-1"), directory, { recursive: true, filter: (path) => !statSync(path).isSocket() });
    spoil(directory);
    const { code, output } = await sherd("export", "--data", directory, `${directory}.jsonl`);
    expect(code, output).toBeLessThan(2);
    return { code, output, lines: keyLinesOf(`${directory}.jsonl`).filter((line) => !line.includes('"leftOut"')) };
  };
  const whole = await exportWith(() => {});
  expect([whole.code, whole.lines.length]).toEqual([0, KEYS.length + 4]);
  const cases = [
    ["log", logged, "logged", /the latest writes of shard \d.*\.segment/],
    ["store", row, "{a}row", /corrupt|the keys in/],
    ["store", page, "list", /"list"/],
  ] as const;
  for (const [folder, bytes, key, named] of cases) {
    const { code, output, lines } = await exportWith((directory) => corrupt(join(directory, folder), bytes));
    expect({ code, output }).toEqual({ code: 1, output: expect.stringMatching(named) });
    expect(output).toContain("The export is incomplete");
    expect(whole.lines).toEqual(expect.arrayContaining(lines));
    expect(lines.filter((line) => line.startsWith(`{"key":"${key}"`))).toEqual([]);
    expect(lines.length, output).toBeGreaterThan(KEYS.length - 50);
  }
});

test("an export names a corrupt log even if it takes the shard from another directory", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const copyOfNode = async (name: string): Promise<string> => {
    await cluster.kill("node-1");
    const directory = join(cluster.directory, name);
    cpSync(cluster.dataOf("node-1"), directory, { recursive: true, filter: (path) => !statSync(path).isSocket() });
    return directory;
  };
  await connect(cluster, "node-1").set("early", "write");
  const lagging = await copyOfNode("lagging");
  await cluster.startAll();
  const [redis, logged] = [connect(cluster, "node-1"), randomBytes(200)];
  await redis.set("logged", logged);
  await redis.set("last", "write");
  const current = await copyOfNode("current");
  corrupt(join(current, "log"), logged);
  const file = join(cluster.directory, "export.jsonl");
  expect(await sherd("export", "--data", lagging, "--data", current, file)).toMatchObject({
    code: 1,
    output: expect.stringMatching(/writes of shard 1.*\.segment/),
  });
  expect(keyLinesOf(file)).toContain('{"key":"early","value":"write"}');
});
