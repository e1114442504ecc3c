/** Export, import and copy transfer very large values in bounded memory, also when they are interrupted. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RespConnection, RespError, type RespValue } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { redisVersion, valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";
import { dial } from "../harness/users.ts";

/* Export, import and copy of values that need several commands, and what interrupts them. */

const EXPIRY_MS = Date.now() + 86_400_000;

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const at = (port: number): string => `127.0.0.1:${port}`;

function temporaryFile(): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-large-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, "keys.jsonl");
}

function exportOf(lines: readonly object[]): string {
  const file = temporaryFile();
  const all = [{ format: "sherd-export", version: 1 }, ...lines, { keys: lines.length }];
  writeFileSync(file, all.map((line) => `${JSON.stringify(line)}\n`).join(""));
  return file;
}

/** The ACL rules in the manual's table, for the user that does this. */
function documentedRules(task: string): string {
  const manual = readFileSync(new URL("../../docs/run/access-control.md", import.meta.url), "utf8");
  const row = manual.split("\n").find((line) => line.startsWith(`| ${task}`)) ?? "";
  return (/`(.*?)`/.exec(row)?.[1] ?? "").replaceAll("\\|", "|");
}

function plain(reply: RespValue): unknown {
  if (reply instanceof RespError) throw new Error(reply.message);
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString("latin1");
  return Array.isArray(reply) ? reply.map(plain) : reply;
}

/** Runs commands whose words are separated by spaces. */
const run = (connection: RespConnection, ...commands: readonly string[]): Promise<unknown[]> =>
  Promise.all(commands.map(async (command) => plain(await connection.call(command.split(" ")))));

const lua = async (connection: RespConnection, script: string): Promise<unknown> =>
  plain(await connection.call(["EVAL", script, "0"]));

async function succeeds(...args: readonly string[]): Promise<string> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
  return output;
}

interface Interference {
  /** Sees each piece that a client sends. It may wait, and returns what to lose together with the connection. */
  readonly onRequest: (text: string) => Promise<"request" | "reply" | undefined>;
}

/** A proxy in front of a server, so that a test can act at an exact point of a transfer. */
async function proxyTo(port: number, { onRequest }: Interference): Promise<number> {
  const server = createServer((client) => {
    const upstream = connect({ host: "127.0.0.1", port, noDelay: true });
    client.setNoDelay(true);
    let losesReply = false;
    upstream.on("data", (bytes) => (losesReply ? client.destroy() : client.write(bytes)));
    const forward = async (): Promise<void> => {
      for await (const bytes of client as AsyncIterable<Buffer>) {
        const loss = await onRequest(bytes.toString("latin1"));
        if (loss === "request") return;
        losesReply ||= loss === "reply";
        upstream.write(bytes);
      }
    };
    const close = (): void => {
      client.destroy();
      upstream.destroy();
    };
    upstream.on("error", close);
    forward().then(close, close);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const FILL_STREAM = `
for i = 1, 3000 do redis.call('xadd', 'stream', i .. '-1', 'f', string.rep('v', 300)) end
for g = 1, 3 do
  redis.call('xgroup', 'create', 'stream', 'g' .. g, 0)
  redis.call('xgroup', 'createconsumer', 'stream', 'g' .. g, 'idle')
  for c = 1, 7 do redis.call('xreadgroup', 'group', 'g' .. g, 'c' .. c, 'count', g * 100, 'streams', 'stream', '>') end
end
for i = 1, 1500, 2 do redis.call('xack', 'stream', 'g3', i .. '-1') end`;

async function streamState(connection: RespConnection, key: string, groups: readonly string[]): Promise<unknown> {
  const pending = (await run(
    connection,
    ...groups.map((group) => `XPENDING ${key} ${group} - + 9999`),
  )) as unknown[][][];
  const [info] = (await run(connection, `XINFO STREAM ${key}`)) as [unknown[]];
  return [
    ["max-deleted-entry-id", "entries-added"].map((name) => info[info.indexOf(name) + 1]),
    pending.map((entries) => entries.map(([id, consumer, , deliveries]) => [id, consumer, deliveries])),
    await run(connection, `XRANGE ${key} - +`, `XINFO GROUPS ${key}`),
  ];
}

test.skipIf(valkeyVersion() === undefined)(
  "large values of every type go from Valkey to sherd, into a file and back",
  async () => {
    const [from, to] = [await startRedis("valkey-server"), await startRedis("valkey-server")];
    const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
    const port = cluster.node("node-1").respPort;
    await lua(
      from.connection,
      `for i = 1, 10000 do
      local member = i .. string.rep('m', 60)
      redis.call('rpush', 'list', i .. string.rep('e', 1000))
      redis.call('hset', 'a}hash{', member, i)
      redis.call('sadd', '{tag}set', member)
      redis.call('zadd', 'zset', i / 4, member)
      if i % 100 == 0 then redis.call('hpexpireat', 'a}hash{', '${EXPIRY_MS}', 'fields', 1, member) end
    end
    ${FILL_STREAM}`,
    );
    await run(from.connection, ...range(9).map((n) => `RPUSH wide ${`${n}`.repeat(n < 4 ? 1 : 4_000_000)}`));
    await run(from.connection, `PEXPIREAT list ${EXPIRY_MS}`, "XTRIM stream MINID 50", "XDEL stream 60-1 3000-1");
    const stateOf = async (connection: RespConnection): Promise<unknown> => [
      await lua(
        connection,
        `local function of(items, sorts) if sorts then table.sort(items) end return redis.sha1hex(table.concat(items, ',')) end
      return {of(redis.call('lrange', 'list', 0, -1)), of(redis.call('lrange', 'wide', 0, -1)), of(redis.call('hgetall', 'a}hash{'), true),
        of(redis.call('smembers', '{tag}set'), true), of(redis.call('zrange', 'zset', 0, -1, 'withscores'))}`,
      ),
      await run(
        connection,
        "DBSIZE",
        "PEXPIRETIME list",
        "PTTL zset",
        `HPEXPIRETIME a}hash{ FIELDS 2 ${[99, 9900].map((n) => n + "m".repeat(60)).join(" ")}`,
      ),
      await streamState(connection, "stream", ["g1", "g2", "g3"]),
    ];

    expect(await succeeds("copy", "--from", at(from.port), "--to", at(port))).toContain("copied 6 keys");
    expect(await succeeds("copy", "--from", at(from.port), "--to", at(port))).toContain("already present: 6 keys");
    const file = temporaryFile();
    await succeeds("export", file, "--port", `${port}`);
    await succeeds("import", file, "--port", `${to.port}`);
    expect(await stateOf(to.connection)).toEqual(await stateOf(from.connection));
  },
);

test.skipIf(valkeyVersion() === undefined)(
  "a hash that gains a field before every read is exported with its TTLs",
  async () => {
    const { connection, port } = await startRedis("valkey-server");
    await run(connection, `HSETEX hash PXAT ${EXPIRY_MS} FIELDS 1 a 1`);
    let fields = 0;
    const proxy = await proxyTo(port, {
      onRequest: async () => void (await run(connection, `HSET hash f${fields++} 1`)),
    });
    expect(await succeeds("export", "--no-snapshot", "--port", `${proxy}`)).toMatch(
      new RegExp(`"fieldsExpireAtMs":\\[[0,]*${EXPIRY_MS}`),
    );
  },
);

describe.skipIf(redisVersion() === undefined)("with Redis", () => {
  const FILL_LIST = "for i = 1, 5000 do redis.call('rpush', 'list', i .. string.rep('e', 200)) end";
  const copyThrough = async (from: number, to: number, interference: Interference): Promise<string> =>
    succeeds("copy", "--from", at(await proxyTo(from, interference)), "--to", at(to));

  test("a list that is rotated between all pages is exported in one consistent state", async () => {
    const [from, to] = [await startRedis(), await startRedis()];
    await lua(from.connection, FILL_LIST);
    await copyThrough(from.port, to.port, {
      onRequest: async () => void (await run(from.connection, "RPOPLPUSH list list")),
    });
    const [elements] = (await run(to.connection, "LRANGE list 0 -1")) as [string[]];
    const numbers = elements.map((element) => Number.parseInt(element, 10) - 1);
    expect(numbers).toEqual(range(5_000).map((n) => (n + (numbers[0] as number)) % 5_000));
  });

  test("an acknowledgement between two pages, which WATCH misses, makes the stream be read again", async () => {
    const [from, to] = [await startRedis(), await startRedis()];
    await lua(from.connection, FILL_STREAM);
    let pages = 0;
    await copyThrough(from.port, to.port, {
      async onRequest(text) {
        if (text.includes("XRANGE") && ++pages === 2) await run(from.connection, "XACK stream g1 1-1");
        return undefined;
      },
    });
    expect(pages).toBeGreaterThan(2);
    expect(await streamState(to.connection, "stream", ["g1"])).toEqual(
      await streamState(from.connection, "stream", ["g1"]),
    );
  });

  test("a long string that keeps changing is named, spares the last backup, and fails the import", async () => {
    const [from, to] = [await startRedis(), await startRedis()];
    await run(from.connection, "SETRANGE long 9000000 x", "SET short 1");
    const file = temporaryFile();
    await succeeds("export", file, "--no-snapshot", "--port", `${from.port}`);
    const complete = readFileSync(file);
    const proxy = await proxyTo(from.port, {
      onRequest: async () => void (await run(from.connection, "SETRANGE long 0 y")),
    });
    const named = '1 key (it was written during each of 6 attempts to read it): "long"';
    expect(await sherd("export", file, "--no-snapshot", "--port", `${proxy}`)).toEqual({
      code: 1,
      output: expect.stringContaining(named),
    });
    expect(readFileSync(file).equals(complete)).toBe(true);

    const imported = await sherd("import", `${file}.incomplete`, "--port", `${to.port}`);
    expect(imported).toEqual({
      code: 1,
      output: expect.stringContaining(`missing from this incomplete export: ${named}`),
    });
    expect(await run(to.connection, "KEYS *")).toEqual([["short"]]);
    await succeeds("import", file, "--port", `${to.port}`);
    expect(await run(to.connection, "STRLEN long", "GETRANGE long -2 -1")).toEqual([9_000_001, "\0x"]);
  });

  const listFile = (): string => exportOf([{ key: "list", type: "list", value: range(2_500).map(String) }]);

  test("each key of a batch is counted once although replies are lost", async () => {
    const { connection, port } = await startRedis();
    await run(connection, "SET key:1999 other");
    let batches = 0;
    const proxy = await proxyTo(port, {
      onRequest: async (text) => (text.includes("key:") && ++batches === 1 ? "reply" : undefined),
    });
    const file = exportOf(range(2_000).map((n) => ({ key: `key:${n}`, value: `${n}` })));
    expect(await sherd("import", file, "--port", `${proxy}`)).toEqual({
      code: 1,
      output: expect.stringMatching(/imported 1,999 keys.*different value or TTL: 1 key: "key:1999"/s),
    });
    expect(await run(connection, "DBSIZE", "GET key:0", "GET key:1999")).toEqual([2_000, "0", "other"]);
  });

  test.each([1, 2, 3])("a list is stored once although the reply to step %i is lost", async (step) => {
    const { connection, port } = await startRedis();
    let steps = 0;
    const proxy = await proxyTo(port, {
      onRequest: async (text) => (text.includes("EVAL") && ++steps === step ? "reply" : undefined),
    });
    expect(await succeeds("import", listFile(), "--port", `${proxy}`)).toContain("imported 1 key");
    expect(steps).toBeGreaterThan(3);
    expect(await run(connection, "LRANGE list 0 -1", "PTTL list", "DBSIZE")).toEqual([range(2_500).map(String), -1, 1]);
  });

  test("an import that is cut off says what it waits for, keeps the old value, and leaves only a key that expires", async () => {
    const { connection, port } = await startRedis();
    await run(connection, "SET list old");
    let steps = 0;
    const proxy = await proxyTo(port, {
      onRequest: async (text) => (text.includes("EVAL") && ++steps > 1 ? "request" : undefined),
    });
    const { code, output } = await sherd("import", listFile(), "--replace", "--port", `${proxy}`, "--timeout", "1");
    expect(output).toMatch(/waiting up to 1 s for 127\.0\.0\.1.*was unavailable for 1 s/s);
    expect(code).toBe(2);
    const [[staging]] = (await run(connection, "KEYS list?*")) as [[string]];
    expect(await run(connection, "GET list", "DBSIZE", `TTL ${staging}`)).toEqual([
      "old",
      2,
      expect.toSatisfy((ttl: number) => ttl > 0),
    ]);
  });

  test("a value that the target refuses halfway leaves nothing behind", async () => {
    const { connection, port } = await startRedis();
    const file = temporaryFile();
    // The validation cannot foresee that the value does not fit.
    await run(connection, "CONFIG SET maxmemory 12mb");
    const value = range(100_000).flatMap((at) => [`${at}`.padEnd(200, "m"), `${at}`]);
    writeFileSync(
      file,
      `{"format":"sherd-export","version":1}\n${JSON.stringify({ key: "z", type: "zset", value })}\n{"keys":1}\n`,
    );
    expect(await sherd("import", file, "--port", `${port}`)).toEqual({
      code: 2,
      output: expect.stringMatching(/storing "z".*OOM/),
    });
    expect(String(await run(connection, "INFO commandstats"))).toMatch(/cmdstat_zadd:calls=[1-9]/);
    expect(await run(connection, "DBSIZE")).toEqual([0]);
  });

  test("a source at maxmemory is copied twice by URL, with a trimmed stream, by users with the documented rights", async () => {
    const [from, to] = [await startRedis(), await startRedis()];
    const reader = documentedRules("reads");
    await run(
      from.connection,
      `ACL SETUSER me on >p@ss ~* ${reader}`,
      "SET other 1",
      "SELECT 2",
      "SET string 1",
      "HSET hash a 1",
    );
    await run(from.connection, ...range(4).map((n) => `XADD ev ${n + 1}-1 f v`), "XGROUP CREATE ev g 0");
    await run(from.connection, "XREADGROUP GROUP g me COUNT 3 STREAMS ev >", "XTRIM ev MAXLEN 2");
    await lua(from.connection, FILL_LIST);
    await run(from.connection, "CONFIG SET maxmemory 1");
    await run(to.connection, `ACL SETUSER me on >secret ~* ${documentedRules("writes")}`, "SELECT 5");
    const copy = [
      "copy",
      "--from",
      `redis://me:p%40ss@${at(from.port)}/2`,
      "--to",
      `redis://me:secret@${at(to.port)}/5`,
    ];
    expect(await succeeds(...copy)).toMatch(/copied 4 keys.*other databases with keys were not copied: 0/s);
    expect(await succeeds(...copy)).toContain("already present: 4 keys");
    expect(await streamState(to.connection, "ev", ["g"])).toEqual(await streamState(from.connection, "ev", ["g"]));
    const merging = await sherd("copy", "--from", at(from.port), "--to", `redis://${at(to.port)}/5`);
    expect(merging).toEqual({ code: 2, output: expect.stringContaining("the source has keys in databases 0, 2") });
  });
});

test.skipIf(redisVersion() === undefined)(
  "a user whose ACL excludes staging keys can store small collections",
  async () => {
    const [source, target] = [await startRedis(), await startRedis()];
    await run(
      source.connection,
      "HSET user:1:profile name ada",
      "RPUSH user:2:profile a b",
      "PEXPIRE user:2:profile 900000",
    );
    await run(
      target.connection,
      "ACL SETUSER app on >secret +@all ~user:*:profile ~sherd",
      "HSET user:1:profile old 1",
    );
    const copy = ["copy", "--from", at(source.port), "--to", `redis://app:secret@${at(target.port)}`, "--replace"];
    await succeeds(...copy);
    expect(await run(target.connection, "HGETALL user:1:profile", "LRANGE user:2:profile 0 -1", "DBSIZE")).toEqual([
      ["name", "ada"],
      ["a", "b"],
      2,
    ]);
    await lua(source.connection, "for n = 1, 3000 do redis.call('sadd', 'user:3:profile', n) end");
    expect(await sherd(...copy)).toMatchObject({ code: 2, output: expect.stringContaining("~*:sherd-staging:*") });
  },
);

test("small collections reach sherd with and without RESTORE, by users with the documented rights", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const node = await dial(cluster, "node-1");
  const port = cluster.firstNode.respPort;
  const writer = documentedRules("writes");
  await run(
    node,
    `ACL SETUSER fast on >pw ~* ${writer}`,
    `ACL SETUSER slow on >pw ~* ${writer} -restore`,
    `ACL SETUSER reader on >pw ~* ${documentedRules("reads")}`,
  );
  const scores = ["-inf", "-2.5e-7", "0", "0.1", "007", "9007199254740993", "1e300", "inf"];
  const file = exportOf([
    { key: "hash", type: "hash", value: ["a", "1", "b", ""], expiresAtMs: EXPIRY_MS },
    { key: "list", type: "list", value: range(3_000).map(String) },
    { key: "zset", type: "zset", value: scores.flatMap((score, n) => [`m${n}`, score]) },
    { key: "unusual", type: "zset", value: ["m", "+.5"] },
    { key: "twice", type: "set", value: ["a", "a"] },
    { key: "expired", type: "set", value: ["a"], expiresAtMs: 1 },
  ]);
  await run(node, `ZADD expected ${scores.map((score, n) => `${score} m${n}`).join(" ")}`);
  const [expectedScores] = await run(node, "ZRANGE expected 0 -1 WITHSCORES");
  const importAs = (user: string, ...options: string[]): Promise<string> =>
    succeeds("import", file, "--port", `${port}`, "--user", user, "--password", "pw", ...options);
  const stateNow = (): Promise<unknown> =>
    run(
      node,
      "DBSIZE",
      "HMGET hash a b c",
      "PEXPIRETIME hash",
      "LRANGE list 0 -1",
      "PTTL list",
      "ZRANGE zset 0 -1 WITHSCORES",
      "ZSCORE unusual m",
      "SMEMBERS twice",
    );
  const state = [5, ["1", "", null], EXPIRY_MS, range(3_000).map(String), -1, expectedScores, "0.5", ["a"]];
  for (const user of ["slow", "fast"]) {
    await run(node, "FLUSHALL");
    expect(await importAs(user)).toMatch(/imported 5 keys.*already expired: 1 key/s);
    expect(await stateNow()).toEqual(state);
    await run(node, "HSET hash c 3", "PEXPIRE list 900000");
    expect(await importAs(user, "--skip-existing")).toMatch(/--skip-existing accepts: [23] keys/);
    await expect(importAs(user)).rejects.toThrow(/different value or TTL: [23] keys/);
    expect(await importAs(user, "--replace")).toContain("imported 5 keys");
    expect(await stateNow()).toEqual(state);
    const [statistics] = await run(node, "INFO commandstats");
    expect(/cmdstat_restore:calls=[1-9]/.test(statistics as string)).toBe(user === "fast");
  }
  const copied = await succeeds(
    "copy",
    "--no-snapshot",
    "--from",
    `redis://reader:pw@${at(port)}/0`,
    "--to",
    `redis://fast:pw@${at(port)}/1`,
  );
  expect(copied).toContain("copied 5 keys");
  for (const user of ["fast", "reader"])
    for (const command of ["FLUSHALL", "CLUSTER REMOVE-NODE node", "CLIENT KILL ID 1"])
      expect(await run(node, `ACL DRYRUN ${user} ${command}`)).not.toEqual(["OK"]);
});
