import { spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { encodeCommand, RespConnection } from "@sherd/client";
import { freePorts } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { redisVersion } from "../../../packages/server/src/core/execution/commands/testing/redis.ts";
import { backups } from "../../../packages/server/src/transfer/data/index.ts";
import { TestCluster } from "../cluster.ts";
import { ask } from "../contents.ts";
import { startRedis } from "../redis.ts";
import { clear, expectScript, exportedIn, fill, KEYS, type Server, send, stateOf } from "./data.ts";
import { FaultPlan } from "./plan.ts";
import { FaultRunner, type Scenario } from "./run.ts";

/** Scenarios that differ from another one only in their files do not fail the same requests again. */
const FILE_CALLS = /^(FileHandle )?\w+$/;

let sherd: Server;
let redis: Server;
let runner: FaultRunner;

const at = ({ port }: Server): string[] => ["--host", "127.0.0.1", "--port", `${port}`];
const copy = (from: Server, to: Server): string[] => [
  "copy",
  "--from",
  `127.0.0.1:${from.port}`,
  "--to",
  `127.0.0.1:${to.port}`,
];
const pathOf = (name: string): string => join(runner.directory, name);
const remove = (path: string): void => rmSync(path, { recursive: true, force: true });

async function serverOf({ firstNode: { host, respPort: port } }: TestCluster): Promise<Server> {
  return { port, connection: await RespConnection.open({ host, port }) };
}

/** Defines the tests of export, import, backup and copy under I/O faults. `isLong` adds those with a slow setup. */
export function testTransfers(faultsMax: number, isLong: boolean): void {
  describe.skipIf(redisVersion() === undefined)("when an I/O call fails", () => {
    let cluster: TestCluster;
    beforeAll(async () => {
      cluster = await TestCluster.shared({ nodes: 1, shards: 2 });
      sherd = await serverOf(cluster);
      await send(sherd, "ACL SETUSER scanner on >secret ~* +@all -sherd.snapshot");
    });
    afterAll(() => {
      sherd.connection.destroy();
      return cluster.dispose();
    });
    beforeEach(async () => {
      // Redis notices the end of a snapshot only at its next timer tick.
      redis = await startRedis("redis-server", ["--repl-diskless-sync-delay", "0", "--hz", "200"]);
      runner = new FaultRunner(faultsMax);
      await runner.network.add("redis", redis.port);
      for (const port of [sherd.port, cluster.firstNode.clusterPort]) await runner.network.add("sherd", port);
      await reset(sherd);
      await Promise.all([fill(sherd), fill(redis)]);
    });
    testExports();
    testBackups();
    testImports();
    testCopies();
    if (isLong) testFollowing();
    if (isLong) testOtherSources();
  });
}

async function reset(server: Server): Promise<void> {
  await clear(server);
  if (server === sherd) await send(sherd, "SHERD.EXPIRY RESUME");
}

/** The file must be the complete export. After a failure it may be the earlier file instead. */
async function exportTo(name: string, options: string[], calls = /./, keys = KEYS): Promise<void> {
  const file = name === "-" ? runner.stdout : pathOf(name);
  const args = ["export", name === "-" ? name : file, ...options];
  await runner.succeed(...args);
  const complete = await exportedIn(file);
  expect(complete.keys).toHaveLength(keys);
  const earlier = '{"format":"sherd-export","version":1}\n{"keys":0}\n';
  await runner.failEachCall({
    args,
    calls,
    cost: options.includes("--data") ? 8 : 1,
    always: /(HELLO|FUNCTION LIST) #0, ERR|^write(Sync)? #0, short|^write #1, error/,
    prepare: () => writeFileSync(file, earlier),
    async check({ code }) {
      expect(readdirSync(runner.directory).filter((one) => one.endsWith(".new"))).toEqual([]);
      if (code !== 0 && (name === "-" || readFileSync(file, "latin1") === earlier)) return;
      expect(await exportedIn(file)).toEqual(complete);
    },
  });
}

function testExports(): void {
  test("export of a snapshot", () => exportTo("file", [...at(sherd), "--users"]));
  test("export of sherd by SCAN", () =>
    exportTo("file", [...at(sherd), "--no-snapshot", "--user", "scanner", "--password", "secret"], /^sherd/));
  test("export of Redis", () => exportTo("file", [...at(redis), "--no-snapshot"]));
  test.each([
    ["file.gz", "--format=jsonl"],
    ...(spawnSync("xz", ["--version"]).status === 0 ? [["file.xz", "--format=jsonl"]] : []),
    ["file", "--format=rdb"],
    ["-", "--format=jsonl"],
    ["-", "--format=rdb"],
    ["-", "--compress=gzip"],
  ])("export %s %s", (name, option) => exportTo(name, [...at(sherd), option], FILE_CALLS));

  test.each(["jsonl", "rdb"])("an empty export as %s keeps the file that has keys", async (format) => {
    const file = pathOf("file");
    const args = ["export", file, "--format", format, ...at(sherd)];
    const files = (): string[] =>
      readdirSync(runner.directory)
        .filter((name) => name.startsWith("file"))
        .map(pathOf);
    await runner.succeed(...args);
    const earlier = readFileSync(file);
    await clear(sherd);
    expect((await runner.succeed(...args)).stderr).toContain(`${file}.before-`);
    expect((await runner.succeed(...args)).stderr).toBe("");
    expect(files()).toHaveLength(2);
    await runner.failEachCall({
      args,
      calls: FILE_CALLS,
      prepare() {
        files().forEach(remove);
        writeFileSync(file, earlier);
      },
      async check({ code }) {
        expect(existsSync(file) && files().some((path) => readFileSync(path).equals(earlier))).toBe(true);
        if (code === 0) expect((await exportedIn(file)).keys).toEqual([]);
      },
    });
  });
}

function testBackups(): void {
  test.each(["rotation", "a collapsed key count"])("backup with %s", async (what) => {
    const [earlier, directory] = [pathOf("earlier"), pathOf("backups")];
    for (const _ of [1, 2]) await runner.succeed("backup", earlier, ...at(sherd));
    const old = (await backups.backupsIn(earlier)).map((path) => join(directory, basename(path)));
    // The list stays, so the size of the files does not show the collapse.
    if (what !== "rotation") await send(sherd, "DEL a b stream", "SELECT 3", "FLUSHDB", "SELECT 0");
    await runner.succeed("export", pathOf("file"), ...at(sherd));
    const complete = await exportedIn(pathOf("file"));
    await runner.failEachCall({
      args: ["backup", directory, "--keep", "2", ...at(sherd)],
      calls: what === "rotation" ? /./ : /^(open|read|close)$/,
      ...(what !== "rotation" && { always: /^open / }),
      prepare() {
        remove(directory);
        cpSync(earlier, directory, { recursive: true });
      },
      async check({ code }) {
        const found = await backups.backupsIn(directory);
        await Promise.all(found.map((path) => backups.verifyBackup(path)));
        const added = found.find((path) => !old.includes(path));
        if (code === 0 || added !== undefined) expect(await exportedIn(added as string)).toEqual(complete);
        for (const path of added !== undefined && what === "rotation" ? old.slice(1) : old)
          expect(found).toContain(path);
      },
    });
  });

  test("backup --verify of a corrupt backup", async () => {
    const directory = pathOf("backups");
    for (const _ of [1, 2]) await runner.succeed("backup", directory, ...at(sherd));
    writeFileSync(`${(await backups.backupsIn(directory))[1]}.sha256`, "0".repeat(64));
    await neverSucceeds(["backup", directory, "--verify"]);
  });
}

const neverSucceeds = (args: string[], calls = /./): Promise<void> =>
  runner.failEachCall({ args, calls, code: 1, check: ({ code }) => expect(code).not.toBe(0) });

/** The target must get the state that the source has now. */
async function transfer(
  source: Server,
  target: Server,
  scenario: Omit<Scenario, "check">,
  hasScript = false,
): Promise<void> {
  const complete = await stateOf(source);
  await runner.failEachCall({
    async prepare() {
      await reset(target);
      if (hasScript) await send(target, "SCRIPT FLUSH");
    },
    ...scenario,
    async check({ code }) {
      if (code !== 0) return;
      expect(await stateOf(target)).toEqual(complete);
      if (hasScript) await expectScript(target);
      if (target === sherd) expect(await ask(sherd.connection, "SHERD.EXPIRY STATUS")).toEqual([]);
    },
  });
}

/** These commands give another result if one of them runs twice. */
const WRITES = ["MULTI", "INCR a", "RPUSH list last", "EXEC", "SELECT 3", "INCR c", "SELECT 0"];

function testImports(): void {
  test("import of an export", async () => {
    await runner.succeed("export", pathOf("file.gz"), ...at(sherd));
    await transfer(sherd, sherd, { args: ["import", pathOf("file.gz"), ...at(sherd)] }, true);
  });

  test.each([
    ["jsonl", "-"],
    ["rdb", "-"],
    ["rdb", "file"],
  ])("import of %s from %s", async (format, name) => {
    const stdin = pathOf("file");
    await runner.succeed("export", stdin, "--format", format, ...at(sherd));
    await transfer(
      sherd,
      redis,
      { args: ["import", name === "-" ? name : stdin, ...at(redis)], stdin, calls: FILE_CALLS },
      true,
    );
  });

  test("import of an append-only file that is truncated after it was checked", async () => {
    await clear(redis);
    const [file, command] = [pathOf("file"), encodeCommand(["INCR", "a"])];
    writeFileSync(file, Buffer.concat([command, command]));
    const plan = new FaultPlan();
    plan.next = (call) => void (call.endsWith("EXEC") && truncateSync(file, command.length));
    const { code, stderr } = await runner.run({ args: ["import", file, ...at(redis)] }, plan);
    expect([code, stderr]).toEqual([2, expect.stringContaining("has changed during the import")]);
  });

  test.each(["sherd", "Redis"])("import of an append-only directory into %s", async (name) => {
    await runner.succeed("export", pathOf("base"), "--format", "rdb", ...at(sherd));
    await send(sherd, ...WRITES);
    writeFileSync(pathOf("commands"), Buffer.concat(WRITES.map((line) => encodeCommand(line.split(" ")))));
    writeFileSync(pathOf("aof.manifest"), "file base seq 1 type b\nfile commands seq 1 type i\n");
    const [target, calls] = name === "sherd" ? [sherd, /^sherd/] : [redis, /./];
    await transfer(sherd, target, { args: ["import", runner.directory, ...at(target)], calls });
  });
}

function testCopies(): void {
  test("copy from sherd to Redis", () =>
    transfer(sherd, redis, { args: copy(sherd, redis), calls: /^redis|SCRIPTS|FUNCTION/ }, true));
  test("copy from Redis to sherd", () => transfer(redis, sherd, { args: copy(redis, sherd), calls: /^redis/ }));

  test("copy of a value that is read in parts and needs a temporary file", async () => {
    const target = await startRedis();
    await send(redis, "FLUSHALL", "SETRANGE large 9500000 end");
    await transfer(redis, target, {
      args: copy(redis, target),
      calls: /Sync$|WATCH|GETRANGE|STRLEN/,
      always: /^closeSync #0/,
      cost: 6,
    });
  });
  test("copy to a target that refuses libraries", async () => {
    await clear(redis);
    await send(redis, "ACL SETUSER default -function");
    expect((await runner.run({ args: copy(sherd, redis) })).code).toBe(1);
  });
  test.each([
    ["another value", "SET c other", /db3/],
    ["a key only in the target", "SET extra 1", /db3 (SELECT|SCAN|EXISTS)|INFO/],
    ["a missing library", "FUNCTION FLUSH", /FUNCTION|HELLO/],
  ])("copy --verify with %s", async (_, change, calls) => {
    const args = [...copy(redis, sherd), "--verify"];
    await runner.succeed(...args);
    await send(sherd, "SELECT 3", change, "SELECT 0");
    await neverSucceeds(args, calls);
  });
}

function testFollowing(): void {
  const args = (mode: string): string[] => [...copy(redis, sherd), mode, "--spool", pathOf("spool")];
  /** Writes to the source when the snapshot is loaded, and stops the copier when those writes have arrived. */
  const meanwhile = async (isRunning: () => boolean): Promise<void> => {
    const others = process.listeners("SIGTERM");
    const arrival = async (value: unknown): Promise<unknown> =>
      vi.waitUntil(async () => !isRunning() || (await ask(sherd.connection, "GET a")) === value, {
        interval: 5,
        timeout: 20_000,
      });
    try {
      await arrival(await ask(redis.connection, "GET a"));
      await send(redis, ...WRITES);
      await arrival(await ask(redis.connection, "GET a"));
    } finally {
      for (const listener of process.listeners("SIGTERM")) if (!others.includes(listener)) listener("SIGTERM");
    }
  };
  const prepare = async (): Promise<void> => {
    remove(pathOf("spool"));
    await reset(sherd);
  };
  /** The end of a real process releases its lock. */
  const unlock = (): void => remove(pathOf("spool/lock"));
  const follow = async (): Promise<void> =>
    expect(await runner.run({ args: args("--follow"), meanwhile })).toMatchObject({ code: 0 });
  // The import of an append-only file sends the other requests to the target too.
  const calls = /^(?!sherd)|EXEC|EXPIRY|INFO/;

  test("copy --follow, which can then be continued", () =>
    runner.failEachCall({
      args: args("--follow"),
      calls,
      cost: 6,
      prepare,
      meanwhile,
      async check({ code }) {
        unlock();
        if (code !== 0) await follow();
        await runner.succeed(...args("--finish"));
        expect(await stateOf(sherd)).toEqual(await stateOf(redis));
      },
    }));

  test("copy --finish", () =>
    runner.failEachCall({
      args: args("--finish"),
      calls,
      cost: 6,
      async prepare() {
        await prepare();
        await follow();
        await send(redis, ...WRITES);
      },
      async check({ code }) {
        unlock();
        if (code !== 0) await runner.run({ args: args("--finish") });
        expect(await stateOf(sherd)).toEqual(await stateOf(redis));
        expect(await ask(sherd.connection, "SHERD.EXPIRY STATUS")).toEqual([]);
      },
    }));
}

function testOtherSources(): void {
  test("export of a Redis Cluster", async () => {
    const masters: Server[] = [];
    const busPorts = await freePorts(2);
    for (const [index, slots] of ["0 8191", "8192 16383"].entries()) {
      const master = await startRedis("redis-server", [
        "--cluster-enabled",
        "yes",
        "--cluster-port",
        `${busPorts[index]}`,
      ]);
      await runner.network.add(`master${index}`, master.port);
      await send(master, `CLUSTER ADDSLOTSRANGE ${slots}`);
      masters.push(master);
    }
    const [first, second] = masters as [Server, Server];
    await send(first, `CLUSTER MEET 127.0.0.1 ${second.port} ${busPorts[1]}`);
    for (const { connection } of masters)
      await expect.poll(() => ask(connection, "CLUSTER INFO")).toContain("state:ok");
    await Promise.all([send(first, "SET b 1"), send(second, "SET a 1")]);
    await exportTo("file", [...at(first), "--no-snapshot"], /^master/, 2);
  });

  test("export of a stopped node", async () => {
    const cluster = await TestCluster.start({ nodes: 1, shards: 2, data: pathOf("data") });
    const node = await serverOf(cluster);
    await fill(node).finally(() => node.connection.destroy());
    await cluster.killAll();
    await exportTo("file", ["--data", cluster.dataOf("node-1")], /Sync$/);
  });
}
