/**
 * `sherd copy --follow` follows a Redis and a Redis Cluster under load, over TLS and across failovers while the copier
 * is killed, and both sides end with the same data.
 */
import { execFile, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ClusterConnections, RespConnection, RespError } from "@sherd/client";
import { freePorts, SherdProcess, sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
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
  await ask(node, "SHERD.EXPIRY RESUME");
});

type Source = Pick<RedisServer, "port">;

const copyArguments = (source: Source, options: readonly string[]): string[] =>
  ["copy", "--from", `127.0.0.1:${source.port}`, "--to", `127.0.0.1:${port}`, "--spool", spool].concat(options);
const copy = (source: Source, ...options: readonly string[]) => sherd(...copyArguments(source, options));
const exits = (code: number, output: RegExp) => ({ code, output: expect.stringMatching(output) });

function startCopier(source: Source, ...options: readonly string[]): SherdProcess {
  const copier = new SherdProcess(copyArguments(source, ["--follow", ...options]));
  onTestFinished(async () => void (await copier.signal("SIGKILL")));
  return copier;
}

async function whileCopying(copier: SherdProcess, isDone: () => Promise<boolean>): Promise<void> {
  await eventually("the copier", PATIENCE_MS, async () => !copier.running || (await isDone()) || undefined);
  expect(copier.running, copier.output).toBe(true);
}

const untilReply = (connection: RespConnection, line: string, wanted: RegExp): Promise<unknown> =>
  eventually(
    `${line} to show ${wanted}`,
    PATIENCE_MS,
    async () => wanted.test(String(await ask(connection, line))) || undefined,
  );

/** Resolves when the replica has all that the master has sent so far. */
async function untilReplicated(master: RedisServer, replica: RedisServer): Promise<void> {
  const offsetOf = async ({ connection }: RedisServer): Promise<number> =>
    Number(/master_repl_offset:(\d+)/.exec((await ask(connection, "INFO replication")) as string)?.[1]);
  await untilReply(replica.connection, "INFO replication", /master_link_status:up/);
  const goal = await offsetOf(master);
  await eventually("the replica", PATIENCE_MS, async () => (await offsetOf(replica)) >= goal || undefined);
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
    // A killed copier may leave a temporary key behind, which must expire.
    for (const key of (await ask(node, "KEYS *:sherd-staging:*")) as string[]) {
      expect(await ask(node, `PTTL ${key}`)).toBeGreaterThan(0);
      await ask(node, `DEL ${key}`);
    }
    expect(await contentsOf(port, [0, 1])).toEqual(await contentsOf(source.port, [0, 1]));
    expect(await copy(source, "--verify")).toMatchObject(exits(0, /Both sides are equal/));
    expect(await ask(control, "INFO stats")).toMatch(/sync_full:1\r/);
    expect(existsSync(spool)).toBe(false);
  },
);

test.each(REDIS_PROGRAMS)("--finish tells clients that delete keys of %s from keys that expire", async (program) => {
  const source = await startRedis(program, SOURCE_OPTIONS);
  const { connection } = source;
  const keys = Array.from({ length: 1_200 }, (_, n) => `doomed:${n}`);
  await connection.call(["MSET", ...keys.flatMap((key) => [key, "1"])]);
  // For a minute, a key and the only field of a hash expire every 100 ms. Redis 7.0 has no HPEXPIRE.
  const brief = (n: number) => [
    `SET brief:${n} 1 PX ${100 * n}`,
    `HSET h:${n} f 1`,
    `HPEXPIRE h:${n} ${100 * n} FIELDS 1 f`,
  ];
  await Promise.all(
    Array.from({ length: 600 }, (_, n) => brief(n + 1))
      .flat()
      .map((line) => connection.call(line.split(" "))),
  );
  const copier = startCopier(source);
  await whileCopying(copier, async () => /following/.test(copier.output));
  await copier.signal("SIGKILL");
  const deleting = setInterval(() => void connection.call(["DEL", keys.pop() ?? ""]), 100);
  const refused = await copy(source, "--finish").finally(() => clearInterval(deleting));
  expect(refused).toMatchObject(exits(2, /Clients still write/));
  expect(await copy(source, "--verify")).toMatchObject({ output: expect.stringMatching(/not ready for clients/) });
  expect(await copy(source, "--finish")).toMatchObject(exits(0, /finished/));
  expect(await ask(node, "KEYS doomed:*")).toHaveLength(keys.length);
});

test("a source is followed over TLS, and across failovers unless they lose writes that the target has", async () => {
  const authority = await TestAuthority.create();
  const { cert, key, ca } = await authority.issue("redis");
  const tls = ["--from-ca", ca, "--from-cert", cert, "--from-key", key];
  const servers: (RedisServer & { secure: Source })[] = [];
  for (const secure of await freePorts(4)) {
    const files = ["--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca];
    const options = [...SOURCE_OPTIONS, "--repl-backlog-size", "16kb", "--tls-port", String(secure), ...files];
    servers.push({ ...(await startRedis("redis-server", options)), secure: { port: secure } });
  }
  type Server = (typeof servers)[number];
  const [first, second, third, lagging] = servers as [Server, Server, Server, Server];
  const replicate = async (master: Server, replica: Server): Promise<void> => {
    await ask(replica.connection, `REPLICAOF 127.0.0.1 ${master.port}`);
    await untilReplicated(master, replica);
  };
  const followUntil = async (master: Server, count: string): Promise<string> => {
    const copier = startCopier(master.secure, ...tls);
    await whileCopying(copier, async () => /following/.test(copier.output) && (await ask(node, "GET n")) === count);
    await copier.signal("SIGKILL");
    return copier.output;
  };

  await ask(first.connection, "INCR n");
  await followUntil(first, "1");
  await ask(first.connection, "INCR n");
  await replicate(first, second);
  // A replica's backlog begins at its snapshot, so the copier must be beyond that.
  await followUntil(first, "2");
  await ask(first.connection, "INCR n");
  await untilReplicated(first, second);
  await ask(second.connection, "REPLICAOF NO ONE");
  await ask(second.connection, "INCR n");
  await followUntil(second, "4");
  expect(await ask(second.connection, "INFO stats")).toMatch(/sync_full:0\r/);

  await ask(second.connection, "INCR n");
  await replicate(second, third);
  await ask(third.connection, "REPLICAOF NO ONE");
  expect(await followUntil(third, "5")).toMatch(/all keys are copied again/);

  await replicate(third, lagging);
  await ask(lagging.connection, "REPLICAOF NO ONE");
  await ask(third.connection, "INCR n");
  await followUntil(third, "6");
  expect(await copy(lagging.secure, "--follow", ...tls)).toMatchObject(exits(2, /without the latest writes/));
  expect(await copy(third.secure, "--finish", ...tls)).toMatchObject(exits(0, /finished/));
  expect(await contentsOf(port)).toEqual(await contentsOf(third.port));
});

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

test.each(REDIS_PROGRAMS)(
  "%s is copied again after freeing its backlog, but not after copying another server",
  async (program) => {
    const source = await startRedis(program, [...SOURCE_OPTIONS, "--repl-backlog-ttl", "1"]);
    for (const count of ["1", "2"]) {
      await ask(source.connection, "INCR n");
      const copier = startCopier(source);
      await whileCopying(copier, async () => /following/.test(copier.output) && (await ask(node, "GET n")) === count);
      await copier.signal("SIGKILL");
      await untilReply(source.connection, "INFO replication", /repl_backlog_active:0/);
    }
    const empty = await startRedis(program, SOURCE_OPTIONS);
    await ask(source.connection, "CONFIG SET repl-backlog-ttl 3600");
    await ask(source.connection, `REPLICAOF 127.0.0.1 ${empty.port}`);
    await untilReplicated(empty, source);
    await ask(source.connection, "REPLICAOF NO ONE");
    expect(await copy(source, "--follow")).toMatchObject(exits(2, /cannot continue its earlier stream/));
    expect(await ask(node, "GET n")).toBe("2");
  },
);

test("--start-over deletes nothing if the target is the source, is its master, or cannot replay commands", async () => {
  const source = await startRedis("redis-server", SOURCE_OPTIONS);
  const replica = await startRedis("redis-server", [...SOURCE_OPTIONS, "--replicaof", "127.0.0.1", `${source.port}`]);
  const [bus] = await freePorts(1);
  const clustered = await startRedis("redis-server", ["--cluster-enabled", "yes", "--cluster-port", `${bus}`]);
  await ask(clustered.connection, "CLUSTER ADDSLOTSRANGE 0 16383");
  await untilReply(clustered.connection, "CLUSTER INFO", /cluster_state:ok/);
  await untilReplicated(source, replica);
  for (const [from, to, message] of [
    [source, clustered, /cannot replay commands/],
    [source, source, /is the source itself/],
    [replica, source, /is the source itself/],
  ] as const) {
    await ask(to.connection, "SET kept 1");
    const sides = ["--from", `127.0.0.1:${from.port}`, "--to", `127.0.0.1:${to.port}`];
    expect(await sherd("copy", ...sides, "--spool", spool, "--follow", "--start-over")).toMatchObject(
      exits(2, message),
    );
    expect(await ask(to.connection, "EXISTS kept")).toBe(1);
  }
});

test("each master of a Redis Cluster is followed, also across a failover, and a flush of one deletes only its keys", async () => {
  const buses = await freePorts(4);
  const masters: RedisServer[] = [];
  for (const bus of buses)
    masters.push(
      await startRedis("redis-server", [...SOURCE_OPTIONS, "--cluster-enabled", "yes", "--cluster-port", String(bus)]),
    );
  const replica = masters.pop() as RedisServer;
  await promisify(execFile)("redis-cli", [
    "--cluster",
    "create",
    ...masters.map((master) => `127.0.0.1:${master.port}`),
    "--cluster-yes",
  ]);
  for (const { connection } of masters) await untilReply(connection, "CLUSTER INFO", /cluster_state:ok/);
  const [first, failing] = masters as [RedisServer, RedisServer];
  const id = (await ask(failing.connection, "CLUSTER MYID")) as string;
  for (const [at, master] of masters.entries())
    await ask(replica.connection, `CLUSTER MEET 127.0.0.1 ${master.port} ${buses[at]}`);
  await untilReply(replica.connection, "CLUSTER INFO", /cluster_state:ok/);
  await ask(replica.connection, `CLUSTER REPLICATE ${id}`);
  await untilReplicated(failing, replica);
  const connections = new ClusterConnections({ seeds: [{ host: "127.0.0.1", port: first.port }] });
  onTestFinished(() => connections.destroy());
  const increment = (keys: number) =>
    Promise.all(Array.from({ length: keys }, (_, n) => connections.call(Buffer.from(`n:${n}`), ["INCR", `n:${n}`])));

  await increment(300);
  await ask(node, "SET old 1");
  await ask(failing.connection, "ACL SETUSER default -psync");
  expect(await copy(first, "--follow", "--start-over")).toMatchObject(exits(2, /refused PSYNC/));
  expect(await ask(node, "KEYS *")).toEqual(["old"]);
  await ask(failing.connection, "ACL SETUSER default +psync");
  const copier = startCopier(first, "--start-over");
  await whileCopying(copier, async () => Number(await ask(node, "DBSIZE")) >= 303);
  await increment(200);
  await ask(first.connection, "FLUSHALL");
  await untilReplicated(failing, replica);
  await expect(ask(failing.connection, "SHUTDOWN NOSAVE NOW")).rejects.toThrow();
  await ask(replica.connection, "CLUSTER FAILOVER TAKEOVER");
  masters[1] = replica;
  await untilReply(first.connection, "CLUSTER SLOTS", new RegExp(`5461,10922,127.0.0.1,${replica.port}`));
  await whileCopying(copier, async () => /connected again/.test(copier.output));
  await connections.refresh();
  await increment(100);
  await copier.signal("SIGKILL");
  await increment(50);
  expect(await copy(first, "--finish")).toMatchObject(exits(0, /finished/));
  expect(await contentsOf(port)).toEqual(
    Object.assign({}, ...(await Promise.all(masters.map((master) => contentsOf(master.port))))),
  );
  expect(await copy(first, "--verify")).toMatchObject(exits(0, /Both sides are equal/));
  expect(await ask(replica.connection, "INFO stats")).toMatch(/sync_full:0\r/);
  // A Redis Cluster has only database 0.
  await Promise.all(["SELECT 1", "SET stray 1"].map((line) => ask(node, line)));
  expect(await copy(first, "--verify")).toMatchObject(exits(1, /only in the target\): "stray" in database 1/));
});

test.each(REDIS_PROGRAMS)("FAILOVER and Sentinel promote the real replica of %s", async (program) => {
  const [first, second] = [await startRedis(program, SOURCE_OPTIONS), await startRedis(program, SOURCE_OPTIONS)];
  const followUntil = async (master: RedisServer, count: string): Promise<SherdProcess> => {
    const copier = startCopier(master);
    await whileCopying(copier, async () => /following/.test(copier.output));
    await ask(master.connection, "INCR n");
    await whileCopying(copier, async () => (await ask(node, "GET n")) === count);
    return copier;
  };
  // FAILOVER takes the first replica that has caught up, so the copier connects first.
  let copier = await followUntil(first, "1");
  await ask(second.connection, `REPLICAOF 127.0.0.1 ${first.port}`);
  await untilReplicated(first, second);
  await ask(first.connection, "INCR n");
  await untilReply(first.connection, "WAIT 2 1000", /^2$/);
  await ask(first.connection, "FAILOVER");
  await untilReply(second.connection, "ROLE", /^master/);
  await copier.signal("SIGKILL");
  copier = await followUntil(second, "3");
  await untilReplicated(second, first);

  const [sentinelPort] = (await freePorts(1)) as [number];
  const file = join(first.directory, "sentinel.conf");
  writeFileSync(file, `port ${sentinelPort}\nbind 127.0.0.1\nsentinel monitor source 127.0.0.1 ${second.port} 1\n`);
  const child = spawn(program, [file, "--sentinel"], { stdio: "ignore" });
  onTestFinished(() => void child.kill("SIGKILL"));
  const sentinel = await eventually("Sentinel", PATIENCE_MS, () =>
    RespConnection.open({ host: "127.0.0.1", port: sentinelPort }).catch(() => undefined),
  );
  onTestFinished(() => sentinel.destroy());
  await untilReply(sentinel, "SENTINEL REPLICAS source", /master-link-status,ok/);
  expect(await ask(sentinel, "SENTINEL FAILOVER source")).toBe("OK");
  await untilReply(sentinel, "SENTINEL GET-MASTER-ADDR-BY-NAME source", new RegExp(`,${first.port}$`));
  await copier.signal("SIGKILL");
});

test("an export of stopped nodes has the overdue keys and fields of a suspended database only", async () => {
  const own = await TestCluster.start();
  const connection = await RespConnection.open({ host: "127.0.0.1", port: own.firstNode.respPort });
  onTestFinished(() => connection.destroy());
  for (const line of [
    "SHERD.EXPIRY SUSPEND 0",
    "SET overdue 1 PXAT 1000",
    "HSETEX h PXAT 1000 FIELDS 1 late 1",
    "SWAPDB 0 1",
    "SET gone 1 PX 1",
  ])
    await ask(connection, line);
  await own.killAll();
  const file = join(own.directory, "export.jsonl");
  const directories = own.names.flatMap((name) => ["--data", own.dataOf(name)]);
  expect(await sherd("export", file, ...directories)).toMatchObject(exits(0, /suspended in database 1,/));
  const text = readFileSync(file, "utf8");
  for (const part of ['"expirySuspended":[1]', '"overdue"', '"late"']) expect(text).toContain(part);
  expect(text).not.toContain('"gone"');
});
