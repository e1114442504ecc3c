/**
 * JSON documents and Bloom filters keep every byte and TTL in exports, RDB files, copies, backups, a reshard and a
 * crash, and large ones take bounded memory. Targets without modules are reported.
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeCommand, RespConnection, RespError, type RespValue } from "@sherd/client";
import { SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { startRedis } from "../harness/redis.ts";
import { ScriptedMaster } from "../harness/scripted-master.ts";

type Command = readonly (string | Uint8Array)[];

const MIB = 1024 * 1024;
const NODE = "node-1";
const FAR_MS = Date.now() + 86_400_000;
const PATIENCE = { timeout: 120_000 };
const EXACT = '{"z":1,"2":1.0,"max":18446744073709551615,"min":-9223372036854775808,"text":"\\"é😀\\u0000"}';

const words = (...lines: readonly string[]): Command[] => lines.map((line) => line.split(" "));
const items = (count: number): string => Array.from({ length: count }, (_, n) => `item${n}`).join(" ");
const exits = (code: number, output: RegExp) => ({ code, output: expect.stringMatching(output) as string });

/** Returns a document of exactly this size, in which most offsets are within a character. */
function documentOf(bytes: number): string {
  const element = `{"id":9007199254740993,"text":"${"😀€".repeat(100)}"},`;
  const start = `{"n":0,"list":[${element.repeat(Math.floor((bytes - 20) / Buffer.byteLength(element)))}"`;
  return `${start}${"x".repeat(bytes - Buffer.byteLength(start) - 3)}"]}`;
}

const SAMPLES = words(
  `JSON.SET exact $ ${EXACT}`,
  "JSON.SET scalar $ 7",
  `JSON.SET deep $ ${"[".repeat(128)}${"]".repeat(128)}`,
  `JSON.SET paged $ ${documentOf(2 * MIB)}`,
  `BF.MADD grown ${items(1_000)}`,
  "BF.RESERVE empty 0.01 10 NONSCALING",
  `BF.INSERT wide CAPACITY 1500000 ITEMS ${items(100)}`,
  ...["exact", "paged", "grown", "wide"].map((key) => `PEXPIREAT ${key} ${FAR_MS}`),
  "SELECT 1",
  "JSON.SET other $ null",
  "BF.ADD seen a",
  "SELECT 0",
);

interface Server {
  readonly cluster: TestCluster;
  readonly node: RespConnection;
  readonly address: string;
  readonly at: readonly ["--port", string];
}

async function start(shards: number, commands: readonly Command[] = []): Promise<Server> {
  const server = await serverOf(await TestCluster.start({ nodes: 1, shards }));
  await send(server, commands);
  return server;
}

async function serverOf(cluster: TestCluster): Promise<Server> {
  const port = `${cluster.firstNode.respPort}`;
  // MIGRATE replies only when a whole large value has arrived.
  const node = await RespConnection.open({ host: "127.0.0.1", port: Number(port), replyTimeoutMs: PATIENCE.timeout });
  onTestFinished(() => node.destroy());
  return { cluster, node, address: `127.0.0.1:${port}`, at: ["--port", port] };
}

async function call({ node }: Server, ...command: Command): Promise<RespValue> {
  const reply = await node.call(command);
  if (reply instanceof RespError) throw new Error(`${String(command[0])}: ${reply.message}`);
  return reply;
}

async function send(server: Server, commands: readonly Command[]): Promise<void> {
  for (const command of commands) await call(server, ...command);
}

async function* chunksOf(server: Server, key: string): AsyncGenerator<readonly [string, Uint8Array]> {
  for (let iterator = 0; ; ) {
    const [next, bytes] = (await call(server, "BF.SCANDUMP", key, `${iterator}`)) as [number, Uint8Array];
    if (next === 0) return;
    iterator = next;
    yield [`${next}`, bytes];
  }
}

/** Reads every byte and TTL with plain commands, independently of the code that transfers them. */
async function contentsOf(server: Server): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {};
  for (const database of ["1", "0"]) {
    await call(server, "SELECT", database);
    for (const key of (await ask(server.node, "KEYS *")) as string[]) {
      const [type, digest] = [await call(server, "TYPE", key), createHash("sha256")];
      if (type === "MBbloom--") for await (const [, bytes] of chunksOf(server, key)) digest.update(bytes);
      else digest.update((await call(server, "JSON.GET", key)) as Uint8Array);
      contents[`${database} ${key}`] = [type, digest.digest("hex"), await call(server, "PEXPIRETIME", key)];
    }
  }
  return contents;
}

async function succeeds(...args: readonly string[]): Promise<void> {
  const { code, output } = await sherd(...args);
  expect(code, `${args.join(" ")}: ${output}`).toBe(0);
}

/** Returns a function that empties the target, fills it with a subcommand, and compares it with the source as it is now. */
async function comparing(source: Server, target: Server, transfer = succeeds) {
  const wanted = await contentsOf(source);
  return async (...args: readonly string[]): Promise<void> => {
    await call(target, "FLUSHALL");
    await transfer(...args);
    expect(await contentsOf(target), args.join(" ")).toEqual(wanted);
  };
}

test("exports, RDB files, backups and copies keep every byte and TTL, and --verify finds a change", async () => {
  const [source, target, directory] = [await start(3, SAMPLES), await start(2), newDirectory()];
  const [lines, rdb, backups] = [join(directory, "keys.jsonl"), join(directory, "dump.rdb"), newDirectory()];
  const transfers = await comparing(source, target);
  await succeeds("export", lines, ...source.at);
  expect(readFileSync(lines, "utf8")).toContain(`{"key":"exact","type":"json","value":${JSON.stringify(EXACT)}`);
  await transfers("import", lines, ...target.at);

  await succeeds("export", rdb, "--format", "rdb", ...source.at);
  // Redis checks the framing of a module's values even without the module.
  const checked = spawnSync("redis-server", [rdb], { argv0: "redis-check-rdb", encoding: "utf8" });
  expect(checked.stdout).toMatch(/RDB looks OK.*\b9 keys read/s);
  await transfers("import", rdb, ...target.at);

  await succeeds("backup", backups, ...source.at);
  await transfers("restore", backups, ...target.at);

  const copy = ["copy", "--from", source.address, "--to", target.address];
  await transfers(...copy);
  await send(target, words("JSON.DEL exact $.z", "JSON.SET exact $.z 1", "JSON.SET scalar $ 7.0"));
  expect(await sherd(...copy)).toEqual(exits(1, /: 1 key: "scalar"/));
  await send(target, words("JSON.SET scalar $ 7", "BF.ADD wide more"));
  expect(await sherd(...copy, "--verify")).toEqual(exits(1, /1 key.*another value.*"wide"/));
  // A user without RESTORE gets the commands that a Redis gets.
  await ask(target.node, "ACL SETUSER writer on >secret ~* +@all -restore");
  await succeeds(...copy, "--replace", "--to-user", "writer", "--to-password", "secret");
  expect(await contentsOf(target)).toEqual(await contentsOf(source));
});

test("values survive COPY, RENAME, MOVE, MIGRATE, a reshard, a crash and a point-in-time restore", async () => {
  const [source, target] = [await start(2, SAMPLES), await start(1)];
  const { cluster } = source;
  const archive = new TestArchive(cluster, newDirectory());
  const archiver = archive.follow();
  await archive.caughtUp();
  await send(source, words("JSON.NUMINCRBY paged $.n 5", "BF.ADD wide late"));
  const [wanted, transfers] = [await contentsOf(source), await comparing(source, target)];
  for (const key of ["exact", "paged", "grown", "wide"]) {
    await send(source, words(`COPY ${key} a`, `DEL ${key}`, "RENAME a b", "MOVE b 2", "SELECT 2"));
    await ask(source.node, `MIGRATE 127.0.0.1 ${target.at[1]} b 0 60000 REPLACE`);
    expect([await call(source, "EXISTS", "b"), Number(await call(target, "TTL", "b")) > 0]).toEqual([0, true]);
    const payload = (await call(target, "DUMP", "b")) as Uint8Array;
    await send(source, [
      ["SELECT", "0"],
      ["RESTORE", key, `${FAR_MS}`, payload, "ABSTTL"],
    ]);
  }
  await succeeds("cluster", "reshard", "--shards", "5", "--wait", "--http-port", `${cluster.firstNode.httpPort}`);
  expect(await contentsOf(source)).toEqual(wanted);
  const moment = new Date(await archive.caughtUp()).toISOString();
  await call(source, "JSON.SET", "scalar", "$", "8");
  await archive.caughtUp();
  await archiver.signal("SIGTERM");
  await call(target, "FLUSHALL");
  await archive.restore("--at", moment, ...target.at);
  expect(await contentsOf(target)).toEqual(wanted);

  await call(source, "JSON.SET", "scalar", "$", "7");
  await cluster.kill(NODE);
  const rescued = join(newDirectory(), "rescued.jsonl");
  await succeeds("export", "--data", cluster.dataOf(NODE), rescued);
  await transfers("import", rescued, ...target.at);
  await cluster.start(NODE);
  expect(await contentsOf(await serverOf(cluster))).toEqual(wanted);
  await cluster.terminate(NODE);
  expect(await sherd("check", "--data", cluster.dataOf(NODE))).toEqual(exits(0, /\b9 keys/));
});

/** Most of these commands would show if they ran twice. */
const roundOf = (n: number): Command[] =>
  words(
    "MULTI",
    "JSON.NUMINCRBY state $.rounds 1",
    `JSON.ARRAPPEND state $.log ${n} 0.5`,
    `BF.MADD grown a${n} b${n}`,
    "EXEC",
    "JSON.ARRPOP state $.log",
    "JSON.TOGGLE state $.flag",
    'JSON.STRAPPEND exact .text "x"',
    `JSON.MSET a $ {"n":${n}} b $ [${n}]`,
    `JSON.MERGE a $ {"n":null,"m":${n}}`,
    `BF.RESERVE filter${n} 0.001 50`,
    `BF.INSERT wide NOCREATE ITEMS w${n}`,
  );

test("a replication stream is applied exactly once while the copier is killed, and so is an append-only file", async () => {
  const state = words('JSON.SET state $ {"rounds":0,"log":[],"flag":true}');
  const [model, target, directory] = [await start(1, [...SAMPLES, ...state]), await start(3), newDirectory()];
  const [rdb, aof] = [join(directory, "dump.rdb"), join(directory, "appendonly.aof")];
  await succeeds("export", rdb, "--format", "rdb", ...model.at);
  const master = await ScriptedMaster.start(readFileSync(rdb));
  const log: Command[] = [];
  const write = async (commands: readonly Command[]): Promise<void> => {
    await send(model, commands);
    master.propagate(commands);
    log.push(...commands);
  };
  const copy = ["copy", "--from", `127.0.0.1:${master.port}`, "--to", target.address, "--spool", join(directory, "s")];
  const applied = async (): Promise<number> => Number(await ask(target.node, "JSON.GET state .rounds"));
  let rounds = 0;
  for (let kills = 0; kills < 3; kills += 1) {
    const copier = new SherdProcess([...copy, "--follow"]);
    onTestFinished(async () => void (await copier.signal("SIGKILL")));
    const goal = rounds + 10;
    const advance = async (): Promise<boolean> => {
      await write(roundOf(rounds++));
      return !copier.running || (await applied()) >= goal;
    };
    await expect.poll(advance, PATIENCE).toBe(true);
    expect(copier.running, copier.output).toBe(true);
    await copier.signal("SIGKILL");
  }
  await write(words(`JSON.SET large $ ${documentOf(64 * MIB)}`, "JSON.NUMINCRBY large $.n 1"));
  for (const key of ["paged", "grown"])
    await write([["RESTORE", `restored-${key}`, "0", (await call(model, "DUMP", key)) as Uint8Array]]);
  for await (const chunk of chunksOf(model, "wide")) await write([["BF.LOADCHUNK", "loaded", ...chunk]]);
  await succeeds(...copy, "--finish");
  expect([await applied(), master.fullSyncs]).toEqual([rounds, 1]);
  expect(await contentsOf(target)).toEqual(await contentsOf(model));

  writeFileSync(aof, Buffer.concat([readFileSync(rdb), ...log.map((command) => Buffer.from(encodeCommand(command)))]));
  await (await comparing(model, target))("import", aof, ...target.at);
});

test("a short log with many edits of a large document is replayed in small transactions", async () => {
  const [target, aof, edits] = [await start(2), join(newDirectory(), "appendonly.aof"), 2_000];
  const log = words(`JSON.SET doc $ ${documentOf(2 * MIB)}`, ...Array<string>(edits).fill("JSON.NUMINCRBY doc $.n 1"));
  writeFileSync(aof, Buffer.concat(log.map((command) => Buffer.from(encodeCommand(command)))));
  await succeeds("import", aof, ...target.at);
  expect(await ask(target.node, "JSON.GET doc .n")).toBe(`${edits}`);
  // A fast host would finish a single transaction in time.
  const transactions = /cmdstat_exec:calls=(\d+)/.exec(String(await ask(target.node, "INFO commandstats")))?.[1];
  expect(Number(transactions)).toBeGreaterThan(100);
});

const REPORT_PEAK = "data:text/javascript,process.on('exit',()=>console.error('peak='+process.resourceUsage().maxRSS))";

/** Works like `succeeds`, and also limits the resident memory of the process. */
const within =
  (mibMax: number) =>
  async (...args: readonly string[]): Promise<void> => {
    const child = new SherdProcess(args, ["env", `NODE_OPTIONS=--import=${REPORT_PEAK}`]);
    expect((await child.exited).code, child.output).toBe(0);
    const peakMib = Math.round(Number(/peak=(\d+)\s*$/.exec(child.output)?.[1]) / 1024);
    console.log(`sherd ${args.slice(0, 2).join(" ")}: ${peakMib} MiB`);
    expect(peakMib).toBeLessThan(mibMax);
  };

/** The filter is larger than any argument, and than the memory that its transfer may take. */
test.each([
  ["a document of 64 MiB", () => `JSON.SET large $ ${documentOf(64 * MIB)}`, 768],
  ["a filter of 394 MiB", () => `BF.INSERT large CAPACITY 300000000 ITEMS ${items(500)}`, 384],
])(
  "%s is transferred in bounded memory",
  async (_, create, mibMax) => {
    const [source, target, directory] = [await start(1, words(create())), await start(1), newDirectory()];
    const transfers = await comparing(source, target, within(mibMax));
    for (const [name, ...options] of [["keys.jsonl"], ["dump.rdb", "--format", "rdb"]] as const) {
      await within(mibMax)("export", join(directory, name), ...options, ...source.at);
      await transfers("import", join(directory, name), ...target.at);
    }
    await transfers("copy", "--from", source.address, "--to", target.address);
    await call(target, "FLUSHALL");
    await ask(source.node, `MIGRATE 127.0.0.1 ${target.at[1]} large 0 120000 COPY`);
    expect(await contentsOf(target)).toEqual(await contentsOf(source));
  },
  600_000,
);

test("a Redis without modules takes the other keys, and the report names these", async () => {
  const source = await start(1, words("HSET plain f v", "JSON.SET doc $ {}", "BF.ADD filter a"));
  const file = join(newDirectory(), "keys.jsonl");
  await succeeds("export", file, ...source.at);
  const redis = await startRedis("redis-server");
  const result = await sherd("import", file, "--port", `${redis.port}`);
  expect(result).toEqual(exits(1, /target has no command JSON.TYPE.*"doc"/));
  expect(result).toEqual(exits(1, /target has no command BF.SCANDUMP.*"filter"/));
  expect(await ask(redis.connection, "KEYS *")).toEqual(["plain"]);
  await expect(ask(source.node, `MIGRATE 127.0.0.1 ${redis.port} doc 0 60000`)).rejects.toThrow(/Bad data format/);
  expect(await call(source, "EXISTS", "doc")).toBe(1);
});
