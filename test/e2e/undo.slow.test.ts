import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError } from "@sherd/client";
import { SherdProcess, sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { Catalog } from "../../packages/server/src/transfer/archive/index.ts";
import { openObjectStore } from "../../packages/server/src/transfer/objects/index.ts";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { writeEveryType } from "../harness/every-type.ts";
import { clusterForFile } from "../harness/file-cluster.ts";
import { startTestProxy } from "../harness/proxy.ts";
import { boundary, type Interceptor, stateAt, undoHere } from "../harness/undo.ts";
import { dial } from "../harness/users.ts";

const shared = clusterForFile({ nodes: 1, shards: 3 });
const NOTHING = { restored: [], deleted: [], conflicts: [], raced: [], alreadyUndone: 0, expired: 0, leftOut: [] };
const FAR_MS = 4_000_000_000_000;

async function archived(cluster: TestCluster = shared()) {
  const directory = newDirectory();
  const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, directory)];
  const archiver = archive.follow();
  await expect.poll(() => archiver.output, { timeout: 60_000 }).toContain("completed a base");
  const port = cluster.firstNode.respPort;
  const run = (...lines: string[]) => runOn(node, lines);
  const flushes = async (count: number): Promise<string[]> => {
    const ids = async () => (await (await Catalog.open(await openObjectStore(directory))).spans())[0]?.markers ?? [];
    await expect.poll(ids, { timeout: 60_000, interval: 200 }).toHaveLength(count);
    return (await ids()).map(({ id }) => id);
  };
  /** Runs the lines as the mistake, and returns its window. */
  const during = async (...lines: string[]) => {
    const fromMs = await boundary(node);
    await run(...lines);
    return { fromMs, toMs: await boundary(node) };
  };
  const cli = (...args: string[]) => archive.run("restore", "--port", `${port}`, "--undo", ...args);
  return { node, archive, archiver, run, during, flushes, cli, place: { port, directory }, state: () => stateAt(port) };
}

const runOn = (node: RespConnection, lines: readonly string[]) => Promise.all(lines.map((line) => ask(node, line)));
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const windowArgs = ({ fromMs, toMs }: { fromMs: number; toMs: number }) => ["--from", `${fromMs}`, "--to", `${toMs}`];
const result = (code: number, text: string) => ({ code, output: expect.stringContaining(text) as string });

/** The commands that create a key, in the variant `v`. */
const TYPES: Record<string, (key: string, v: number) => string[]> = {
  string: (key, v) => [`SET ${key} ${v}`],
  expiring: (key, v) => [`SET ${key} x PXAT ${FAR_MS + v}`],
  long: (key, v) => [`SET ${key} ${"x".repeat(70_000)}${v}`],
  hash: (key, v) => [`HSET ${key} b ${v} a 0`],
  fields: (key, v) => [`HSET ${key} a 1 b 2`, `HPEXPIREAT ${key} ${FAR_MS + v} FIELDS 1 a`],
  list: (key, v) => [`RPUSH ${key} ${range(300).join(" ")} ${v}`, `PEXPIREAT ${key} ${FAR_MS}`],
  set: (key, v) => [`SADD ${key} a ${v}`],
  zset: (key, v) => [`ZADD ${key} ${v}.5 a`],
  stream: (key, v) => [
    ...["1-1", "2-1"].map((id) => `XADD ${key} ${id} f v`),
    `XGROUP CREATE ${key} g 0`,
    `XREADGROUP GROUP g c COUNT ${v} STREAMS ${key} >`,
    ...(v > 2 ? [`XACK ${key} g 1-1`] : []),
    `PEXPIREAT ${key} ${FAR_MS}`,
  ],
  json: (key, v) => [`JSON.SET ${key} $ {"a":[${v}]}`],
  bloom: (key, v) => [`BF.ADD ${key} ${v}`],
};

test("each type gets its old state back exactly if no client has written it since, in any database", async () => {
  const { run, during, place, state } = await archived();
  /** 0 deletes the key, a number writes that variant, and a list does both. */
  const LATER = [[], [0], [1], [2], [3], [3, 0]] as const;
  const cases = Object.keys(TYPES).flatMap((type, at) =>
    [0, 1].flatMap((first) =>
      [[], [0], [1], [2]].flatMap((inside) =>
        LATER.map((later) => {
          const key = `{${type}}:${first}:${inside.join()}:${later.join()}`;
          return { type, key, name: `${at % 3} ${key}`, database: at % 3, steps: [[first], inside, later] };
        }),
      ),
    ),
  );
  const linesOf = (phase: number): string[] =>
    cases.flatMap(({ type, key, database, steps }, at) => [
      ...(cases[at - 1]?.type === type ? [] : [`SELECT ${database}`]),
      ...steps[phase]!.flatMap((v) => [`DEL ${key}`, ...(v === 0 ? [] : TYPES[type]!(key, v))]),
    ]);
  await run(...linesOf(0));
  const before = await state();
  const window = await during(...linesOf(1));
  const after = await state();
  await run(...linesOf(2));
  const present = await state();

  const [expected, report] = [new Map(present), structuredClone(NOTHING) as Awaited<ReturnType<typeof undoHere>>];
  let alreadyUndone = 0;
  for (const { name, steps } of cases.filter((one) => before.get(one.name) !== after.get(one.name))) {
    // A DEL of a missing key changes nothing.
    if (steps[2]!.some((v) => v !== 0 || after.has(name))) {
      if (present.get(name) === before.get(name)) alreadyUndone += 1;
      else report.conflicts.push(name);
    } else if (before.has(name)) {
      expected.set(name, before.get(name)!);
      report.restored.push(name);
    } else {
      expected.delete(name);
      report.deleted.push(name);
    }
  }
  for (const names of [report.restored, report.deleted, report.conflicts])
    expect(names.sort().length).toBeGreaterThan(10);
  expect(await undoHere(place, window, { isDryRun: true })).toEqual({ ...report, alreadyUndone });
  expect(await state()).toEqual(present);
  expect(await undoHere(place, window)).toEqual({ ...report, alreadyUndone });
  expect(await state()).toEqual(expected);

  alreadyUndone += report.restored.length + report.deleted.length;
  const repeated = await undoHere(place, window, { prefix: Buffer.from("old/") });
  expect(repeated).toEqual({ ...NOTHING, conflicts: report.conflicts, alreadyUndone });
  for (const name of report.conflicts)
    if (before.has(name)) expected.set(name.replace(" ", " old/"), before.get(name)!);
  expect(await state()).toEqual(expected);
});

test("a flush is undone with large values and indexes, and later writes of every kind stay", async () => {
  const { node, run, flushes, cli, state } = await archived();
  await writeEveryType(node, 3_000);
  await run("MSET same 1 cart 1 {a}brief 1 {b}brief 1 script 1", "FT.CREATE idx PREFIX 1 doc: SCHEMA t TAG");
  await run("HSET doc:1 t x", "SELECT 5", "SET other 1", "SELECT 0");
  const before = await state();
  await run("SET last 1", "FLUSHALL", "SET same 2", "SET cart 2", "DEL cart");
  await run("MULTI", "MSET {a}brief 2 {b}brief 2", "DEL {a}brief {b}brief", "EXEC");
  await node.call(["EVAL", "redis.call('set', KEYS[1], 2) redis.call('del', KEYS[1])", "1", "script"]);
  const [id] = (await flushes(1)) as [string];

  expect(await cli(id, "--match", "doc:*")).toEqual(result(0, 'only with all of database 0: 1 index: "idx"'));
  const { code, output } = await cli(id, "--json");
  const gone = ["cart", "script", "{a}brief", "{b}brief"];
  const { conflicts, alreadyUndone, indexes } = JSON.parse(output.slice(output.indexOf("{\n")));
  expect({ code, alreadyUndone, indexes: indexes.count }).toEqual({ code: 1, alreadyUndone: 1, indexes: 1 });
  expect(conflicts.keys.map(({ key }: { key: string }) => key).sort()).toEqual([...gone, "same"].sort());
  expect(await run("GET same", "GET last", "DEL same last")).toEqual(["2", "1", 2]);
  for (const key of [...gone, "same"]) before.delete(`0 ${key}`);
  expect(await state()).toEqual(before);
  await expect.poll(() => ask(node, "FT.SEARCH idx @t:{x} NOCONTENT")).toEqual([1, "doc:1"]);
});

test("expiry is no write, and later flushes and swaps are", async () => {
  const { node, run, during, place, flushes, cli } = await archived();
  const soonMs = (await boundary(node)) + 5_000;
  await run(
    "SET shortened 1",
    "HSET hash a 1 b 1",
    ...["gone", "persisted", "idle"].map((key) => `SET ${key} 1 PXAT ${soonMs}`),
  );
  await run(...[1, 2, 3, 4].flatMap((database) => [`SELECT ${database}`, `SET k${database} old`]), "SELECT 0");
  const window = await during(
    `PEXPIREAT shortened ${soonMs}`,
    `HPEXPIREAT hash ${soonMs} FIELDS 1 a`,
    "DEL gone",
    "PERSIST persisted",
    "SELECT 1",
    "DEL k1",
    "SELECT 2",
    "DEL k2",
    "SWAPDB 3 4",
  );
  await run("SELECT 1", "FLUSHDB", "SWAPDB 2 9", "SELECT 3", "SET new 1", "SELECT 0");
  // Active expiry has then logged its deletions.
  await expect.poll(() => ask(node, "INFO keyspace"), { timeout: 60_000 }).toMatch(/db0:keys=2,/);
  expect(await undoHere(place, window)).toEqual({
    ...NOTHING,
    restored: ["0 hash", "0 shortened", "3 k3", "4 k4"],
    deleted: ["0 persisted", "3 k4", "4 k3"],
    conflicts: ["1 k1", "2 k2"],
    expired: 1,
  });
  expect(await run("HGETALL hash", "PTTL shortened", "SELECT 3", "MGET k3 k4 new")).toEqual([
    ["a", "1", "b", "1"],
    -1,
    "OK",
    ["old", null, "1"],
  ]);
  const [swap] = (await flushes(3)) as [string];
  expect(await cli(swap)).toEqual(result(2, "is a SWAPDB of the databases 3 and 4"));
});

test("an undo fails and says so if the window lacks a listed key, or all keys", async () => {
  const { run, during, cli } = await archived();
  await run("MSET a old later old");
  const window = windowArgs(await during("SET a bad"));
  await run("SET later new");
  const list = join(newDirectory(), "keys");
  writeFileSync(list, "a\nlater\n");
  expect(await cli(...window, "--keys-from", list)).toEqual(result(1, 'not written in the window: 1 key: "later"'));
  expect(await run("MGET a later")).toEqual([["old", "new"]]);
  expect(await cli(...window, "--match", "b*")).toEqual(result(1, "has changed none of the selected keys"));
});

test("a flush on the cluster port is undone in all shards by any of its ids", async () => {
  const { run, place, flushes, state } = await archived();
  await run(...range(50).map((at) => `SET k${at} ${at}`));
  const before = await state();
  const direct = await RespConnection.open({ host: "127.0.0.1", port: shared().firstNode.clusterPort });
  await ask(direct, "FLUSHALL").finally(() => direct.destroy());
  await run("SET k7 7", "SET k8 x", "DEL k8");
  const undone = await undoHere(place, { id: (await flushes(3))[1]! });
  expect(undone).toMatchObject({ conflicts: ["0 k8"], alreadyUndone: 1 });
  before.delete("0 k8");
  expect(await state()).toEqual(before);
});

test("a write at any step of a transaction stays, and a lost reply repeats nothing", async () => {
  const { node, run, during, place } = await archived();
  const WRITES = {
    set: ["SET $ new"],
    recreate: ["SET $ new", "DEL $"],
    temporary: ["MULTI", "SET $ new", "DEL $", "EXEC"],
    flush: ["FLUSHDB"],
  };
  const steps = ["WATCH", "EXEC"];
  for (const [name, lines] of Object.entries(WRITES)) {
    const keys = steps.map((step) => `${name}:${step}`);
    for (const [at, key] of keys.entries()) {
      await run(`SET ${key} old`, `SET {${key}}other old`);
      const window = await during(`DEL ${key} {${key}}other`);
      let isDue = true;
      const intercept: Interceptor = async ([command], send) => {
        if (command === steps[at] && isDue) await run(...lines.map((line) => line.replace("$", key)));
        isDue &&= command !== steps[at];
        return send();
      };
      const { conflicts, restored } = await undoHere(place, window, { intercept });
      expect([conflicts.length, restored.length], key).toEqual(name === "flush" ? [2, 0] : [1, 1]);
      expect(await ask(node, `GET ${key}`), key).toBe(name === "set" ? "new" : null);
    }
  }

  await run("RPUSH jobs a", ...TYPES["stream"]!("stream", 1), "SET racing old");
  const window = await during("DEL jobs racing", "XADD stream 3-1 bad 1");
  const only = (key: string, intercept: Interceptor) =>
    undoHere(place, window, { selection: { match: [key] }, intercept });
  const popped: unknown[] = [];
  const losing: Interceptor = async ([command], send) => {
    const reply = await send();
    if (command !== "EXEC") return reply;
    popped.push(await ask(node, "LPOP jobs"));
    return popped.length === 1 ? new RespError("INDETERMINATE the reply is lost") : reply;
  };
  expect(await only("jobs", losing)).toEqual({ ...NOTHING, restored: ["0 jobs"] });
  expect(popped).toEqual(["a", null]);

  let losses = 0;
  const unstaging: Interceptor = async (command, send) => {
    if (command[0] === "WATCH" && losses++ === 0) await node.call(["DEL", command[2]!]);
    return send();
  };
  expect(await only("stream", unstaging)).toEqual({ ...NOTHING, restored: ["0 stream"] });
  expect(await run("XLEN stream", "KEYS sherd-undo*")).toEqual([2, []]);

  // This stands for a key that comes and goes while EXEC is in flight, which WATCH cannot see.
  const blind: Interceptor = async ([command], send) => {
    if (command === "EXEC") await run("SET racing new", "DEL racing");
    return command === "WATCH" ? "OK" : send();
  };
  expect(await only("racing", blind)).toMatchObject({ raced: ["0 racing"] });
});

test("a killed undo is repeated, and does not fill a queue again that workers have drained", async () => {
  const { node, run, during, place, cli, archiver } = await archived();
  const keys = range(6_000).map((at) => `queue:{${Math.floor(at / 1_000)}}:${at}`);
  const each = async (line: (key: string) => string): Promise<unknown[]> => {
    const replies = [];
    for (let at = 0; at < keys.length; at += 1_000)
      replies.push(...(await run(...keys.slice(at, at + 1_000).map(line))));
    return replies;
  };
  await each((key) => `RPUSH ${key} job`);
  const args = [...windowArgs(await during(`DEL ${keys.join(" ")}`)), "--all", "--json"];
  const killed = new SherdProcess(["restore", place.directory, "--port", `${place.port}`, "--undo", ...args]);
  while (killed.running && Number(await ask(node, "DBSIZE")) < 200) await sleep(5);
  await killed.signal("SIGKILL");
  expect(await ask(node, "DBSIZE"), killed.output).toBeGreaterThanOrEqual(200);
  const first = await each((key) => `LPOP ${key}`);
  // The nodes still have the log that the archive lacks.
  await archiver.signal("SIGKILL");
  const { code, output } = await cli(...args);
  expect(code, output).toBe(0);
  const second = await each((key) => `LPOP ${key}`);
  expect(keys.filter((_, at) => (first[at] === "job") === (second[at] === "job"))).toEqual([]);

  const unarchived = windowArgs(await during("SET a 1"));
  expect(await cli(...unarchived, "--all", "--timeout", "1")).toEqual(result(2, "does not grow"));
});

test("no acknowledged write is lost while writers compete with an undo and a leader is killed", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 3 });
  const { run, during, place } = await archived(cluster);
  const other = await archived();
  const keys = range(3_000).map((at) => `k${at}`);
  await run(`MSET ${keys.map((key) => `${key} old`).join(" ")}`);
  const window = await during(
    `DEL ${keys.slice(0, 1_500).join(" ")}`,
    `MSET ${keys
      .slice(1_500)
      .map((key) => `${key} bad`)
      .join(" ")}`,
  );
  await expect(undoHere({ ...place, port: other.place.port }, window)).rejects.toThrow("archive of another cluster");

  const clients = cluster.connect();
  /** Both commands can be repeated, and the reply comes only when one has taken effect. */
  const call = async (key: string, ...command: string[]) => {
    for (const endMs = performance.now() + 60_000; ; ) {
      const [outcome] = await Promise.allSettled([clients.call(Buffer.from(key), command)]);
      if (outcome.status === "fulfilled" && !(outcome.value instanceof RespError)) return;
      if (performance.now() > endMs) throw new Error(`${key} cannot be written`, { cause: outcome });
      await sleep(50);
    }
  };
  const model = new Map<string, string | null>();
  const waiting = range(1_500).map((at) => keys[(at * 1_237) % keys.length]!);
  let isRunning = true;
  const write = async (): Promise<void> => {
    for (let key = waiting.pop(); key !== undefined && isRunning; key = waiting.pop()) {
      await call(key, "SET", key, "new");
      if (key.endsWith("7")) await call(key, "DEL", key);
      model.set(key, key.endsWith("7") ? null : "new");
    }
  };
  const victim = [...(await cluster.leaders()).values()].find((id) => id !== "node-1") ?? "node-2";
  let [writers, commits] = [undefined as Promise<unknown> | undefined, 0];
  const intercept: Interceptor = async ([command], send) => {
    writers ??= Promise.all(range(4).map(write));
    const reply = send();
    if (command === "EXEC" && ++commits === 5) await Promise.allSettled([reply, cluster.kill(victim)]);
    return reply;
  };
  const { raced, conflicts, leftOut } = await undoHere(place, window, { intercept });
  isRunning = false;
  await writers;
  expect([commits > 5, conflicts.length > 0, leftOut]).toEqual([true, true, []]);
  const values = (await run(`MGET ${keys.join(" ")}`))[0] as (string | null)[];
  const wrong = keys.filter((key, at) => values[at] !== (model.has(key) ? model.get(key) : "old"));
  expect(wrong.filter((key) => !raced.includes(`0 ${key}`))).toEqual([]);
});

test("moves of slots are no writes, and an undo also works with a proxy as its only route", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2, preset: "redis" });
  const { run, during, place, state } = await archived(cluster);
  const keys = range(300).map((at) => `k${at}`);
  await run(`MSET ${keys.map((key) => `${key} old`).join(" ")}`, ...TYPES["stream"]!("stream", 1));
  const before = await state();
  const window = await during(`MSET ${keys.map((key) => `${key} bad`).join(" ")}`, "DEL stream");
  const resharded = await sherd(
    "cluster",
    "reshard",
    "--shards",
    "3",
    "--wait",
    "--http-port",
    `${cluster.firstNode.httpPort}`,
  );
  expect(resharded).toMatchObject({ code: 0 });
  await run(
    `MSET ${keys
      .slice(0, 30)
      .map((key) => `${key} bad`)
      .join(" ")}`,
  );
  const { port } = await startTestProxy(cluster);
  const { conflicts } = await undoHere({ ...place, port, isOnlyRoute: true }, window);
  expect(conflicts).toEqual(
    keys
      .slice(0, 30)
      .map((key) => `0 ${key}`)
      .sort(),
  );
  await run(
    `MSET ${keys
      .slice(0, 30)
      .map((key) => `${key} old`)
      .join(" ")}`,
  );
  expect(await state()).toEqual(before);
});
