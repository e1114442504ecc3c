/**
 * RDB and append-only files, `redis-cli --rdb` and MIGRATE keep all data. `SHERD_TEST_RDB_SAMPLES` names a directory of
 * further files, and `SHERD_TEST_REDIS` a further server, also for `follow`.
 */
import { execFile, spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { RespConnection, RespError } from "@sherd/client";
import { SHERD_CLI, sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { KEY_BYTES_MAX } from "../../packages/server/src/core/base/index.ts";
import { bytesFrom } from "../../packages/server/src/core/rdb/testing/payloads.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { REDIS_PROGRAMS, type RedisServer, startRedis } from "../harness/redis.ts";
import { eventually } from "../harness/wait.ts";

const DATABASES = [0, 1, 2];
const FAR_MS = Date.now() + 86_400_000;
const LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)";
const run = promisify(execFile);

let cluster: TestCluster;
let port = 0;
let node: RespConnection;
let directory = "";

beforeAll(async () => {
  cluster = await TestCluster.shared();
  port = cluster.node("node-1").respPort;
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  node = await RespConnection.open({ host: "127.0.0.1", port });
  directory = mkdtempSync(join(tmpdir(), "sherd-rdb-"));
  onTestFinished(() => {
    node.destroy();
    rmSync(directory, { recursive: true });
  });
  await ask(node, "FLUSHALL");
  await ask(node, "FUNCTION FLUSH");
});

const onCluster = (...args: readonly string[]) => sherd(...args, "--port", String(port));

async function succeeds(...args: readonly string[]): Promise<string> {
  const { code, output } = await onCluster(...args);
  expect(code, output).toBe(0);
  return output;
}

const loading = (program: string, file: string): Promise<RedisServer> =>
  startRedis(program, ["--dir", directory, "--dbfilename", file]);
const many = (count: number, make: (n: number) => string): string =>
  Array.from({ length: count }, (_, n) => make(n)).join(" ");

/** Every type in its compact and in its general encoding. Returns whether the server has TTLs of fields. */
async function fill(connection: RespConnection): Promise<boolean> {
  const lines = [
    `SET text hello PXAT ${FAR_MS}`,
    "SET number -70000",
    "SETBIT bitmap 20000000 1",
    "RPUSH list a 1 -5000000000",
    `RPUSH long-list ${"x".repeat(20_000)} ${many(3_000, (n) => `item${n}`)}`,
    "SADD integers 1 70000 -5000000000",
    "SADD set a b",
    `SADD large-set ${many(1_500, (n) => `m${n}`)}`,
    "ZADD zset 0.1 a -inf b 1e300 c",
    `ZADD large-zset ${many(1_500, (n) => `${n / 7} m${n}`)}`,
    "SELECT 2",
    "HSET hash f 1 g v",
    `PEXPIREAT hash ${FAR_MS}`,
    `HSET large-hash ${many(1_500, (n) => `f${n} ${n}`)}`,
    ...Array.from({ length: 300 }, (_, n) => `XADD stream ${n + 1}-${n % 3} f${n % 2} ${n}`),
    "XGROUP CREATE stream workers 0",
    "XGROUP CREATE stream idle $",
    "XGROUP CREATECONSUMER stream idle nobody",
    "XREADGROUP GROUP workers one COUNT 5 STREAMS stream >",
    "XREADGROUP GROUP workers two COUNT 5 STREAMS stream >",
    "XTRIM stream MAXLEN 298",
    "XDEL stream 7-0",
    "XGROUP CREATE empty-stream g $ MKSTREAM",
  ];
  await Promise.all(lines.map((line) => ask(connection, line)));
  await connection.call(["FUNCTION", "LOAD", LIBRARY]);
  const expire = (key: string, field: string) =>
    connection.call(["HPEXPIREAT", key, String(FAR_MS - field.length), "FIELDS", "1", field]);
  await expire("large-hash", "f77");
  await expire("large-hash", "f7");
  const hasFieldTtls = !((await expire("hash", "f")) instanceof RespError);
  await ask(connection, "SELECT 0");
  return hasFieldTtls;
}

describe.each(REDIS_PROGRAMS)("%s", (program) => {
  const vendor = program.includes("valkey") ? "valkey" : "redis";

  test("its file is imported, and sherd → RDB → Redis → RDB → sherd changes nothing", async () => {
    const source = await startRedis(program);
    const hasFieldTtls = await fill(source.connection);
    await ask(source.connection, "SAVE");
    const expected = await contentsOf(source.port, DATABASES);
    await succeeds("import", join(source.directory, "dump.rdb"));
    expect(await contentsOf(port, DATABASES)).toEqual(expected);

    const file = join(directory, "out.rdb");
    if (hasFieldTtls) {
      expect(await onCluster("export", file, "--format", "rdb")).toMatchObject({
        code: 2,
        output: expect.stringMatching(/2 keys.*--rdb-target.*"large-hash"/),
      });
      expect(readdirSync(directory)).toEqual([]);
    }
    await succeeds("export", file, ...(hasFieldTtls ? ["--rdb-target", vendor] : ["--format", "rdb"]));
    const loaded = await loading(program, "out.rdb");
    expect(await contentsOf(loaded.port, DATABASES)).toEqual(expected);
    await ask(loaded.connection, "SAVE");
    await ask(node, "FLUSHALL");
    await ask(node, "FUNCTION FLUSH");
    const piped = spawnSync(process.execPath, [SHERD_CLI, "import", "--port", String(port)], {
      input: gzipSync(readFileSync(file)),
    });
    expect(piped.status, String(piped.stderr)).toBe(0);
    expect(await contentsOf(port, DATABASES)).toEqual(expected);
    expect(await ask(node, "FCALL answer 0")).toBe(42);
  });

  test("its append-only directory is imported, and a key whose TTL was renewed survives", async () => {
    const preamble = vendor === "valkey" ? "yes" : "no";
    const source = await startRedis(program, [
      "--appendonly",
      "yes",
      "--appendfsync",
      "always",
      "--aof-use-rdb-preamble",
      preamble,
    ]);
    const { connection } = source;
    await ask(connection, "SET session old PX 1500");
    await ask(connection, "BGREWRITEAOF");
    await eventually(
      "the rewrite",
      60_000,
      async () => /aof_rewrite_in_progress:0/.test((await ask(connection, "INFO")) as string) || undefined,
    );
    await ask(connection, "APPEND session +new");
    await ask(connection, `PEXPIREAT session ${FAR_MS}`);
    await ask(connection, "SET clock 1 PX 1500");
    await fill(connection);
    await ask(connection, "SWAPDB 0 1");
    await eventually(
      "the first TTL",
      60_000,
      async () => (await contentsOf(source.port, [1]))["1 clock"] === undefined || undefined,
    );
    const expected = await contentsOf(source.port, DATABASES);
    await Promise.all(["MULTI", "SET torn 1", "SET torn 2", "EXEC"].map((line) => ask(connection, line)));
    const files = join(directory, "appendonlydir");
    // The server goes on appending to its own files.
    cpSync(join(source.directory, "appendonlydir"), files, { recursive: true });
    const last = join(files, readdirSync(files).find((name) => name.includes("incr")) as string);
    truncateSync(last, readFileSync(last).lastIndexOf("EXEC"));

    await ask(node, "SET other 1");
    expect(await onCluster("import", files)).toMatchObject({
      code: 2,
      output: expect.stringMatching(/must be empty.*"other"/),
    });
    await ask(node, "DEL other");
    expect(await succeeds("import", files)).toMatch(/ends with an unfinished command/);
    expect(await contentsOf(port, DATABASES)).toEqual(expected);
  });

  test("the times of consumers are kept by MIGRATE and by an export", async () => {
    const other = await startRedis(program);
    const isRedis70 = /redis_version:7\.0\./.test((await ask(other.connection, "INFO server")) as string);
    const lines = ["XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g busy STREAMS s >"];
    for (const line of [...lines, "XGROUP CREATECONSUMER s g idle"]) await ask(node, line);
    const timesAt = async (connection: RespConnection) => {
      const info = JSON.stringify(await ask(connection, "XINFO STREAM s FULL"));
      return info.match(isRedis70 ? /"seen-time",\d+/g : /"(seen|active)-time",-?\d+/g);
    };
    const expected = await timesAt(node);
    expect(expected).toHaveLength(isRedis70 ? 2 : 4);
    expect(await ask(node, `MIGRATE 127.0.0.1 ${other.port} s 0 60000 COPY`)).toBe("OK");
    expect(await timesAt(other.connection)).toEqual(expected);
    await succeeds("export", join(directory, "out.rdb"), "--rdb-target", isRedis70 ? "any" : vendor);
    expect(await timesAt((await loading(program, "out.rdb")).connection)).toEqual(expected);
  });

  test("MIGRATE moves keys there and back", async () => {
    const other = await startRedis(program);
    await fill(other.connection);
    // MIGRATE sends a relative TTL, so an expiry time moves a little.
    const contents = async (of: number): Promise<unknown> =>
      JSON.stringify(
        Object.entries(await contentsOf(of, [2])).sort(([one], [two]) => one.localeCompare(two)),
        (name, value: unknown) => (name === "expiry" ? Math.abs((value as number) - FAR_MS) < 60_000 : value),
      );
    const expected = await contents(other.port);
    const keys = "KEYS hash large-hash stream empty-stream";
    for (const connection of [node, other.connection]) await ask(connection, "SELECT 2");
    expect(await ask(other.connection, `MIGRATE 127.0.0.1 ${port}  2 60000 ${keys}`)).toBe("OK");
    expect(await contents(port)).toEqual(expected);
    expect(await ask(node, `MIGRATE 127.0.0.1 ${other.port}  2 60000 ${keys}`)).toBe("OK");
    expect(await contents(other.port)).toEqual(expected);
    expect(await ask(node, "DBSIZE")).toBe(0);
  });
});

test.skipIf(!REDIS_PROGRAMS.includes("valkey-server"))(
  "redis-cli --rdb gets a file, with the permissions of its user",
  async () => {
    await fill(node);
    const file = join(directory, "cli.rdb");
    const fetch = (...options: readonly string[]) => run("redis-cli", ["-p", String(port), ...options, "--rdb", file]);
    await expect(fetch()).rejects.toThrow();
    await ask(node, "CONFIG SET rdb-target valkey");
    await ask(node, "ACL SETUSER narrow on >secret +@all ~app:*");
    await expect(fetch("--user", "narrow", "--pass", "secret")).rejects.toThrow(/NOPERM|permission/);
    expect(existsSync(file) && statSync(file).size > 0 && readFileSync(file).at(-9) === 0xff).toBe(false);
    await fetch();
    expect(await contentsOf((await loading("valkey-server", "cli.rdb")).port, DATABASES)).toEqual(
      await contentsOf(port, DATABASES),
    );
  },
);

test("what cannot be stored is named before anything is stored, and so is a corrupt file", async () => {
  const file = join(directory, "module.rdb");
  const module = bytesFrom(7, 3, "doc", 0x81, 0x45, 0xe2, 0x52, 0x38, 0xdf, 0x91, 0x30, 0x03, 5, 2, "{}", 0);
  const body = bytesFrom("REDIS0010", 0, 5, "plain", 1, "v", module, 0xfe, 20, 0, 4, "high", 1, "v", 0xff);
  writeFileSync(file, bytesFrom(body, "checksum"));
  expect(await onCluster("import", file)).toMatchObject({
    code: 2,
    output: expect.stringMatching(/checksum is wrong/),
  });
  writeFileSync(file, bytesFrom(body, new Uint8Array(8)));
  const named = expect.stringMatching(/ReJSON-RM.*"doc"\n.*databases 0 to 15.*"high"/);
  expect(await onCluster("import", file)).toMatchObject({ code: 2, output: named });
  expect(await ask(node, "DBSIZE")).toBe(0);
  expect(await onCluster("import", file, "--skip-unsupported")).toMatchObject({ code: 1, output: named });
  expect(await ask(node, "KEYS *")).toEqual(["plain"]);
});

const SAMPLES = process.env["SHERD_TEST_RDB_SAMPLES"];

const samples = SAMPLES === undefined ? [] : readdirSync(SAMPLES).filter((name) => name.endsWith(".rdb"));

test.for(samples)("the sample %s gives the data that a server loads from it", async (name, { skip }) => {
  const file = join(directory, name);
  copyFileSync(join(SAMPLES as string, name), file);
  // No single server loads every version, and newer ones reject some files of very old ones.
  let server: RedisServer | undefined;
  for (const program of REDIS_PROGRAMS) server ??= await loading(program, name).catch(() => undefined);
  if (server === undefined) return skip("no installed server loads this file");
  const tooLong = ((await ask(server.connection, "KEYS *")) as string[]).filter(({ length }) => length > KEY_BYTES_MAX);
  for (const key of tooLong) await ask(server.connection, `DEL ${key}`);
  const { code, output } = await onCluster("import", file, "--skip-unsupported");
  expect(code, output).toBe(tooLong.length > 0 ? 1 : 0);
  const all = Array.from({ length: 16 }, (_, database) => database);
  expect(await contentsOf(port, all)).toEqual(await contentsOf(server.port, all));
  expect(await ask(node, "FUNCTION LIST WITHCODE")).toEqual(await ask(server.connection, "FUNCTION LIST WITHCODE"));
});
