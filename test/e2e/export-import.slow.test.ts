import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RespConnection, type RespPush } from "@sherd/client";
import { SherdProcess, sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { smallValue } from "../../packages/server/src/core/execution/commands/index.ts";
import { valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import {
  ChunkedValue,
  type DataRecord,
  digestOf,
  type Existing,
  openSource,
  readStore,
  Store,
  textOf,
  Writer,
} from "../../packages/server/src/transfer/data/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { contentsOf, writeEveryType } from "../harness/every-type.ts";
import { startRedis } from "../harness/redis.ts";

/** Far enough from now that no key expires during a test. */
const EXPIRY_MS = Date.now() + 86_400_000;

let cluster: TestCluster;
let port = 0;
let node: RespConnection;

beforeAll(async () => {
  cluster = await TestCluster.shared();
  port = cluster.node("node-1").respPort;
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  node = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => node.destroy());
  expect(await node.call(["FLUSHALL"])).toBe("OK");
});

test("all databases are exported, imported and copied, each into its own", async () => {
  const select = async (number: string): Promise<void> => expect(await node.call(["SELECT", number])).toBe("OK");
  for (const number of ["0", "2", "15"]) {
    await select(number);
    expect(await node.call(["MSET", "same", number, `own ${number}`, "v"])).toBe("OK");
  }
  const directory = mkdtempSync(join(tmpdir(), "sherd-databases-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "all.jsonl");
  const at = ["--host", "127.0.0.1", "--port", `${port}`];
  const exported = await sherd("export", file, ...at);
  expect(exported, exported.output).toMatchObject({ code: 0, output: expect.stringContaining("exported 6 keys") });
  expect(await node.call(["FLUSHALL"])).toBe("OK");
  const imported = await sherd("import", file, ...at);
  expect(imported, imported.output).toMatchObject({ code: 0, output: expect.stringContaining("imported 6 keys") });
  for (const number of ["0", "2", "15"]) {
    await select(number);
    expect(await node.call(["DBSIZE"])).toBe(2);
    expect(await node.call(["GET", "same"])).toEqual(new Uint8Array(Buffer.from(number)));
  }
});

test("a snapshot has every type as commands have shown it, whatever is written afterwards", async () => {
  await writeEveryType(node, 1_000);
  expect(await node.call(["SWAPDB", "0", "3"])).toBe("OK");
  await node.call(["HSET", "expiring", "field", "value"]);
  await node.call(["HPEXPIRE", "expiring", "1", "FIELDS", "1", "field"]);
  const store = await Store.open({ host: "127.0.0.1", port }, { timeoutMs: 60_000, notify: () => undefined });
  onTestFinished(() => store.destroy());
  const scanned = await contentsOf((sink) => readStore(store, sink));
  const source = await openSource(store);
  expect(await node.call(["FLUSHALL"])).toBe("OK");
  expect(await node.call(["SET", "later", "value"])).toBe("OK");
  expect(scanned).toHaveLength(21);
  expect(await contentsOf((sink) => source.read(sink))).toEqual(scanned);
  await source.close();
  await expect(contentsOf((sink) => source.read(sink))).rejects.toThrow("SHERD_SNAPSHOT_LOST");
});

const record = (key: string, value: string | string[], expiresAtMs?: number): DataRecord => ({
  database: 0,
  key: Buffer.from(key),
  value: Array.isArray(value)
    ? new ChunkedValue(
        "set",
        value.map((one) => [Buffer.from(one)]),
      )
    : Buffer.from(value),
  expiresAtMs,
});

/** Writes as a user who has all permissions but for these rules. */
async function write(rules: string, existing: Existing, records: readonly DataRecord[]) {
  const user = `reset on >secret ~* +@all ${rules}`.split(" ");
  expect(await node.call(["ACL", "SETUSER", "loader", ...user])).toBe("OK");
  await cluster.awaitPropagation();
  const address = { host: "127.0.0.1", port, credentials: { username: "loader", password: "secret" } };
  const store = await Store.open(address, { timeoutMs: 60_000, notify: () => undefined });
  try {
    const writer = await Writer.open(store, existing);
    await writer.take(records);
    await writer.end();
    return writer.written;
  } finally {
    store.destroy();
    await node.call(["ACL", "DELUSER", "loader"]);
  }
}

test.each(["-set -restore -eval -getrange +sherd.mrestore", "-sherd.mrestore -sherd.mdump", "-sherd.forward"])(
  "small keys give the same results in batches and one by one: %s",
  async (rules) => {
    const records = Array.from({ length: 300 }, (_, at) => record(`k${at}`, at % 2 ? ["a", "b"] : "v", EXPIRY_MS));
    expect(await write(rules, "compare", [...records, record("old", "v", 5)])).toMatchObject({
      stored: 300,
      expired: 1,
    });
    await node.call(["SADD", "k1", "c"]);
    await node.call(["PERSIST", "k2"]);
    await node.call(["DEL", "k3"]);
    expect(await write(rules, "compare", records)).toMatchObject({ stored: 1, existing: 297, differing: { count: 2 } });
    expect(await write(rules, "replace", records)).toMatchObject({ stored: 300 });
    expect([await node.call(["SCARD", "k1"]), await node.call(["PEXPIRETIME", "k2"])]).toEqual([2, EXPIRY_MS]);
  },
);

test.skipIf(valkeyVersion() === undefined)("small collections are the same with and without DUMP", async () => {
  const { port: from, connection } = await startRedis("valkey-server");
  const many = Array.from({ length: 600 }, (_, at) => `member-${at}`);
  for (const command of [
    ["HSET", "hash", "b", "1", "a", "x".repeat(200)],
    ["HSET", "expiring", "a", "1", "b", "2"],
    ["HPEXPIREAT", "expiring", String(EXPIRY_MS), "FIELDS", "1", "a"],
    ["SADD", "integers", "-5", "9007199254740993"],
    ["RPUSH", "list", ...many],
    ["ZADD", "zset", "0.1", "a", "-inf", "b", "1e300", "c"],
    ["PEXPIREAT", "zset", String(EXPIRY_MS)],
    ["XADD", "stream", "1-1", "f", "v"],
  ])
    await connection.call(command);
  const read = (): Promise<string[]> =>
    Store.using({ host: "127.0.0.1", port: from }, { timeoutMs: 60_000, notify: () => undefined }, async (store) => {
      const found: string[] = [];
      await readStore(store, {
        async take(records) {
          for (const one of records) found.push(`${textOf(one.key)} ${digestOf(one.value, 0)} ${one.expiresAtMs}`);
        },
        leaveOut: async ({ reason }) => void found.push(reason),
      });
      return found.sort();
    });
  const dumped = await read();
  const statistics = textOf(await connection.call(["INFO", "commandstats"]));
  expect(statistics).toContain("cmdstat_dump:calls=5,");
  expect(statistics).not.toMatch(/cmdstat_(lrange|smembers|zrange):/);
  await connection.call(["ACL", "SETUSER", "default", "-dump"]);
  expect(dumped).toHaveLength(6);
  expect(await read()).toEqual(dumped);
});

test("a key that a batch cannot store is stored or reported by itself, and a repeated key keeps its order", async () => {
  const records = [record("twice", ["a", "a"]), record("k", "small"), record("k", "x".repeat(5_000))];
  await write("+@all", "replace", records);
  expect([await node.call(["SCARD", "twice"]), await node.call(["STRLEN", "k"])]).toEqual([1, 5_000]);
  const denied = write("resetkeys ~{a}1", "skip", [record("{a}1", "v"), record("{a}2", "v")]);
  await expect(denied).rejects.toThrow(/storing "\{a\}2".*NOPERM/);
});

test("a batch is right and sends each key's events, also if its keys are no longer in one shard", async () => {
  const cluster = await TestCluster.start({ replicas: 1 });
  const port = cluster.firstNode.respPort;
  const node = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => node.destroy());
  const events: string[] = [];
  const onPush = ({ items }: RespPush): void =>
    void events.push(items.slice(2).map(textOf).join(" ").split(":")[1] ?? "");
  const listener = await RespConnection.open({ host: "127.0.0.1", port, resp: 3, onPush });
  onTestFinished(() => listener.destroy());
  await node.call(["CONFIG", "SET", "notify-keyspace-events", "KA"]);
  await cluster.awaitPropagation();
  listener.send(["PSUBSCRIBE", "__keyspace@0__:*"], () => undefined);
  await expect.poll(() => events).toHaveLength(1);
  const writer = new smallValue.Writer();
  writer.begin("set", 0);
  writer.add(Buffer.from("m"));
  const [set, text] = [writer.end(), smallValue.ofString(Buffer.from("v"), EXPIRY_MS)];
  for (const [one, other] of [
    ["a", "b"],
    ["{c}1", "{c}2"],
  ] as const) {
    events.length = 0;
    expect(await node.call(["SHERD.MRESTORE", "NX", one, text, other, set, one, set])).toEqual([1, 1, 0]);
    expect(await node.call(["SHERD.MDUMP", one, other])).toEqual([text, set]);
    expect(await node.call(["SISMEMBER", other, "m"])).toBe(1);
    await expect.poll(() => events.toSorted()).toEqual([`${one} expire`, `${one} set`, `${other} restore`]);
  }
});

test.skipIf(valkeyVersion() === undefined)("from Valkey and back: hash fields with a TTL, and huge times", async () => {
  const { connection, port: from } = await startRedis("valkey-server");
  const fields = Array.from({ length: 9_000 }, (_, at) => [`field-${at}`, `${at}`]).flat();
  await connection.call(["HSET", "large", ...fields]);
  await connection.call(["HPEXPIREAT", "large", `${EXPIRY_MS}`, "FIELDS", "1", "field-8999"]);
  await connection.call(["HSET", "plain", "a", "1"]);
  await connection.call(["HSETEX", "small", "PXAT", `${EXPIRY_MS}`, "FIELDS", "1", "a", "1"]);
  await connection.call(["HSET", "small", "b", "2"]);
  await connection.call(["HSETEX", "late", "PXAT", `${2n ** 62n}`, "FIELDS", "1", "a", "1"]);
  await connection.call(["PEXPIREAT", "late", `${2n ** 63n - 1n}`]);
  const looks = [
    ["PEXPIRETIME", "late"],
    ["HPEXPIRETIME", "late", "FIELDS", "1", "a"],
    ["HLEN", "large"],
    ["HPEXPIRETIME", "large", "FIELDS", "2", "field-8999", "field-0"],
    ["HPEXPIRETIME", "small", "FIELDS", "2", "a", "b"],
    ["HPEXPIRETIME", "plain", "FIELDS", "1", "a"],
  ];
  const ends = [2 ** 53 - 2, [2 ** 53 - 2], 9_000, [EXPIRY_MS, -1], [EXPIRY_MS, -1], [-1]];
  expect(await sherd("copy", "--from", `127.0.0.1:${from}`, "--to", `127.0.0.1:${port}`)).toMatchObject({ code: 0 });
  expect(await Promise.all(looks.map((look) => node.call(look)))).toEqual(ends);
  await connection.call(["FLUSHALL"]);
  expect(await sherd("copy", "--from", `127.0.0.1:${port}`, "--to", `127.0.0.1:${from}`)).toMatchObject({ code: 0 });
  expect(await Promise.all(looks.map((look) => connection.call(look)))).toEqual(ends);
});

test("a backup after FLUSHALL keeps the good one and says so, unless that is overridden", async () => {
  const command = ["backup", newDirectory(), "--keep", "1", "--port", `${port}`];
  await node.call(["MSET", "a", "1", "b", "2"]);
  expect(await sherd(...command)).toMatchObject({ code: 0 });
  await node.call(["FLUSHALL"]);
  const { code, output } = await sherd(...command);
  expect([code, output]).toEqual([0, expect.stringMatching(/keys has fallen from 2 in sherd-\S+ to 0/)]);
  expect((await sherd(...command, "--allow-shrink")).output.match(/^removed /gm)).toHaveLength(2);
});

test("no other account can read a file with values, even if a shell has created it", async () => {
  await node.call(["SET", "session", "token"]);
  const directory = newDirectory();
  const at = ["--port", `${port}`];
  const shell = ["sh", "-c", 'cd "$0" && umask 0 && exec "$@" > output', directory];
  const commands = [
    ["export", "keys.jsonl", ...at],
    ["export", "keys.rdb.gz", "--format", "rdb", ...at],
    ["backup", ".", ...at],
    ["restore", "keys.jsonl", "--output", "restored.jsonl"],
    ["export", ...at],
  ];
  for (const args of commands) {
    const child = new SherdProcess(args, shell);
    expect((await child.exited).code, child.output).toBe(0);
  }
  const files = readdirSync(directory).filter((name) => /(jsonl|gz|output)$/.test(name));
  expect(files.map((name) => statSync(join(directory, name)).mode & 0o777)).toEqual(commands.map(() => 0o600));
});
