import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { SherdProcess, sherd } from "@sherd/testkit";
import type { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { LEVEL_NEWEST } from "../../packages/server/src/core/base/index.ts";
import { newDirectory } from "../harness/directory.ts";
import { writeEveryType } from "../harness/every-type.ts";
import { type Answer, type SingleNode, startSingleNode } from "../harness/single-node.ts";
import { eventually } from "../harness/wait.ts";

const FILE = `test/e2e/data/level-${LEVEL_NEWEST}.tar.gz`;
/** No recorded key may expire while tests still use the file. */
const FAR_MS = Date.UTC(2200, 0);
const DATABASES = [0, 1, 2, 5];
const NUMBERS = Array.from({ length: 200 }, (_, at) => `${at}`);
const LIBRARY = "#!lua name=frozen\nredis.register_function('answer', function() return 42 end)";
/** They ask for no scores that depend on how the documents are divided among shards. */
const SEARCHES: readonly Answer["command"][] = [
  ...["@t:{odd} @n:[5 +inf]", "@s:runs", '"running dogs"', "@g:[3 0 200 km]"].map((query): Answer["command"] => [
    "ft.search",
    "frozen",
    query,
    "sortby",
    "n",
    "return",
    "2",
    "t",
    "s",
  ]),
  ["ft.search", "frozen", "*=>[KNN 3 @v $v]", "params", "2", "v", "AAAA", "sortby", "n", "nocontent", "dialect", "2"],
  ["ft.search", "live", "@t:{y}", "sortby", "n"],
  ["ft.search", "scored", "word", "scorer", "docscore", "withscores", "nocontent"],
  ["ft._list"],
];

async function send(redis: Redis, ...lines: readonly string[]): Promise<void> {
  for (const line of lines) await redis.call(...(line.split(" ") as [string]));
}

async function succeed(...args: readonly string[]): Promise<void> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
}

async function fill(redis: Redis, database: number): Promise<void> {
  const connection = await RespConnection.open({ host: "127.0.0.1", port: redis.options.port as number });
  await connection.call(["SELECT", `${database}`]);
  await writeEveryType(connection, 400, FAR_MS);
  connection.close();
  await send(
    redis,
    `select ${database}`,
    `json.set json:large $ ${JSON.stringify(NUMBERS.map((id) => ({ id, text: "é".repeat(100) })))}`,
    "json.set json:large $[7].id 2.50",
    `json.set json:chunked $ ${JSON.stringify(NUMBERS.map((id) => ({ id, text: "x".repeat(500) })))}`,
    "json.arrinsert json:chunked $ 100 true",
    "setrange string:sparse 3000000 x",
    "bf.reserve bloom:scaled 0.01 10",
    `bf.madd bloom:scaled ${NUMBERS.slice(100).join(" ")}`,
    "bf.insert bloom:sparse capacity 1000000 items 7",
    // The keys `a` and `b` are in different shards.
    'json.mset {a}json $ [{"id":1},{"id":2}] {b}json $ [{"t":["x","y"]},{"t":["x"]}]',
    "copy bloom:scaled {a}bloom",
    "copy {a}bloom {b}bloom",
  );
}

/** So many documents make the shards write segments. Most are deleted again, which keeps the answers small. */
async function createIndex(redis: Redis): Promise<void> {
  const vector = "v vector flat 6 type float32 dim 1 distance_metric l2";
  await send(redis, `ft.create frozen prefix 1 indexed: schema t tag n numeric sortable s text g geo ${vector}`);
  const keys = Array.from({ length: 30_000 }, (_, at) => `indexed:${at}`);
  const fieldsOf = (at: number) => ({
    t: at % 2 === 0 ? "even" : "odd",
    n: at,
    ...(at < 20 && { s: at % 3 === 0 ? "running dogs" : "dogs run", g: `${at},0`, v: Buffer.of(0, 0, at, 0x41) }),
  });
  await Promise.all(keys.map((key, at) => redis.hset(key, fieldsOf(at))));
  await send(redis, "ft.search frozen * limit 0 0");
  await redis.del(keys.slice(20));
}

/** These changes of definitions and documents, and a numbered message, are in the archive's segments. */
async function changeIndexes(redis: Redis): Promise<void> {
  await send(
    redis,
    "select 0",
    'json.mset {a}doc $ {"n":1,"t":["x","y"]} {b}doc $ {"n":2,"t":["y"]}',
    "ft.create documents on json prefix 2 {a}doc {b}doc schema $.n as n numeric",
    "ft.alter documents schema add $.t[*] as t tag",
    "ft.aliasadd live documents",
    "ft.create scored prefix 1 scored: score_field rank schema s text",
    "hset scored:1 s word rank 0.25",
    "ft.create dropped schema t tag",
    "ft.dropindex dropped",
    "hset indexed:6 t odd",
  );
  await redis.eval("redis.call('mset', KEYS[1], 1, KEYS[2], 1) redis.call('publish', 'c', 'm')", 2, "{a}m", "{b}m");
}

/** Level 4 misreads these filters, and a later level may refuse them. */
async function useFilters(redis: Redis): Promise<void> {
  const script = "redis.call('set', KEYS[1] .. ':reply', cjson.encode(redis.pcall('json.del', KEYS[1], ARGV[1])))";
  await redis.eval(script, 1, "{a}json", "$[?(@.id%2!=0)]");
  await redis.eval(script, 1, "{b}json", '$[?(@.t[*]=="x")]');
}

/** Up to level 5, the stored text ends in zeros. The sorted set does not stay, because a later level reads it otherwise. */
async function storeScore(redis: Redis): Promise<void> {
  await redis.zadd("score", "1152921504606846976", "m");
  await redis.eval("redis.call('set', KEYS[1], redis.call('zscore', KEYS[1], 'm'))", 1, "score");
}

/** From level 9 on, a script gets a distinct time and a real count of subscribers, and infinity times 0 is no longer 0. */
async function useLevel9(redis: Redis): Promise<void> {
  const subscriber = redis.duplicate();
  await subscriber.subscribe("counted");
  const time = "for _, key in ipairs(KEYS) do redis.call('rpush', key, table.concat(redis.call('time'), ' ')) end";
  await redis.eval(time, 1, "{a}times");
  await redis.eval(time, 2, "{a}times", "{b}times");
  await redis.eval("redis.call('set', KEYS[1], redis.call('publish', 'counted', 'm'))", 1, "{a}count");
  expect(await redis.get("{a}count")).toBe("1");
  subscriber.disconnect();
  await send(redis, "zadd {a}one 5 m", "zadd {a}two inf m 1 n", "zinterstore {a}both 2 {a}one {a}two weights 1 0");
}

/** A lifted fence leaves a row in each shard. */
async function fenceAndOpen(redis: Redis): Promise<void> {
  await send(redis, "sherd.standby fence");
  await expect(redis.set("fenced", "x")).rejects.toThrow("READONLY");
  await send(redis, "config set read-only no");
}

/** The settings stay in the cluster map, and the log has a script that asks for pages. */
async function scanInPages(redis: Redis): Promise<void> {
  await send(redis, "config set paged-scans yes", "config set replica-copy-rate 50mb");
  await redis.eval("redis.call('set', KEYS[1], #redis.call('scan', 0)[2])", 1, "scanned");
}

async function exceedCeiling(redis: Redis): Promise<void> {
  await redis.select(2);
  await Promise.all(NUMBERS.slice(0, 40).map((id) => redis.set(`cache:${id}`, "x".repeat(10_000), "PXAT", FAR_MS)));
  await send(redis, "set {a}old 1", "config set max-data-size 1mb");
  await expect.poll(() => redis.set("probe", "x").catch(String)).toContain("OOM");
  await expect(redis.eval("redis.call('set', KEYS[1], 1)", 1, "{a}refused")).rejects.toThrow("OOM");
  await redis.eval("redis.call('del', KEYS[1]) redis.pcall('set', KEYS[2], 1)", 2, "{a}old", "{a}new");
  await send(redis, "config set maxmemory-policy volatile-ttl");
  await expect.poll(() => redis.info("stats")).toMatch(/evicted_keys:[1-9]/);
  await send(redis, "config set max-data-size 1gb");
  await expect.poll(() => redis.set("probe", "x").catch(String)).toBe("OK");
}

/** Reads whose replies do not depend on the time, or on a cluster's hash seeds. */
async function readsOf(redis: Redis, key: string): Promise<Answer["command"][]> {
  const type = await redis.type(key);
  const fields = type === "hash" ? await redis.hkeys(key) : [];
  const reads: Record<string, Answer["command"][]> = {
    // A name that is not UTF-8 cannot be stored in JSON. DBSIZE counts its key.
    none: [],
    string: [["eval_ro", "return redis.sha1hex(redis.call('get', KEYS[1]))", "1", key]],
    list: [["lrange", key, "0", "-1"]],
    set: [["sort_ro", key, "alpha"]],
    zset: [["zrange", key, "0", "-1", "withscores"]],
    hash: [
      [fields.length > 3 ? "hlen" : "hkeys", key],
      ["hmget", key, ...fields],
      ["hpexpiretime", key, "fields", `${fields.length}`, ...fields],
    ],
    stream: [
      ["xrange", key, "-", "+"],
      ["xinfo", "groups", key],
    ],
    "ReJSON-RL": [["json.get", key]],
    "MBbloom--": [
      ["bf.debug", key],
      ["bf.mexists", key, ...NUMBERS],
    ],
  };
  const found = reads[type];
  if (found === undefined) throw new Error(`Add the reads of the type ${type}.`);
  return [["pexpiretime", key], ...found];
}

async function answersOf(redis: Redis): Promise<Answer[]> {
  const answers: Answer[] = [];
  for (const database of DATABASES) {
    await redis.select(database);
    const commands: Answer["command"][] = [["dbsize"], ["fcall", "answer", "0"]];
    if (database === 0) commands.push(...SEARCHES);
    for (const key of await redis.keys("*")) commands.push(...(await readsOf(redis, key)));
    for (const command of commands) answers.push({ database, command, reply: await redis.call(...command) });
  }
  return answers;
}

/** Returns a restorable time after the call. */
function archivedTime({ httpPort }: SingleNode): Promise<string> {
  const nowMs = Date.now();
  return eventually("the archive to catch up", 60_000, async () => {
    const response = await fetch(`http://127.0.0.1:${httpPort}/status`);
    const { restorableToMs = 0 } = (await response.json()) as { restorableToMs?: number };
    return restorableToMs > nowMs ? new Date(restorableToMs).toISOString() : undefined;
  });
}

/** The launcher is paused first, so that it neither restarts the node nor lets it shut down. */
async function kill({ launcher, redis }: SingleNode): Promise<void> {
  const pid = Number(/process_id:(\d+)/.exec(await redis.info("server"))?.[1]);
  expect(pid).toBeGreaterThan(1);
  redis.disconnect();
  process.kill(launcher.pid, "SIGSTOP");
  process.kill(pid, "SIGKILL");
  await launcher.signal("SIGKILL");
}

test.skipIf(existsSync(FILE))(`records ${FILE}`, async () => {
  const directory = newDirectory();
  const save = (name: string, value: unknown): void => writeFileSync(join(directory, name), JSON.stringify(value));
  const node = await startSingleNode(join(directory, "data"), "--nodes", "1", "--shards", "2");
  const { redis } = node;
  const [resp, http] = [
    ["--users", "--port", `${redis.options.port}`],
    ["--http-port", `${node.httpPort}`],
  ];
  await fill(redis, 0);
  await redis.call("function", "load", LIBRARY);
  await createIndex(redis);
  await send(redis, "acl setuser reader on >secret ~* +@read", `set padding ${"x".repeat(700_000)}`);
  await succeed("cluster", "compact", ...http);

  // All later writes are in the archive's segments, so a restore has to replay them.
  const archiver = new SherdProcess(["backup", join(directory, "continuous"), "--follow", ...resp]);
  onTestFinished(async () => void (await archiver.signal("SIGKILL")));
  await archivedTime(node);
  await exceedCeiling(redis);
  await fenceAndOpen(redis);
  await scanInPages(redis);
  await changeIndexes(redis);
  await fill(redis, 1);
  await succeed("cluster", "reshard", "--shards", "3", "--wait", ...http);
  await succeed("cluster", "verify", ...http);
  save("earlier.json", { answers: await answersOf(redis), time: await archivedTime(node) });
  await send(redis, "select 5", "mset a 1 b 2", "flushdb", "swapdb 1 5");
  // This write is too large for one entry.
  await send(redis, `set staged ${"x".repeat(9_000_000)}`, "copy hash:large {a}hash", "rename {a}hash {b}hash");
  await useFilters(redis);
  await storeScore(redis);
  await useLevel9(redis);
  save("answers.json", await answersOf(redis));
  await succeed("backup", join(directory, "backups"), ...resp);
  await archivedTime(node);
  expect(await archiver.signal("SIGTERM")).toMatchObject({ code: 0 });
  await succeed("backup", join(directory, "continuous"), "--verify");

  // A restart must replay these entries, whatever the store has flushed so far.
  await send(redis, "select 0", "hset indexed:8 t odd", "del indexed:9");
  await useFilters(redis);
  await storeScore(redis);
  await useLevel9(redis);
  save("last.json", await answersOf(redis));
  await kill(node);
  const names = ["data", "continuous", "backups", "earlier.json", "answers.json", "last.json"];
  execFileSync("tar", ["czf", FILE, "--exclude=logs", "--exclude=lock/*", "-C", directory, ...names]);
});
