/**
 * HyperLogLogs, geospatial commands and SORT give Valkey's replies on five shards, also after export and import.
 * `SHERD_TEST_MEMBERS` sets the size.
 */
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@sherd/client";
import { freePorts, sherd } from "@sherd/testkit";
import fc from "fast-check";
import { beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import type { Command } from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import {
  BEFORE_SCANS,
  optionsOfRedis8,
  optionsOfValkey,
} from "../../packages/server/src/core/execution/commands/testing/random-options.ts";
import { deletingWithPolicies } from "../../packages/server/src/core/execution/commands/testing/random-streams.ts";
import { geo, hyperloglogs, sorting } from "../../packages/server/src/core/execution/commands/testing/random-types.ts";
import {
  Asker,
  REDIS_8,
  RedisOracle,
  redis8Version,
  valkeyVersion,
} from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";

/** The number of members of the large values. */
const MEMBERS = Number(process.env["SHERD_TEST_MEMBERS"] ?? 20_000);
const COMMANDS = 250;

let cluster: TestCluster;
let node: Asker;
beforeAll(async () => {
  cluster = await TestCluster.shared({ shards: 5 });
  return () => cluster.dispose();
});

const nodeAt = (at: number) => cluster.file.nodes[at] as TestCluster["file"]["nodes"][number];
const ask = (line: string, asker = node): Promise<string> => asker.ask(line.split(" "));

async function open(port = nodeAt(0).respPort): Promise<Asker> {
  const asker = await Asker.connect({ host: "127.0.0.1", port });
  onTestFinished(() => asker.close());
  return asker;
}

beforeEach(async () => {
  node = await open();
  expect(await ask("flushall")).toBe("OK");
});

/** Sends one pipeline to both servers. Without their hash tag, the keys are in several shards. */
async function compare(program: string, tagged: readonly Command[]): Promise<void> {
  const server = await RedisOracle.start(program);
  onTestFinished(() => server.stop());
  const commands = tagged.map((command) => command.map((word) => word.replace(/^\{k\}/, "")));
  const askAll = (asker: Asker): Promise<string[]> => Promise.all(commands.map((command) => asker.ask(command)));
  const [ours, theirs] = await Promise.all([askAll(node), askAll(server.asker)]);
  for (const [at, reply] of ours.entries()) expect.soft(reply, `${at}: ${commands[at]?.join(" ")}`).toBe(theirs[at]);
}

test.skipIf(valkeyVersion() === undefined).each([
  ["HyperLogLogs", hyperloglogs],
  ["geospatial indexes", geo],
  ["SORT", sorting],
  ["newer options", optionsOfValkey],
])("a random pipeline gets Valkey's replies: %s", (_, family) =>
  compare("valkey-server", [...BEFORE_SCANS, ...fc.sample(family, COMMANDS)]),
);

test.skipIf(redis8Version() === undefined)("a random pipeline gets the replies of Redis 8", () => {
  const onStreams = fc.sample(deletingWithPolicies, 4).flatMap((commands) => [["flushall"], ...commands]);
  return compare(REDIS_8, [...fc.sample(optionsOfRedis8, COMMANDS), ...onStreams]);
});

test.skipIf(valkeyVersion() === undefined)("the newer commands that a node answers get Valkey's replies", () => {
  const lines = [
    ...["", " redirect", " redirect other"].map((rest) => `client capa${rest}`),
    ...[
      "len large-request",
      "reset large-reply",
      "get 5 large-reply",
      "get -2 slow",
      "get x slow",
      "get 1 other",
      "len",
    ].map((rest) => `commandlog ${rest}`),
    ...[
      "prefix a",
      "bcast optin",
      "optin optout",
      "redirect 999999",
      "redirect x",
      "bcast prefix a prefix ab",
      "noloop",
    ].map((rest) => `client tracking on ${rest}`),
    ...["caching yes", "tracking on bcast", "trackinginfo", "getredir", "tracking off", "caching no"].map(
      (rest) => `client ${rest}`,
    ),
    "script load return(1)",
    ...[createHash("sha1").update("return(1)").digest("hex"), "0".repeat(40), "short"].map(
      (sha) => `script show ${sha}`,
    ),
  ];
  return compare(
    "valkey-server",
    lines.map((line) => line.split(" ")),
  );
});

test.skipIf(valkeyVersion() === undefined)("CLUSTERSCAN finds the keys that it finds in Valkey", async () => {
  const busPort = `${(await freePorts(1))[0]}`;
  const valkey = await open(
    (await startRedis("valkey-server", ["--cluster-enabled", "yes", "--cluster-port", busPort])).port,
  );
  await ask("cluster addslotsrange 0 16383", valkey);
  await expect.poll(() => ask("cluster info", valkey), { timeout: 15_000 }).toContain("cluster_state:ok");
  const writes = Array.from({ length: 60 }, (_, at) => `${at % 3 === 0 ? "rpush" : "set"} {${at % 20}}k${at} v`);
  await Promise.all([node, valkey].flatMap((asker) => writes.map((line) => ask(line, asker))));
  const scan = async (asker: Asker, options: readonly string[]): Promise<string[]> => {
    const found = new Set<string>();
    let cursor = "0";
    do {
      const [next, keys] = (await asker.value(["clusterscan", cursor, ...options])) as [Uint8Array, Uint8Array[]];
      for (const key of keys) found.add(Buffer.from(key).toString());
      cursor = Buffer.from(next).toString();
    } while (cursor !== "0");
    return [...found].sort();
  };
  for (const options of [
    "count 7",
    "match *k1*",
    "match {3}*",
    "type list",
    `slot ${await ask("cluster keyslot 3")}`,
  ]) {
    const expected = await scan(valkey, options.split(" "));
    expect([options, await scan(node, options.split(" ")), expected.length > 0]).toEqual([options, expected, true]);
  }
  for (const rest of ["5", "0 slot 16384", "0 slot x", "0 count 0", "0 type other", "0 match", "0 slot 1 slot 2"])
    expect.soft(await ask(`clusterscan ${rest}`), rest).toBe(await ask(`clusterscan ${rest}`, valkey));
});

test("SORT reads other shards in transactions, in scripts and through @sherd/client", async () => {
  await Promise.all(["rpush l 1 2 3", "mset w1 30 w2 20 w3 10"].map((line) => ask(line)));
  const replies = await Promise.all(["multi", "set w3 40", "sort l by w* get w*", "exec"].map((line) => ask(line)));
  expect(replies.at(-1)).toBe('[OK ["20" "30" "40"]]');
  for (const name of ["eval", "eval_ro"])
    expect(await node.ask([name, "return redis.call('sort_ro', KEYS[1], 'by', 'w*')", "1", "l"])).toBe('["2" "1" "3"]');
  const client = await connect({ addresses: [`127.0.0.1:${nodeAt(1).respPort}`] });
  onTestFinished(() => client.close());
  expect(await client.command(["SORT", "l", "BY", "w*", "STORE", "sorted"])).toBe(3);
  expect(await client.command(["MSETEX", "2", "a", "1", "b", "2", "EX", "100"])).toBe(1);
  await client.command(["GEOADD", "places", "13", "38", "m"]);
  expect(await client.command(["GEORADIUS", "places", "13", "38", "5", "km", "STORE", "near"])).toBe(1);
  expect(await ask("sort l by w*", await open(nodeAt(0).clusterPort))).toMatch(/CROSSSLOT .* BY pattern/);
});

test("a user who may not read all keys cannot read them through SORT", async () => {
  await Promise.all(["rpush l 1", "set secret1 x", "acl setuser limited on >pw ~l +@all"].map((line) => ask(line)));
  const limited = await open();
  expect(await ask("auth limited pw", limited)).toBe("OK");
  expect(await ask("sort l get secret*", limited)).toMatch(/GET option of SORT denied/);
  expect(await limited.ask(["eval", "return redis.call('sort', 'l', 'get', 'secret*')", "0"])).toMatch(/can't access/);
  expect(await ask("sort l", limited)).toBe('["1"]');
});

test("XREAD with + waits for a first entry, and then returns only the last one", async () => {
  const reply = ask("xread block 0 streams s other + $", await open(nodeAt(1).respPort));
  await expect
    .poll(() => open(nodeAt(1).respPort).then((one) => ask("info clients", one)))
    .toMatch(/blocked_clients:1/);
  await Promise.all(["multi", "xadd s 1-1 f a", "xadd s 1-2 f b", "exec"].map((line) => ask(line)));
  expect(await reply).toBe('[["s" [["1-2" ["f" "b"]]]]]');
});

test.skipIf(valkeyVersion() === undefined)(
  "large values from Valkey give its replies after export and import",
  async () => {
    const { port } = await startRedis("valkey-server");
    const valkey = await open(port);
    for (let from = 0; from < MEMBERS; from += 1_000) {
      const numbers = Array.from({ length: 1_000 }, (_, at) => from + at);
      const names = numbers.map(String);
      const degrees = (n: number, step: number): string => `${((n * step) % 1) * 10}`;
      await valkey.ask([
        "geoadd",
        "places",
        ...numbers.flatMap((n) => [degrees(n, 0.618_034), degrees(n, 0.754_878), `${n}`]),
      ]);
      await valkey.ask(["pfadd", "dense", ...names]);
      await valkey.ask(["rpush", "list", ...names]);
      await valkey.ask(["mset", ...numbers.flatMap((n) => [`w${n}`, `${(n * 7_919) % MEMBERS}`])]);
    }
    for (const line of ["pfadd sparse a b c", "pfadd cached a b", "pfcount cached"]) await ask(line, valkey);
    const at = ["--host", "127.0.0.1", "--port", `${nodeAt(0).respPort}`];
    const directory = mkdtempSync(join(tmpdir(), "sherd-types-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const file = join(directory, "all.jsonl");
    const copied = await sherd("copy", "--from", `127.0.0.1:${port}`, "--to", `127.0.0.1:${nodeAt(0).respPort}`);
    expect(copied).toMatchObject({ code: 0 });
    expect(await sherd("export", file, ...at)).toMatchObject({ code: 0 });
    await ask("flushall");
    expect(await sherd("import", file, ...at)).toMatchObject({ code: 0 });
    for (const line of [
      ...["dense", "sparse", "cached"].flatMap((key) => [`pfcount ${key}`, `pfadd ${key} new`, `pfcount ${key}`]),
      "pfcount dense sparse cached",
      "geosearch places fromlonlat 5 5 byradius 900 km count 20 withdist withcoord",
      "geosearchstore near places frommember 7 bybox 900 700 km",
      "sort list desc limit 0 20",
      "sort list by w* get w* store sorted",
      "sort_ro near by w* get # get w* limit 5 20",
      "lrange sorted -20 -1",
    ]) {
      const startMs = performance.now();
      const reply = await ask(line);
      console.log(`${Math.round(performance.now() - startMs)} ms: ${line}`);
      expect(reply, line).toBe(await ask(line, valkey));
    }
  },
);
