/**
 * Export, import and copy keep every byte and TTL, also while leaders are killed or move, and give up without a quorum.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { KEY_BYTES_MAX } from "../../packages/server/src/core/base/index.ts";
import { redisVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { readStore, Store } from "../../packages/server/src/transfer/data/index.ts";
import { UNSPLIT_STRING_BYTES_MAX } from "../../packages/server/src/transfer/data/limits.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";
import { eventually } from "../harness/wait.ts";

const CLI = fileURLToPath(new URL("../../packages/server/bin/sherd.cjs", import.meta.url));

/** Far enough from now that no key expires during a test. */
const EXPIRY_MS = Date.now() + 86_400_000;
/** A busy machine can take very long. */
const PATIENCE_MS = 120_000;

let cluster: TestCluster;
let port = 0;
let node: RespConnection;

beforeAll(async () => {
  cluster = await TestCluster.shared({ fixedLeaders: true });
  port = cluster.node("node-1").respPort;
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  node = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => node.destroy());
  expect(await node.call(["FLUSHALL"])).toBe("OK");
});

test("the value and the TTL of a key are read atomically, whatever its length", async () => {
  const short = Array.from({ length: 30 }, (_, n) => `{k}${n}`);
  const lengths = new Map([...short.map((key) => [key, 10] as const), ["{k}long", 100_000]]);
  let writing = true;
  const write = async (): Promise<void> => {
    for (let n = 0; writing; n += 1) {
      const [filler, ...end] = n % 2 === 0 ? ["e", "PXAT", `${EXPIRY_MS}`] : ["-"];
      const sets = [...lengths].map(([key, length]) =>
        node.call(["SET", key, Buffer.alloc(length, filler as string), ...end]),
      );
      expect(new Set(await Promise.all(sets))).toEqual(new Set(["OK"]));
    }
  };
  const written = write();
  const store = await Store.open({ host: "127.0.0.1", port }, { timeoutMs: PATIENCE_MS, notify: () => {} });
  onTestFinished(() => store.destroy());
  const seen = new Set<string>();
  for (let reads = 0; reads < 10 || seen.size < 4; reads += 1) {
    await readStore(store, {
      leaveOut: ({ reason }) => Promise.reject(new Error(reason)),
      async take(records) {
        for (const { value, expiresAtMs } of records) {
          const bytes = value as Uint8Array;
          seen.add(`${bytes.length} ${String.fromCharCode(bytes[0] as number)} ${expiresAtMs}`);
        }
      },
    });
  }
  writing = false;
  await written;
  expect([...seen].sort()).toEqual([
    "10 - undefined",
    `10 e ${EXPIRY_MS}`,
    "100000 - undefined",
    `100000 e ${EXPIRY_MS}`,
  ]);
});

test.skipIf(redisVersion() === undefined)(
  "from Redis and back: every byte, the longest keys and values, TTLs",
  async () => {
    const [one, two] = [await startRedis(), await startRedis()];
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, at) => at));
    const longKey = Buffer.alloc(KEY_BYTES_MAX, bytes);
    const longValue = Buffer.alloc(UNSPLIT_STRING_BYTES_MAX, bytes);
    const { connection } = one;
    await connection.call(["SET", bytes, bytes, "PXAT", `${EXPIRY_MS}`]);
    await connection.call(["SET", "", ""]);
    await connection.call(["SET", longKey, longValue, "PXAT", `${EXPIRY_MS}`]);
    await connection.call(["SET", "long", longValue.subarray(1)]);
    await connection.call(["XADD", "stream", "1-1", "field", bytes]);
    await connection.call(["XADD", "stream", "2-1", "field", "value"]);
    await connection.call(["XGROUP", "CREATE", "stream", "group", "0"]);
    await connection.call(["XREADGROUP", "GROUP", "group", "me", "COUNT", "1", "STREAMS", "stream", ">"]);
    // Pending entries stay when they are deleted.
    for (const id of ["0-1", "1-2", "3-1"]) await connection.call(["XADD", "deleted", id, "field", "value"]);
    for (const group of ["one", "two"]) {
      await connection.call(["XGROUP", "CREATE", "deleted", group, "0"]);
      await connection.call(["XREADGROUP", "GROUP", group, "me", "COUNT", "2", "STREAMS", "deleted", ">"]);
    }
    await connection.call(["XDEL", "deleted", "1-2", "0-1"]);
    const looks = ["stream", "deleted"].flatMap((key) => [
      ["XRANGE", key, "-", "+"],
      ["XPENDING", key, key === "stream" ? "group" : "one", "-", "+", "9"],
      ["XINFO", "GROUPS", key],
    ]);
    const streamOf = (at: RespConnection): Promise<unknown> => Promise.all(looks.map((argv) => at.call(argv)));
    const stream = await streamOf(connection);
    await connection.call(["SET", "longer", Buffer.alloc(UNSPLIT_STRING_BYTES_MAX + 1)]);

    const taken = await sherd("copy", "--from", `127.0.0.1:${one.port}`, "--to", `127.0.0.1:${port}`);
    expect(taken.output).toContain("copied 7 keys");
    expect(taken.code).toBe(0);

    const directory = mkdtempSync(join(tmpdir(), "sherd-data-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const file = join(directory, "keys.jsonl");
    expect(await sherd("export", file, "--port", `${port}`)).toMatchObject({ code: 0 });
    expect(await sherd("import", file, "--port", `${two.port}`)).toMatchObject({ code: 0 });
    const back = two.connection;
    expect(await back.call(["DBSIZE"])).toBe(7);
    expect(await back.call(["STRLEN", "longer"])).toBe(UNSPLIT_STRING_BYTES_MAX + 1);
    // The idle time of a pending entry keeps growing.
    const withoutIdle = (value: unknown): unknown =>
      JSON.parse(JSON.stringify(value), (name, one) => (name === "2" && typeof one === "number" ? 0 : one));
    expect(withoutIdle(await streamOf(back))).toEqual(withoutIdle(stream));
    for (const [key, value, end] of [
      [bytes, bytes, EXPIRY_MS],
      [Buffer.alloc(0), Buffer.alloc(0), -1],
      [longKey, longValue, EXPIRY_MS],
      [Buffer.from("long"), longValue.subarray(1), -1],
    ] as const) {
      expect(Buffer.compare((await back.call(["GET", key])) as Uint8Array, value)).toBe(0);
      expect(await back.call(["PEXPIRETIME", key])).toBe(end);
    }

    // Existing keys are kept by default.
    await back.call(["SET", "long", "changed"]);
    const again = await sherd("import", file, "--port", `${two.port}`);
    expect(again.output).toContain("already present: 6 keys\n");
    expect(again.output).toContain('with a different value or TTL: 1 key: "long"');
    expect(again.code).toBe(1);
    expect(await sherd("import", file, "--port", `${two.port}`, "--skip-existing")).toMatchObject({ code: 0 });
    expect(await back.call(["STRLEN", "long"])).toBe(7);
    expect(await sherd("import", file, "--port", `${two.port}`, "--replace")).toMatchObject({ code: 0 });
    expect(await back.call(["STRLEN", "long"])).toBe(UNSPLIT_STRING_BYTES_MAX - 1);
  },
);

interface Piped {
  readonly child: ChildProcessByStdio<Writable, Readable, Readable>;
  /** Rejects with the error output unless the command succeeds. */
  readonly success: Promise<void>;
}

/** Starts a subcommand whose standard input and output the test controls, and with them its progress. */
function piped(...args: readonly string[]): Piped {
  const child = spawn(process.execPath, [CLI, ...args], { stdio: ["pipe", "pipe", "pipe"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  let errors = "";
  child.stderr.on("data", (bytes: Buffer) => void (errors += bytes.toString()));
  // The command exited early, and its error output says why.
  child.stdin.on("error", (error) => void (errors += `${error.message}\n`));
  const success = new Promise<void>((resolve, reject) =>
    child.on("close", (code) => (code === 0 ? resolve() : reject(new Error(`sherd ${args[0]}: ${code}\n${errors}`)))),
  );
  // The test awaits this promise later.
  success.catch(() => {});
  return { child, success };
}

/** Kills the leader of some shard, and resolves with its name. */
async function killLeader(): Promise<string> {
  const leader = await eventually("a leader", PATIENCE_MS, async () => [...(await cluster.leaders()).values()][0]);
  await cluster.kill(leader);
  return leader;
}

test("no key is missing after an import and an export during which leaders are killed", async () => {
  // Half of them are in one slot, more than one page of a scan.
  const lines = Array.from({ length: 3_000 }, (_, n) => {
    const key = n % 2 === 0 ? `{user}:${n}` : `user:${n}`;
    return `${JSON.stringify({ key, value: `${n}`.padEnd(300, "."), ...(n % 3 === 0 && { expiresAtMs: EXPIRY_MS + n }) })}\n`;
  });
  const importing = piped("import", "--port", `${port}`);
  importing.child.stdin.write(`{"format":"sherd-export","version":1}\n${lines.slice(0, 1_000).join("")}`);
  const begun = eventually("a first key", PATIENCE_MS, async () =>
    (await node.call(["DBSIZE"])) === 0 ? undefined : 1,
  );
  await Promise.race([begun, importing.success]);
  const killed = await killLeader();
  importing.child.stdin.write(lines.slice(1_000, 2_000).join(""));
  await cluster.start(killed);
  importing.child.stdin.end(`${lines.slice(2_000).join("")}{"keys":${lines.length}}\n`);
  await importing.success;

  const exporting = piped("export", "--port", `${port}`);
  const third = lines.join("").length / 3;
  let text = "";
  let down: string | undefined;
  // The export stalls while its output is not read, so the leader dies and returns in the middle of it.
  for await (const bytes of exporting.child.stdout) {
    text += (bytes as Buffer).toString();
    if (down === undefined && text.length > third) down = await killLeader();
    else if (down !== undefined && !cluster.isRunning(down) && text.length > 2 * third) await cluster.start(down);
  }
  await exporting.success;
  expect(down).toBeDefined();
  const exported = text.split(/(?<=\n)/).filter((line) => line.startsWith('{"key"'));
  expect(exported.sort()).toEqual(lines.sort());
});

test("into a store with one shard and back, with scripts and pending entries that were deleted", async () => {
  const other = await TestCluster.start({ nodes: 1, shards: 1 });
  const single = `127.0.0.1:${other.node("node-1").respPort}`;
  const loaded = [
    "return redis.call('get', KEYS[1])",
    ...["one", "two"].map((name) => `-- ${name.repeat(250_000)}\nreturn 1`),
  ];
  const names: string[] = [];
  for (const text of loaded) {
    // Shards whose leaders the test before has killed may still be without one.
    const name = await eventually("a script is loaded", PATIENCE_MS, async () => {
      const reply = await node.call(["SCRIPT", "LOAD", text]);
      return reply instanceof Uint8Array ? Buffer.from(reply).toString() : undefined;
    });
    names.push(name);
  }
  for (let at = 0; at < 50; at += 1) expect(await node.call(["SET", `key:${at}`, `${at}`])).toBe("OK");
  await node.call(["XADD", "stream", "5-1", "a", "1"]);
  await node.call(["XGROUP", "CREATE", "stream", "group", "0"]);
  await node.call(["XREADGROUP", "GROUP", "group", "me", "STREAMS", "stream", ">"]);
  await node.call(["XDEL", "stream", "5-1"]);

  const there = await sherd("copy", "--from", `127.0.0.1:${port}`, "--to", single);
  expect(there, there.output).toMatchObject({ code: 0, output: expect.stringContaining("with 3 scripts") });
  expect(await node.call(["FLUSHALL"])).toBe("OK");
  expect(await node.call(["SCRIPT", "FLUSH"])).toBe("OK");

  const directory = mkdtempSync(join(tmpdir(), "sherd-scripts-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "all.jsonl");
  const exported = await sherd("export", file, "--no-snapshot", "--port", single.split(":")[1] as string);
  expect(exported, exported.output).toMatchObject({ code: 0, output: expect.stringContaining("with 3 scripts") });
  const imported = await sherd("import", file, "--port", `${port}`);
  expect(imported, imported.output).toMatchObject({ code: 0, output: expect.stringContaining("with 3 scripts") });
  expect(await node.call(["SCRIPT", "EXISTS", ...names])).toEqual([1, 1, 1]);
  expect(await node.call(["EVALSHA", names[0] as string, "1", "key:7"])).toEqual(new Uint8Array(Buffer.from("7")));
  const text = (value: unknown): unknown => (value instanceof Uint8Array ? Buffer.from(value).toString() : value);
  const pending = (await node.call(["XPENDING", "stream", "group", "-", "+", "9"])) as unknown[][];
  expect(pending.map(([id, consumer]) => [text(id), text(consumer)])).toEqual([["5-1", "me"]]);
  expect(await node.call(["XLEN", "stream"])).toBe(0);
});

test("without a quorum, export, import and copy say what they wait for and give up", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-quorum-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "keys.jsonl");
  const backup = '{"format":"sherd-export","version":1}\n{"key":"k","value":"v"}\n{"keys":1}\n';
  writeFileSync(file, backup);
  const down = ["node-2", "node-3"];
  for (const name of down) await cluster.kill(name);
  const results = await Promise.all([
    sherd("export", file, "--port", `${port}`, "--timeout", "4"),
    sherd("import", file, "--port", `${port}`, "--timeout", "4"),
    sherd("copy", "--from", `redis://127.0.0.1:${port}/0`, "--to", `redis://127.0.0.1:${port}/1`, "--timeout", "4"),
  ]);
  for (const name of down) await cluster.start(name);
  const output = expect.stringMatching(/^waiting up to \d s for .*unavailable for 4 s.*quorum/s) as string;
  for (const result of results) expect(result).toEqual({ code: 2, output });
  expect(readFileSync(file, "utf8")).toBe(backup);
});

test("an export finds the databases of shards whose leaders move to another node while it runs", async () => {
  const cluster = await TestCluster.start({ shards: 6, fixedLeaders: true });
  const address = { host: "127.0.0.1", port: cluster.node("node-1").respPort };
  const databases = Array.from({ length: 16 }, (_, database) => database);
  const node = await RespConnection.open(address);
  onTestFinished(() => node.destroy());
  for (const database of databases) {
    await node.call(["SELECT", `${database}`]);
    expect(await node.call(["SET", `key${database}`, "v"])).toBe("OK");
  }
  const shardsOfNode3 = async (): Promise<number> =>
    [...(await cluster.leaders()).values()].filter((name) => name === "node-3").length;
  await cluster.terminate("node-3");
  await eventually("the others to lead", 60_000, async () => ((await shardsOfNode3()) === 0 ? true : undefined));

  const store = await Store.open(address, { timeoutMs: 60_000, notify: () => undefined });
  onTestFinished(() => store.destroy());
  const exported: number[] = [];
  await readStore(store, {
    leaveOut: (key) => Promise.reject(new Error(key.reason)),
    async take(records) {
      exported.push(...records.map(({ database }) => database));
      if (records[0]?.database !== 0) return;
      await cluster.start("node-3");
      await eventually("node-3 to lead again", 60_000, async () => ((await shardsOfNode3()) >= 2 ? true : undefined));
    },
  });
  expect(exported).toEqual(databases);
});
