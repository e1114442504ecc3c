import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ClusterConnections, RespConnection, RespError } from "@sherd/client";
import { freePorts, SherdProcess, sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { REDIS_PROGRAMS, type RedisServer, startRedis } from "../harness/redis.ts";
import { eventually } from "../harness/wait.ts";

const PATIENCE_MS = 120_000;
const RENEWED_TTL_MS = 4_000;
const SOURCE_OPTIONS = ["--repl-backlog-size", "64mb", "--repl-diskless-sync-delay", "0"];

let cluster: TestCluster;
let port = 0;
let node: RespConnection;
let spool = "";

beforeAll(async () => {
  cluster = await TestCluster.shared();
  port = cluster.node("node-1").respPort;
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  node = await RespConnection.open({ host: "127.0.0.1", port });
  const directory = mkdtempSync(join(tmpdir(), "sherd-follow-"));
  spool = join(directory, "spool");
  onTestFinished(() => {
    node.destroy();
    rmSync(directory, { recursive: true });
  });
  await ask(node, "FLUSHALL");
});

const copyArguments = (source: RedisServer, options: readonly string[]): string[] =>
  ["copy", "--from", `127.0.0.1:${source.port}`, "--to", `127.0.0.1:${port}`, "--spool", spool].concat(options);
const copy = (source: RedisServer, ...options: readonly string[]) => sherd(...copyArguments(source, options));
const exits = (code: number, output: RegExp) => ({ code, output: expect.stringMatching(output) });

function startCopier(source: RedisServer, ...options: readonly string[]): SherdProcess {
  const copier = new SherdProcess(copyArguments(source, ["--follow", ...options]));
  onTestFinished(async () => void (await copier.signal("SIGKILL")));
  return copier;
}

async function whileCopying(copier: SherdProcess, isDone: () => Promise<boolean>): Promise<void> {
  await eventually("the copier", PATIENCE_MS, async () => !copier.running || (await isDone()) || undefined);
  expect(copier.running, copier.output).toBe(true);
}

const SCRIPT =
  "redis.call('incrby', KEYS[1], -3) redis.call('incrby', KEYS[2], 3) return redis.call('rpush', KEYS[3], redis.call('time')[2])";

/** Commands that are not idempotent, that use several keys, and that the source logs in another form. */
const roundOf = (n: number): string[][] => [
  ...[
    "INCR rounds",
    `PEXPIRE renewed ${RENEWED_TTL_MS}`,
    `APPEND log:${n % 7} ${n},`,
    `INCRBYFLOAT float:${n % 3} 0.25`,
    `SET brief:${n % 50} ${n} PX ${20 + (n % 200)}`,
    `HINCRBY session:${n % 5} hits 1`,
    `EXPIRE session:${n % 5} 3600`,
    `HEXPIRE session:${n % 5} 1800 FIELDS 1 hits`,
    `HINCRBYFLOAT session:${n % 5} hits 1`,
    `SADD pool ${n} x${n}`,
    "SPOP pool",
    `ZINCRBY scores 1.5 player${n % 11}`,
    "ZUNIONSTORE totals 2 totals scores",
    `PFADD visitors ${n}`,
    `LPUSH jobs ${n} ${n}`,
    "BLMOVE jobs done RIGHT LEFT 1",
    `XADD events MAXLEN ~ 150 * n ${n}`,
    `XREADGROUP GROUP workers w${n % 2} COUNT 1 STREAMS events >`,
    "MULTI",
    "SELECT 1",
    `INCRBY other:${n % 4} 2`,
    "SELECT 0",
    "INCR pairs",
    "EXEC",
    `COPY pairs moved:${n % 9} REPLACE`,
    `MOVE moved:${n % 9} 1`,
  ].map((line) => line.split(" ")),
  ["EVAL", SCRIPT, "3", `account:${n % 10}`, `account:${(n + 3) % 10}`, "transfers"],
];

function startLoad(connection: RespConnection): () => Promise<void> {
  let isRunning = true;
  const running = (async () => {
    for (let n = 0; isRunning; n += 1) {
      const replies = await Promise.all(roundOf(n).map((command) => connection.call(command)));
      // Redis 7.0 has no HEXPIRE.
      expect(replies.filter((reply) => reply instanceof RespError && !/HEXPIRE/.test(reply.message))).toEqual([]);
      await sleep(20);
    }
  })();
  return () => {
    isRunning = false;
    return running;
  };
}

test.each(REDIS_PROGRAMS)(
  "%s is followed under load while the copier is killed twice, and both sides end equal",
  async (program) => {
    const source = await startRedis(program, [
      ...SOURCE_OPTIONS,
      "--repl-diskless-sync",
      program === "redis-server" ? "no" : "yes",
    ]);
    const control = await RespConnection.open({ host: "127.0.0.1", port: source.port });
    onTestFinished(() => control.destroy());
    await Promise.all(Array.from({ length: 1_000 }, (_, n) => ask(control, `SET old:${n} ${n} EX ${3_600 + n}`)));
    await ask(control, "XGROUP CREATE events workers $ MKSTREAM");
    await ask(control, "SET renewed yes");
    const stopLoad = startLoad(source.connection);
    const advances = async (copier: SherdProcess): Promise<void> => {
      const goal = Number(await ask(control, "GET rounds")) + 20;
      await whileCopying(copier, async () => Number(await ask(node, "GET rounds")) >= goal);
    };

    let copier = startCopier(source);
    await advances(copier);
    await copier.signal("SIGKILL");
    // Meanwhile the last TTL of `renewed` that the target knows of passes.
    await sleep(RENEWED_TTL_MS);

    copier = startCopier(source);
    await advances(copier);
    await ask(control, "CLIENT KILL TYPE replica");
    await control.call([
      "FUNCTION",
      "LOAD",
      "#!lua name=later\nredis.register_function('later', function() return 1 end)",
    ]);
    await control.call(["RESTORE", "restored", "3600000", (await control.call(["DUMP", "session:1"])) as Uint8Array]);
    await advances(copier);
    await copier.signal("SIGKILL");
    rmSync(spool, { recursive: true });

    expect(await copy(source, "--finish")).toMatchObject(exits(2, /Clients still write/));
    copier = startCopier(source);
    await advances(copier);
    await stopLoad();
    await ask(control, "EXPIRE renewed 3600");
    await whileCopying(copier, async () => (await ask(control, "WAIT 1 100")) === 1);
    expect((await copier.signal("SIGINT")).code, copier.output).toBe(0);
    expect(await copy(source, "--finish")).toMatchObject(exits(0, /finished/));
    expect(await contentsOf(port, [0, 1])).toEqual(await contentsOf(source.port, [0, 1]));
    expect(await copy(source, "--verify")).toMatchObject(exits(0, /Both sides are equal/));
    expect(await ask(control, "INFO stats")).toMatch(/sync_full:1\r/);
    expect(existsSync(spool)).toBe(false);
  },
);

test("a gap beyond the backlog leads to a new copy, but another history does not touch the target", async () => {
  const source = await startRedis("redis-server", [...SOURCE_OPTIONS, "--repl-backlog-size", "16kb"]);
  await ask(node, "SET foreign 1");
  expect(await copy(source, "--follow")).toMatchObject(exits(2, /must be empty/));
  await ask(source.connection, "MSET kept 1 deleted 1");
  let copier = startCopier(source, "--start-over");
  await ask(source.connection, "SET kept 2 EX 3600");
  await whileCopying(copier, async () => /following/.test(copier.output));
  await copier.signal("SIGKILL");
  await ask(source.connection, "DEL deleted");
  for (let n = 0; n < 50; n += 1) await ask(source.connection, `SET filler ${"x".repeat(10_000)}`);
  copier = startCopier(source);
  await whileCopying(copier, async () => /copied again[^]*following/.test(copier.output));
  await copier.signal("SIGKILL");
  const expected = await contentsOf(source.port);

  const restarted = await startRedis("redis-server", SOURCE_OPTIONS);
  expect(await copy(restarted, "--follow")).toMatchObject(exits(2, /cannot continue its earlier stream/));
  expect(await copy(restarted, "--finish", "--without-source")).toMatchObject(exits(0, /finished/));
  expect(await contentsOf(port)).toEqual(expected);

  await Promise.all(["PERSIST kept", "APPEND filler y", "SET extra 1"].map((line) => ask(node, line)));
  await ask(source.connection, "SET absent 1");
  const { code, output } = await copy(source, "--verify");
  expect(code).toBe(1);
  for (const line of [
    'TTL): "kept"',
    'value): "filler"',
    'only in the target): "extra"',
    'missing from the target): "absent"',
  ])
    expect(output).toContain(line);
});

test("each master of a Redis Cluster is followed, and a flush of one deletes only its keys", async () => {
  const masters: RedisServer[] = [];
  for (const bus of await freePorts(3))
    masters.push(
      await startRedis("redis-server", [...SOURCE_OPTIONS, "--cluster-enabled", "yes", "--cluster-port", String(bus)]),
    );
  await promisify(execFile)("redis-cli", [
    "--cluster",
    "create",
    ...masters.map((master) => `127.0.0.1:${master.port}`),
    "--cluster-yes",
  ]);
  for (const { connection } of masters)
    await eventually(
      "the cluster",
      PATIENCE_MS,
      async () => /cluster_state:ok/.test((await ask(connection, "CLUSTER INFO")) as string) || undefined,
    );
  const [first] = masters as [RedisServer];
  const connections = new ClusterConnections({ seeds: [{ host: "127.0.0.1", port: first.port }] });
  onTestFinished(() => connections.destroy());
  const increment = (keys: number) =>
    Promise.all(Array.from({ length: keys }, (_, n) => connections.call(Buffer.from(`n:${n}`), ["INCR", `n:${n}`])));

  await increment(300);
  const copier = startCopier(first);
  await whileCopying(copier, async () => Number(await ask(node, "DBSIZE")) >= 303);
  await increment(200);
  await ask(first.connection, "FLUSHALL");
  await increment(100);
  await copier.signal("SIGKILL");
  await increment(50);
  expect(await copy(first, "--finish")).toMatchObject(exits(0, /finished/));
  expect(await contentsOf(port)).toEqual(
    Object.assign({}, ...(await Promise.all(masters.map((master) => contentsOf(master.port))))),
  );
  expect(await copy(first, "--verify")).toMatchObject(exits(0, /Both sides are equal/));
});
